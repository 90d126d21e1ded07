/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: mesh-tls-fork, which confines itself once and then makes a copy of itself for each connection. */
#include <errno.h>
#include <signal.h>

#include "base/core/mem.h"
#include "base/os/confine.h"
#include "control/net/confined/process.h"
#include "control/net/crypto.h"
#include "control/net/fork_server.h"

/* wolfSSL opens /dev/urandom for each session and each key, so no two copies have the same random numbers. */
static const struct confine confinement = { .name = FORK_SERVER_NAME,
	                                    .random = true,
	                                    .user = CONFINE_TLS,
	                                    .forks = true,
	                                    .calls = CONFINE_EPOLL "eventfd2 pipe2 shutdown open openat" };

[[noreturn]] static void serve(void)
{
	int fds[CHANNEL_FDS_MAX];
	char request;
	signal(SIGPIPE, SIG_IGN);
	crypto_init();
	confine(&confinement);

	while (channel_receive(CHANNEL_FD, &request, 1, fds) > 0) {
		int32_t pid = confine_fork(TLS_PROCESS_NAME, fds[FORK_FD_CHANNEL]);
		if (!pid)
			tls_process_run(fds[FORK_FD_OUTSIDE], fds[FORK_FD_INSIDE]);

		for (int i = 0; i < FORK_FDS; i++)
			close(fds[i]);
		if (channel_send(CHANNEL_FD, &pid, sizeof(pid), NULL, 0))
			break;
	}
	_exit(0);
}

void tls_process_enter(void)
{
	if (streq(program_invocation_name, TLS_PROCESS_NAME))
		serve();
	(void)confined_use(CONFINED_SELF, "/proc/self/exe", NULL); /* If this fails, each start fails with a reason. */
}
