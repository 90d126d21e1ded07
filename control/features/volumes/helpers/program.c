/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/program.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "control/features/volumes/helpers/blocks.h"
#include "control/features/volumes/helpers/tree.h"
#include "control/features/volumes/helpers/verbs.h"

#define STILL_NICE (-15)

/* With autogroups, a nice value counts only within a session (sched(7)). Without the right, the pass only takes longer. */
static void raise_priority(void)
{
	(void)setpriority(PRIO_PROCESS, 0, STILL_NICE);
	int fd = getsid(0) == getpid() ? open("/proc/self/autogroup", O_WRONLY | O_CLOEXEC) : -1;
	if (fd < 0)
		return;
	dprintf(fd, "%d", STILL_NICE);
	close(fd);
}

static void snapshot(const char *data, const char *work_path, bool still)
{
	int work = tree_open_work(work_path, 0);
	if (still) /* frozen tasks wait for it */
		raise_priority();
	copy_snapshot(data, work, tree_make_dir(work, VOLUME_TREE), still);
}

static int thaw(int seconds, const char *frozen, char **tasks)
{
	struct pollfd in = { .fd = 0, .events = POLLIN };
	char byte;
	(void)signal(SIGTERM, SIG_IGN);
	(void)signal(SIGINT, SIG_IGN);
	(void)signal(SIGHUP, SIG_IGN);
	bool late = poll(&in, 1, seconds * 1000) == 0;
	if (!late && read(0, &byte, 1) == 1)
		return 0;
	for (; tasks[0] && tasks[1] && tasks[2]; tasks += 3) {
		if (!access(frozen, F_OK) && !access(tasks[2], F_OK))
			continue;
		int fd = open(tasks[0], O_WRONLY | O_CLOEXEC);
		if (fd < 0)
			continue; /* the task has ended */
		(void)!write(fd, tasks[1], strlen(tasks[1]));
		close(fd);
	}
	return late ? VOLUME_EXIT_LATE : 0;
}

int volume_main(int argc, char **argv)
{
	struct rlimit files;
	const char *verb = argc > 1 ? argv[1] : "";
	bool still = !strcmp(argv[argc - 1], "still");
	if (argc > 3 && !strcmp(verb, "thaw"))
		return thaw(atoi(argv[2]), argv[3], argv + 4);
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	(void)signal(SIGPIPE, SIG_IGN);
	closefrom(3);
	pass_learn_boot();
	umask(0);
	if (!getrlimit(RLIMIT_NOFILE, &files)) { /* each level of directories takes a descriptor */
		files.rlim_cur = files.rlim_max;
		(void)setrlimit(RLIMIT_NOFILE, &files);
	}
	if (argc == 5 && !strcmp(verb, "snapshot"))
		snapshot(argv[2], argv[3], still);
	else if (argc == 5 && !strcmp(verb, "send"))
		copy_send(argv[2], tree_open_work(argv[3], 0), still);
	else if (argc >= 3 && !strcmp(verb, "receive"))
		copy_receive_move(argv[2], argv[3]);
	else if (argc == 5 && !strcmp(verb, "standby"))
		copy_receive_standby(argv[2], argv[3], argv[4]);
	else if (argc >= 4 && !strcmp(verb, "pack"))
		archive_pack(argv[2], !strcmp(argv[3], "still"), argv[4]);
	else if (argc >= 3 && !strcmp(verb, "unpack"))
		archive_unpack(argv[2], argv[3]);
	else if (argc >= 3 && !strcmp(verb, "fill"))
		archive_fill(argv[2], argv[3]);
	else if (argc == 2 && !strcmp(verb, "list"))
		archive_list();
	else
		tree_stop(VOLUME_EXIT_FAILED, "unknown arguments");
	return 0;
}
