/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>

#include "base/os/thread.h"
#include "cli/core/program.h"
#include "cli/dashboard/dashboard.h"

static const char *variable(const char *name)
{
	const char *value = getenv(name);

	return value && *value ? value : NULL;
}

static void *reap(void *pid)
{
	(void)program_wait((pid_t)(intptr_t)pid);
	return NULL;
}

bool browser_open(const char *link)
{
	/* Without a screen xdg-open starts a text browser, and under sudo a browser of root. */
	bool screen = (variable("DISPLAY") || variable("WAYLAND_DISPLAY")) && !variable("SUDO_USER");
	const char *given = variable("BROWSER");
	CLEAN_FREE char *program = given ? xstrndup(given, strcspn(given, ": ")) : xstrdup("xdg-open");
	const struct program browser = {
		.argv = (const char *[]){ program, link, NULL },
		PROGRAM_FDS(PROGRAM_DEV_NULL, PROGRAM_DEV_NULL, PROGRAM_DEV_NULL),
		.own_session = true, /* The browser outlives a Ctrl-C. */
		.reset_signal = SIGPIPE,
	};
	pthread_t thread;

	if (!given && !screen)
		return false;

	pid_t pid = program_start(&browser, NULL);
	if (pid < 0)
		return false;
	if (!thread_start(&thread, reap, (void *)(intptr_t)pid))
		pthread_detach(thread);
	return true;
}

/* A socket that its program has closed has the inode 0, and shows the user 0. */
uid_t browser_owner(const struct sockaddr *peer, unsigned port)
{
	const struct sockaddr_in *from = (const struct sockaddr_in *)peer;
	FILE *sockets = peer->sa_family == AF_INET ? fopen("/proc/net/tcp", "re") : NULL;
	uid_t owner = ANY_UID;
	char line[256];

	while (sockets && owner == ANY_UID && fgets(line, sizeof(line), sockets)) {
		unsigned addr, own_port, to, to_port, uid;
		unsigned long inode;
		if (sscanf(line, "%*u: %x:%x %x:%x %*x %*x:%*x %*x:%*x %*x %u %*d %lu", &addr, &own_port, &to, &to_port,
		           &uid, &inode) == 6 &&
		    addr == from->sin_addr.s_addr && own_port == ntohs(from->sin_port) &&
		    to == htonl(INADDR_LOOPBACK) && to_port == port && inode)
			owner = uid;
	}
	if (sockets)
		fclose(sockets);
	return owner;
}
