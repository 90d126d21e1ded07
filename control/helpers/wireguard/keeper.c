/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/wireguard/keeper.h"

#include <poll.h>
#include <unistd.h>

#include "base/os/channel.h"
#include "base/os/confine.h"

int keeper_main(void)
{
	char byte;
	if (channel_receive(CHANNEL_FD, &byte, 1, NULL) != 1)
		return 1;

	close(CHANNEL_FD);
	close(STDIN_FILENO); /* That was the file of mesh-shim. */
	(void)confine(&(struct confine){ .name = KEEPER_PROGRAM, .user = CONFINE_VPN, .outlives = true, .calls = "" });
	for (;;)
		poll(NULL, 0, -1);
}
