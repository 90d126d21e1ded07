/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/worker/tcp_info.h"

#include <netinet/in.h>
#include <linux/tcp.h>

#define STATE_CLOSED 7 /* TCP_CLOSE, which the kernel's headers lack */

uint32_t tcp_segments_in(int fd)
{
	struct tcp_info info = { 0 };
	socklen_t len = sizeof(info);
	if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) || info.tcpi_state == STATE_CLOSED)
		return 0;
	return info.tcpi_segs_in;
}
