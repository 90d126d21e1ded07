/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/program.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "control/features/volumes/helpers/tree.h"
#include "control/features/volumes/helpers/verbs.h"

static void talk_on(int fd)
{
	if (dup2(fd, 0) < 0 || dup2(fd, 1) < 0)
		tree_fail("dup");
}

static int snapshot(const char *data, const char *work, bool still)
{
	char index[PATH_MAX];
	int pair[2], status;
	snprintf(index, sizeof(index), "%s/sender", work);
	if (socketpair(AF_UNIX, SOCK_STREAM, 0, pair) || (mkdir(work, 0700) && errno != EEXIST))
		tree_fail(work);
	pid_t child = fork();
	if (child < 0)
		tree_fail("fork");
	talk_on(pair[!child]);
	close(pair[0]);
	close(pair[1]);
	if (!child) {
		(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
		copy_receive(work, false);
		_exit(0);
	}
	tree_wait_for(child);
	copy_send(data, index, still);
	return waitpid(child, &status, 0) == child && WIFEXITED(status) ? WEXITSTATUS(status) : VOLUME_EXIT_FAILED;
}

static int thaw(int seconds, char **pairs)
{
	struct pollfd in = { .fd = 0, .events = POLLIN };
	char byte;
	(void)signal(SIGTERM, SIG_IGN);
	(void)signal(SIGINT, SIG_IGN);
	(void)signal(SIGHUP, SIG_IGN);
	bool late = poll(&in, 1, seconds * 1000) == 0;
	if (!late && read(0, &byte, 1) == 1)
		return 0;
	for (; pairs[0] && pairs[1]; pairs += 2) {
		int fd = open(pairs[0], O_WRONLY | O_CLOEXEC);
		if (fd < 0)
			continue; /* the task has ended */
		(void)!write(fd, pairs[1], strlen(pairs[1]));
		close(fd);
	}
	return late ? VOLUME_EXIT_LATE : 0;
}

int volume_main(int argc, char **argv)
{
	struct rlimit files;
	const char *verb = argc > 2 ? argv[1] : "";
	bool still = !strcmp(argv[argc - 1], "still");
	if (!strcmp(verb, "thaw"))
		return thaw(atoi(argv[2]), argv + 3);
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	(void)signal(SIGPIPE, SIG_IGN);
	umask(0);
	if (!getrlimit(RLIMIT_NOFILE, &files)) { /* each level of directories takes a descriptor */
		files.rlim_cur = files.rlim_max;
		(void)setrlimit(RLIMIT_NOFILE, &files);
	}
	if (argc == 5 && !strcmp(verb, "snapshot"))
		return snapshot(argv[2], argv[3], still);
	if (argc == 5 && !strcmp(verb, "send"))
		copy_send(argv[2], argv[3], still);
	else if (argc == 3 && !strcmp(verb, "receive"))
		copy_receive(argv[2], true);
	else if (argc == 4 && !strcmp(verb, "pack"))
		archive_pack(argv[2], still);
	else if (argc == 3 && !strcmp(verb, "unpack"))
		archive_unpack(argv[2]);
	else
		tree_stop(VOLUME_EXIT_FAILED, "unknown arguments");
	return 0;
}
