/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Makes copies within one machine: snapshots, and the first files of a receiver, which then need not be sent. */
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "control/features/volumes/helpers/blocks.h"
#include "control/features/volumes/helpers/pool.h"
#include "control/features/volumes/helpers/tree.h"
#include "control/features/volumes/helpers/verbs.h"

/* These are names in WORK. */
#define SCRATCH "local"
#define SEED "seed"
#define TREES "trees"
#define REPLAY "replay" /* This folder has RECORD, and the pool's list from before the recorded pass. */
#define RECORD "record"

/* Forks a child that dies with this process. */
static pid_t start_child(void)
{
	pid_t parent = getpid();
	pid_t child = fork();
	if (child < 0)
		tree_fail("fork");
	if (child)
		return child;

	if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent)
		_exit(VOLUME_EXIT_FAILED);
	return 0;
}

static int wait_status(pid_t child)
{
	int status;
	if (waitpid(child, &status, 0) != child || !WIFEXITED(status))
		return VOLUME_EXIT_FAILED;
	return WEXITSTATUS(status);
}

/* Exits with the child's status if that has failed. The child has printed the error. */
static void join(pid_t child)
{
	int status = wait_status(child);
	if (status)
		_exit(status);
}

static void redirect_stdio(int in, int out)
{
	if (dup2(in, STDIN_FILENO) < 0 || dup2(out, STDOUT_FILENO) < 0)
		tree_fail("dup");
}

void copy_snapshot(const char *data, int work, int top, enum read_mode mode)
{
	int pair[2];
	if (socketpair(AF_UNIX, SOCK_STREAM, 0, pair))
		tree_fail("socketpair");

	pid_t child = start_child();
	int own_end = child ? pair[0] : pair[1];
	redirect_stdio(own_end, own_end);
	close(pair[0]);
	close(pair[1]);

	if (!child) {
		copy_receive(work, top, RECEIVE_CACHED);
		_exit(0);
	}

	tree_wait_for(child);
	copy_send(data, tree_make_dir(work, VOLUME_SENDER), mode);
	join(child);
}

/* Makes the tree top equal to data. It reads both trees, and leaves no pool. */
static void make_equal(const char *data, int work, int top)
{
	pid_t child = start_child();
	if (!child) {
		tree_remove(work, SCRATCH);
		copy_snapshot(data, tree_make_dir(work, SCRATCH), top, READ_LIVE);
		_exit(0);
	}
	join(child);

	tree_remove(work, SCRATCH);
	if (syncfs(top))
		tree_fail("write to the disk");
}

/* The folder may have been a volume. Its files must not change while a power cut could undo that rename. */
static void sync_rename(const char *path)
{
	int folder = tree_make_dir(AT_FDCWD, path);
	int parent = tree_make_dir(folder, "..");
	if (fsync(folder) || fsync(parent))
		tree_fail("write to the disk");
	close(parent);
	close(folder);
}

void copy_receive_move(const char *work_path, const char *seed)
{
	int work = tree_open_work(work_path, 0);
	if (seed && faccessat(work, VOLUME_TREE, F_OK, 0)) {
		make_equal(seed, work, tree_make_dir(work, SEED));
		if (renameat(work, SEED, work, VOLUME_TREE))
			tree_fail("rename");
	}

	tree_remove(work, SEED);
	tree_remove(work, SCRATCH);

	if (faccessat(work, VOLUME_PASS, F_OK, 0))
		sync_rename(work_path);
	copy_receive(work, tree_make_dir(work, VOLUME_TREE), RECEIVE_DURABLE);
}

/* ---- the two trees of a standby ---- */

/* The daemon exchanges the trees, so they are known by their top directories. 0 stands for no tree. */
struct trees {
	uint64_t newest; /* The last pass wrote to this tree. */
	uint64_t behind; /* This tree lacks only the recorded pass. */
};

/* The time of birth tells apart two directories that got the same inode number. */
static uint64_t identify(int dir, const char *path)
{
	struct statx st;
	if (statx(dir, path, AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &st))
		return 0;

	uint64_t id = st.stx_ino;
	if (st.stx_mask & STATX_BTIME)
		id ^= (uint64_t)st.stx_btime.tv_nsec << 34; /* The nanoseconds fill the upper 30 bits. */
	return id;
}

static void save_trees(int work, uint64_t newest, uint64_t behind)
{
	state_write(work, TREES, &(struct trees){ newest, behind }, sizeof(struct trees));
}

static bool replay(int work, int top)
{
	pid_t child = start_child();
	if (child)
		return !wait_status(child);

	int replay_dir = tree_make_dir(work, REPLAY);
	int nowhere = memfd_create("replay", MFD_CLOEXEC);
	(void)dup2(nowhere, STDERR_FILENO); /* The pass goes on if the replay fails. */
	redirect_stdio(openat(replay_dir, RECORD, O_RDONLY | O_NOFOLLOW | O_CLOEXEC), nowhere);
	copy_receive(replay_dir, top, RECEIVE_STANDBY);
	_exit(0);
}

/* Gives the spare tree the files of the current one, unless it has later ones. Returns whether the two are equal. */
static bool catch_up(int work, int top, const char *current_path)
{
	struct trees t;
	struct pass last;
	uint64_t spare = identify(top, "");
	uint64_t current = identify(AT_FDCWD, current_path);

	if (!state_read(work, TREES, &t, sizeof(t)))
		t = (struct trees){ 0 };
	if (spare == t.newest)
		return false;

	if (!current || current != t.newest)
		tree_remove(work, VOLUME_PASS);
	tree_remove(work, VOLUME_POOL);
	save_trees(work, t.newest, 0);

	bool can_replay = spare == t.behind && pass_read(work, &last);
	if (can_replay && replay(work, top))
		return true;

	tree_remove(work, REPLAY);
	if (!current)
		return false;
	make_equal(current_path, work, top);
	return true;
}

/* Without a record, the next pass compares the trees. */
static void begin_record(int work)
{
	int replay_dir = tree_make_dir(work, REPLAY);
	if (!linkat(work, POOL_LIST, replay_dir, POOL_LIST, 0))
		channel_record(openat(replay_dir, RECORD, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
	close(replay_dir);
}

static const char *name_of(const char *path)
{
	const char *slash = strrchr(path, '/');
	return slash ? slash + 1 : path;
}

void copy_receive_standby(const char *work_path, const char *spare, const char *current)
{
	char parent[PATH_MAX];
	snprintf(parent, sizeof(parent), "%s", work_path);

	/* Hard links between the pool and the tree need one mount for both. */
	int both = tree_open_jail(AT_FDCWD, dirname(parent), 0);
	int work = tree_lock(tree_make_dir(both, name_of(work_path)));
	int top = tree_make_dir(tree_make_dir(both, name_of(spare)), VOLUME_TREE);
	sync_rename(spare);

	bool equal = catch_up(work, top, current);
	uint64_t other = identify(AT_FDCWD, current);
	save_trees(work, identify(top, ""), 0);

	tree_remove(work, REPLAY);
	if (equal)
		begin_record(work);

	copy_receive(work, top, RECEIVE_STANDBY);
	if (channel_recorded())
		save_trees(work, identify(top, ""), other);
}
