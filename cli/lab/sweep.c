/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Removes a lab completely, whatever state it is in. */
#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/pidfd.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/os/pid_notes.h"
#include "base/core/map.h"
#include "base/core/mem.h"
#include "cli/core/poller.h"
#include "cli/lab/lab.h"
#include "cli/core/units.h"

#define STOP_WAIT_S 5
#define CGROOT "/sys/fs/cgroup"

/* Does the entry belong to this lab? mesh-<name>-nK, -rK, -sw or -client. */
static bool ours(const char *entry, const char *name)
{
	size_t n = strlen(name);

	if (strncmp(entry, "mesh-", 5) || strncmp(entry + 5, name, n) || entry[5 + n] != '-')
		return false;
	const char *rest = entry + 6 + n;
	if (!strcmp(rest, "sw") || !strcmp(rest, "client"))
		return true;
	return (rest[0] == 'n' || rest[0] == 'r') && rest[1] && strspn(rest + 1, "0123456789") == strlen(rest + 1);
}

static void list_ours(const char *dir, const char *name, struct str_list *out)
{
	DIR *d = opendir(dir);

	for (struct dirent *e; d && (e = readdir(d));) {
		if (!ours(e->d_name, name))
			continue;
		CLEAN_FREE char *path = xasprintf("%s/%s", dir, e->d_name);
		strs_add(out, path);
	}
	if (d)
		closedir(d);
}

/* The lab's directories in all cgroup hierarchies: one with pure v2, a dozen on hybrid machines. */
static void list_cgroups(const char *name, struct str_list *out)
{
	DIR *d = opendir(CGROOT);

	list_ours(CGROOT, name, out);
	for (struct dirent *e; d && (e = readdir(d));) {
		if (e->d_name[0] == '.' || e->d_type != DT_DIR)
			continue;
		CLEAN_FREE char *path = xasprintf(CGROOT "/%s", e->d_name);
		list_ours(path, name, out);
	}
	if (d)
		closedir(d);
}

struct pids VEC(pid_t);

static void read_pids(const char *dir, const char *name, struct pids *out)
{
	CLEAN_FREE char *file = xasprintf("%s/%s", dir, name);
	FILE *f = fopen(file, "re");
	int pid;

	while (f && fscanf(f, "%d", &pid) == 1)
		if (pid > 0)
			vec_push(out, pid);
	if (f)
		fclose(f);
}

static struct pids *walk_pids;
static int walk_visit(const char *path, const struct stat *, int type, struct FTW *)
{
	if (type == FTW_D)
		read_pids(path, "cgroup.procs", walk_pids);
	return 0;
}

/* Collects the processes of all cgroups of the lab. */
static void cgroup_pids(const struct str_list *groups, struct pids *out)
{
	walk_pids = out;
	for (size_t i = 0; i < groups->n; i++)
		(void)nftw(groups->v[i], walk_visit, 16, FTW_PHYS); /* the directory may be gone already */
}

static bool ns_of(const char *pid, const char *ns, struct stat *st)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%.20s/ns/%s", pid, ns);
	return stat(path, st) == 0;
}

static bool same_inode(const struct stat *a, const struct stat *b)
{
	return a->st_ino == b->st_ino && a->st_dev == b->st_dev;
}

static bool cmdline_mentions(const char *pid, const char *const *needles)
{
	char path[64], text[8192];

	snprintf(path, sizeof(path), "/proc/%.20s/cmdline", pid);
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n = fd < 0 ? -1 : read(fd, text, sizeof(text) - 1);
	for (ssize_t i = 0; i < n; i++)
		if (!text[i])
			text[i] = ' ';
	if (n <= 0)
		return false;
	text[n] = 0;
	for (; *needles; needles++)
		if (strstr(text, *needles))
			return true;
	return false;
}

/* A shim works in the directory of its task. */
static bool is_shim_in(const char *pid, const char *state)
{
	char link[64], dir[PATH_MAX];

	snprintf(link, sizeof(link), "/proc/%.20s/cwd", pid);
	ssize_t n = readlink(link, dir, sizeof(dir) - 1);
	dir[n > 0 ? n : 0] = 0;
	return !strncmp(dir, state, strlen(state)) && cmdline_mentions(pid, (const char *[]){ "/mesh-shim ", NULL });
}

/*
 * Finds processes that are not in the lab's cgroups: those in its network namespaces, task shims with their containers,
 * and helpers. A helper has a directory of the node on its command line, and other mounts than ours. The second
 * condition spares a user's "tail -f" of the log.
 */
static void other_pids(const char *name, const struct str_list *netns, struct pids *out)
{
	CLEAN_FREE char *run = xasprintf(LAB_RUN "/%s/", name);
	CLEAN_FREE char *state = xasprintf(LAB_STATE "/%s/", name);
	const char *const needles[] = { run, state, NULL };
	struct stat *spaces = xcalloc(netns->n + 1, sizeof(*spaces));
	struct stat my_mnt, st;
	DIR *d = opendir("/proc");

	for (size_t i = 0; i < netns->n; i++)
		if (stat(netns->v[i], &spaces[i]) < 0)
			spaces[i].st_ino = 0;
	if (stat("/proc/self/ns/mnt", &my_mnt) < 0)
		memset(&my_mnt, 0, sizeof(my_mnt));
	for (struct dirent *e; d && (e = readdir(d));) {
		if (!isdigit((unsigned char)e->d_name[0]) || atoi(e->d_name) == getpid())
			continue;
		bool in_net = false;
		if (ns_of(e->d_name, "net", &st))
			for (size_t i = 0; i < netns->n; i++)
				in_net |= spaces[i].st_ino && same_inode(&st, &spaces[i]);
		bool apart = ns_of(e->d_name, "mnt", &st) && !same_inode(&st, &my_mnt);
		bool shim = apart && is_shim_in(e->d_name, state);
		if (shim) { /* its container may have a cgroup parent outside the lab's */
			CLEAN_FREE char *task = xasprintf("/proc/%s/task/%s", e->d_name, e->d_name);
			read_pids(task, "children", out);
		}
		if (in_net || shim || (apart && cmdline_mentions(e->d_name, needles)))
			vec_push(out, atoi(e->d_name));
	}
	if (d)
		closedir(d);
	free(spaces);
}

static void noted_pids(const char *notes, struct pids *out)
{
	CLEAN_VEC struct noted_pids noted = { 0 };

	pid_notes_find(notes, &noted);
	VEC_EACH(&noted, const struct noted_pid, p) {
		bool has_ended = poll(&(struct pollfd){ p->pidfd, POLLIN }, 1, 0) == 1;
		if (!has_ended)
			vec_push(out, p->pid);
		close(p->pidfd);
	}
}

/* mesh-vpn and its wireguard-go have a network namespace without a name, so only the daemon's notes lead to them. */
static void gateway_pids(const char *name, struct pids *out)
{
	const char *nodes = strchr(name, '/') ? "" : "/n*";
	CLEAN_FREE char *pattern = xasprintf(LAB_RUN "/%s%s/{vpn,wireguard/*vpn}", name, nodes);
	glob_t found;

	if (glob(pattern, GLOB_BRACE, NULL, &found))
		return;
	for (size_t i = 0; i < found.gl_pathc; i++)
		noted_pids(found.gl_pathv[i], out);
	globfree(&found);
}

static bool still_ours(pid_t pid, const struct pids *before)
{
	for (size_t i = 0; i < before->len; i++)
		if (before->data[i] == pid)
			return true;
	return false;
}

static void collect(const char *name, const struct str_list *groups, const struct str_list *netns, struct pids *out)
{
	cgroup_pids(groups, out);
	other_pids(name, netns, out);
	gateway_pids(name, out);
}

static void kill_groups(const struct str_list *groups)
{
	for (size_t i = 0; i < groups->n; i++) {
		CLEAN_FREE char *file = xasprintf("%s/cgroup.kill", groups->v[i]);
		CLEAN_CLOSE int fd = open(file, O_WRONLY | O_CLOEXEC);
		if (fd >= 0 && write(fd, "1", 1) < 0)
			fprintf(stderr, "%s: %s\n", file, strerror(errno));
	}
}

/* Kills the processes found now; returns their number. */
static size_t kill_round(const char *name, const struct str_list *groups, const struct str_list *netns)
{
	struct pids found = { 0 }, again = { 0 };
	int fds[256];
	size_t n = 0;

	kill_groups(groups);
	collect(name, groups, netns, &found);
	for (size_t i = 0; i < found.len && n < ARRAY_SIZE(fds); i++) {
		int fd = pidfd_open(found.data[i], 0);
		if (fd >= 0)
			fds[n++] = fd;
		else
			found.data[i] = -1;
	}
	/*
	 * The pidfds are open now. Look again and kill only processes that still belong to the lab: a pid may have been
	 * reused.
	 */
	collect(name, groups, netns, &again);
	size_t at = 0;
	for (size_t i = 0; i < found.len && at < n; i++) {
		if (found.data[i] < 0)
			continue;
		if (still_ours(found.data[i], &again))
			(void)pidfd_send_signal(fds[at], SIGKILL, NULL, 0);
		at++;
	}
	for (size_t i = 0; i < n; i++) {
		struct pollfd p = { .fd = fds[i], .events = POLLIN };
		(void)poll(&p, 1, 2000);
		close(fds[i]);
	}
	size_t count = again.len;
	vec_fini(&found);
	vec_fini(&again);
	return count;
}

static int kill_all(const char *name, const struct str_list *groups, const struct str_list *netns, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = 5 * NS_PER_MS };

	for (int round = 0; round < 200; round++) {
		if (!kill_round(name, groups, netns))
			return 0;
		if (round == 20)
			poller.interval_ns = 50 * NS_PER_MS;
		poller_sleep(&poller);
	}
	return mesh_fail(err, MESH_E_TIMEOUT, "processes of lab '%s' do not die", name);
}

static int unmount_below(const char *dir, struct mesh_err *err)
{
	struct str_list mounts = { 0 };
	int rc = 0;

	fs_mounts_below(dir, &mounts);
	for (size_t i = mounts.n; i-- > 0 && !rc;)
		if (umount2(mounts.v[i], 0) < 0 && umount2(mounts.v[i], MNT_DETACH) < 0 && errno != EINVAL)
			rc = mesh_fail(err, -errno, "unmounting %s", mounts.v[i]);
	strs_clear(&mounts);
	return rc;
}

static int remove_visit(const char *path, const struct stat *, int type, struct FTW *)
{
	int rc = type == FTW_DP || type == FTW_D || type == FTW_DNR ? rmdir(path) : unlink(path);

	return rc < 0 && errno != ENOENT ? errno : 0;
}

static int remove_tree(const char *path, struct mesh_err *err)
{
	if (access(path, F_OK) < 0)
		return 0;
	/* FTW_MOUNT cannot tell this: on overlayfs, files have another device number than their directory. */
	struct str_list mounts = { 0 };
	fs_mounts_below(path, &mounts);
	size_t mounted = mounts.n;
	strs_clear(&mounts);
	if (mounted)
		return mesh_fail(err, -EBUSY, "removing %s: a file system is still mounted in it", path);
	int rc = nftw(path, remove_visit, 32, FTW_DEPTH | FTW_PHYS);
	if (rc > 0)
		return mesh_fail(err, -rc, "removing %s", path);
	return rc < 0 && errno != ENOENT ? mesh_fail(err, -errno, "removing %s", path) : 0;
}

static int rmdir_visit(const char *path, const struct stat *, int type, struct FTW *)
{
	if (type == FTW_DP)
		(void)rmdir(path); /* the caller retries busy ones */
	return 0;
}

static int remove_cgroups(const char *name, const struct str_list *groups, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = 10 * NS_PER_MS };
	const char *left = NULL;

	/* A cgroup stays busy for a moment after its last process has ended. */
	for (int round = 0; round < 400; round++) {
		left = NULL;
		for (size_t i = 0; i < groups->n; i++) {
			(void)nftw(groups->v[i], rmdir_visit, 16, FTW_DEPTH | FTW_PHYS);
			if (access(groups->v[i], F_OK) == 0)
				left = groups->v[i];
		}
		if (!left)
			return 0;
		poller_sleep(&poller);
	}
	return mesh_fail(err, -EBUSY, "lab '%s': removing %s", name, left);
}

static int remove_netns(const struct str_list *netns, struct mesh_err *err)
{
	for (size_t i = 0; i < netns->n; i++) {
		(void)umount2(netns->v[i], MNT_DETACH); /* fails for a leftover file, which is then unlinked */
		if (unlink(netns->v[i]) < 0 && errno != ENOENT)
			return mesh_fail(err, -errno, "removing %s", netns->v[i]);
	}
	return 0;
}

static void first_error(int *rc, struct mesh_err *err, int now, const struct mesh_err *why)
{
	if (now < 0 && !*rc) {
		*rc = now;
		if (err)
			*err = *why;
	}
}

/* Stops all daemons at once. Those that need more than a few seconds are killed later. */
static void stop_daemons(const struct lab *l)
{
	struct pollfd fds[LAB_NODES_MAX];
	int64_t deadline = clock_wall_ns() + STOP_WAIT_S * NS_PER_SEC;
	size_t n = 0;

	for (int k = 1; k <= LAB_NODES_MAX; k++) {
		pid_t pid = lab_daemon_pid(l, k);
		int fd = pid > 0 ? pidfd_open(pid, 0) : -1;
		if (fd < 0)
			continue;
		/* The pidfd is open now: check that the pid was not reused. */
		if (lab_daemon_pid(l, k) == pid)
			(void)pidfd_send_signal(fd, SIGTERM, NULL, 0);
		fds[n++] = (struct pollfd){ .fd = fd, .events = POLLIN };
	}
	for (size_t i = 0; i < n; i++) {
		int64_t left = (deadline - clock_wall_ns()) / 1000000;
		(void)poll(&fds[i], 1, left > 0 ? (int)left : 0);
		close(fds[i].fd);
	}
}

static void keep_node(struct str_list *paths, const struct lab *l, int node)
{
	CLEAN_STRS struct str_list all = *paths;
	char name[LAB_STR];

	lab_cgroup(l, node, name); /* its network namespace has the same name */
	*paths = (struct str_list){ 0 };
	for (size_t i = 0; i < all.n; i++)
		if (streq(strrchr(all.v[i], '/') + 1, name))
			strs_add(paths, all.v[i]);
}

/* node 0: the whole lab. */
static int sweep(const struct lab *l, int node, struct mesh_err *err)
{
	CLEAN_STRS struct str_list groups = { 0 }, netns = { 0 };
	struct mesh_err why = { 0 };
	char run[LAB_STR], state[LAB_STR];
	int rc = 0;

	lab_run_dir(l, node, run);
	lab_state_dir(l, node, state);
	const char *name = run + strlen(LAB_RUN "/"); /* "lab" or "lab/n4" */
	list_cgroups(l->name, &groups);
	list_ours("/run/netns", l->name, &netns);
	if (node) {
		keep_node(&groups, l, node);
		keep_node(&netns, l, node);
	}
	/* Each step runs even if an earlier one failed. The first error is returned. */
	first_error(&rc, err, kill_all(name, &groups, &netns, &why), &why);
	first_error(&rc, err, unmount_below(run, &why), &why);
	first_error(&rc, err, unmount_below(state, &why), &why);
	first_error(&rc, err, remove_netns(&netns, &why), &why);
	first_error(&rc, err, remove_cgroups(name, &groups, &why), &why);
	first_error(&rc, err, remove_tree(state, &why), &why);
	if (!rc) /* last, so that an interrupted "lab down" can be repeated */
		first_error(&rc, err, remove_tree(run, &why), &why);
	return rc;
}

int lab_sweep_node(const struct lab *l, int node, struct mesh_err *err)
{
	char sw[LAB_STR], port[LAB_STR], sock[LAB_STR];
	int rc = lab_daemon_stop(l, node, true, err);

	lab_netns(l, -1, sw);
	lab_port_name(node, port);
	lab_socket(l, node, sock);
	/* The kernel would remove the port only some time after the namespace. */
	if (!rc && lab_link_get(l, node) >= 0)
		rc = lab_run((const char *[]){ "ip", "-n", sw, "link", "del", port, NULL }, NULL, err);
	if (!rc)
		rc = sweep(l, node, err);
	(void)unlink(sock); /* the daemon may never have run */
	return rc;
}

int lab_sweep_remains(const struct lab *l, struct mesh_err *err)
{
	return sweep(l, 0, err);
}

int lab_sweep(const char *name, struct mesh_err *err)
{
	struct lab l = { 0 };

	snprintf(l.name, sizeof(l.name), "%s", name);
	stop_daemons(&l);
	int rc = sweep(&l, 0, err);
	lab_netns_dir_restore();
	(void)rmdir(LAB_STATE); /* fails while other labs exist */
	(void)rmdir(LAB_RUN);
	return rc;
}
