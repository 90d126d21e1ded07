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
#include "control/features/volumes/helpers/settled.h"
#include "control/features/volumes/helpers/tree.h"
#include "control/features/volumes/helpers/verbs.h"

#define STILL_NICE (-15)

/* With autogroups, a nice value counts only within a session (sched(7)). Without the right, the pass only takes longer. */
static void raise_priority(void)
{
	(void)setpriority(PRIO_PROCESS, 0, STILL_NICE);
	if (getsid(0) != getpid())
		return;

	int fd = open("/proc/self/autogroup", O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return;
	dprintf(fd, "%d", STILL_NICE);
	close(fd);
}

static void snapshot(const char *data, const char *work_path, enum read_mode mode, const char *settled_s)
{
	int work = tree_open_work(work_path, 0);
	if (settled_s)
		settled_enable(atoi(settled_s));
	if (mode == READ_STILL) /* Frozen tasks wait for this pass. */
		raise_priority();
	copy_snapshot(data, work, tree_make_dir(work, VOLUME_TREE), mode);
}

static void thaw_task(const char *freezer, const char *text)
{
	int fd = open(freezer, O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return; /* The task has ended. */

	(void)!write(fd, text, strlen(text));
	close(fd);
}

/* tasks has three arguments for each task: FILE, TEXT and LISTED (program.h). */
static int thaw(int seconds, const char *frozen, char **tasks)
{
	(void)signal(SIGTERM, SIG_IGN);
	(void)signal(SIGINT, SIG_IGN);
	(void)signal(SIGHUP, SIG_IGN);

	struct pollfd in = { .fd = STDIN_FILENO, .events = POLLIN };
	char byte;
	bool timed_out = poll(&in, 1, seconds * 1000) == 0;
	if (!timed_out && read(STDIN_FILENO, &byte, 1) == 1)
		return 0;

	for (; tasks[0] && tasks[1] && tasks[2]; tasks += 3) {
		bool fenced = !access(frozen, F_OK) && !access(tasks[2], F_OK);
		if (!fenced)
			thaw_task(tasks[0], tasks[1]);
	}
	return timed_out ? VOLUME_EXIT_LATE : 0;
}

static void prepare_process(void)
{
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	(void)signal(SIGPIPE, SIG_IGN);
	closefrom(STDERR_FILENO + 1);
	pass_learn_boot();
	umask(0);

	/* Each level of directories takes a descriptor. */
	struct rlimit files;
	if (!getrlimit(RLIMIT_NOFILE, &files)) {
		files.rlim_cur = files.rlim_max;
		(void)setrlimit(RLIMIT_NOFILE, &files);
	}
}

static enum read_mode parse_mode(const char *word)
{
	return !strcmp(word, "still") ? READ_STILL : READ_LIVE;
}

int volume_main(int argc, char **argv)
{
	const char *verb = argc > 1 ? argv[1] : "";
	if (argc > 3 && !strcmp(verb, "thaw"))
		return thaw(atoi(argv[2]), argv[3], argv + 4);

	prepare_process();

	if (argc >= 5 && !strcmp(verb, "snapshot"))
		snapshot(argv[2], argv[3], parse_mode(argv[4]), argv[5]);
	else if (argc >= 4 && !strcmp(verb, "pack-settled"))
		archive_pack_settled(argv[2], argv[3], argv[4]);
	else if (argc == 5 && !strcmp(verb, "send"))
		copy_send(argv[2], tree_open_work(argv[3], 0), parse_mode(argv[4]));
	else if (argc >= 3 && !strcmp(verb, "receive"))
		copy_receive_move(argv[2], argv[3]);
	else if (argc == 5 && !strcmp(verb, "standby"))
		copy_receive_standby(argv[2], argv[3], argv[4]);
	else if (argc >= 4 && !strcmp(verb, "pack"))
		archive_pack(argv[2], parse_mode(argv[3]), argv[4]);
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
