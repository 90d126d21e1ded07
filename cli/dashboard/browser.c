/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/wait.h>

#include "base/os/thread.h"
#include "cli/dashboard/dashboard.h"

static const char *variable(const char *name)
{
	const char *value = getenv(name);

	return value && *value ? value : NULL;
}

static void *reap(void *pid)
{
	(void)waitpid((pid_t)(intptr_t)pid, NULL, 0);
	return NULL;
}

bool browser_open(const char *link)
{
	/* Without a screen xdg-open starts a text browser, and under sudo a browser of root. */
	bool screen = (variable("DISPLAY") || variable("WAYLAND_DISPLAY")) && !variable("SUDO_USER");
	const char *given = variable("BROWSER");
	CLEAN_FREE char *program = given ? xstrndup(given, strcspn(given, ": ")) : xstrdup("xdg-open");
	char *const argv[] = { program, (char *)(uintptr_t)link, NULL };
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attr;
	pthread_t thread;
	sigset_t pipe;
	pid_t pid;

	if (!given && !screen)
		return false;
	sigemptyset(&pipe);
	sigaddset(&pipe, SIGPIPE);
	posix_spawnattr_init(&attr);
	posix_spawnattr_setsigdefault(&attr, &pipe);
	/* In a session of its own, the browser outlives a Ctrl-C. */
	posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGDEF);
	posix_spawn_file_actions_init(&files);
	for (int fd = 0; fd < 3; fd++)
		posix_spawn_file_actions_addopen(&files, fd, "/dev/null", O_RDWR, 0);
	int rc = posix_spawnp(&pid, program, &files, &attr, argv, environ);
	posix_spawn_file_actions_destroy(&files);
	posix_spawnattr_destroy(&attr);
	if (!rc && !thread_start(&thread, reap, (void *)(intptr_t)pid))
		pthread_detach(thread);
	return !rc;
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
