/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Files are removed by name: the directories may hold other things too, labs for example. */
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/os/io.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/agent/core/cgroup.h"
#include "control/agent/core/record.h"
#include "control/agent/core/task_dir.h"
#include "control/blocking/fstab.h"
#include "control/manager/feature/feature.h"
#include "control/meshd/purge.h"
#include "control/meshd/worker/network.h"
#include "control/model/container/host_config.h"

#define KILL_MS 10000
#define SHIM_WAIT_S 10
#define PIDS_MAX 1024
#define CONFIG_MAX (16u << 20)

static const char *const of_state[] = {
	"containers", "dataplane.state", "identity",    "images", "networks",      "raft",
	"raft.mark",  "raft.damaged",    "forgotten",   "swarm",  "tasks",         "ties",
	"volumes",    "volumes.known",   "plugins",     "binds",  "seen-answered", "seen-open",
	"refusals",   "folders.watched", "restic-cache"
};
static const char *const of_run[] = { "api.keep", "boot",        "bpf",         "checkout", "crun",     "exec",
	                              "fence",    "forwarding4", "forwarding6", "moves",    "overlays", "tasks.sock" };

/* A shim ends by itself after its container. It has a lock as long as it runs. */
static int wait_for_shim(const char *dir)
{
	CLEAN_FREE char *path = xasprintf("%s/lock", dir);
	CLEAN_CLOSE int fd = open(path, O_RDWR | O_CLOEXEC);
	CLEAN_CLOSE int shim = shim_dial(dir, "sock");
	int rc = fd < 0 ? 0 : -EBUSY;
	if (shim >= 0) /* else it would wait for the container's connections */
		(void)send(shim, "release\n", 8, MSG_NOSIGNAL);
	for (int i = 0; i < SHIM_WAIT_S && rc == -EBUSY; i++)
		rc = fs_lock(fd); /* waits a second */
	return rc;
}

static int end_container(const struct cgroup_host *h, const char *cg, const char *dir, struct mesh_err *err)
{
	int rc = cgroup_frozen(h, cg) ? cgroup_freeze(h, cg, false, 0) : 0;
	if (!rc)
		rc = cgroup_kill_wait(h, cg, KILL_MS);
	if (!rc)
		rc = wait_for_shim(dir);
	cgroup_remove(h, cg);
	return rc ? mesh_fail(err, rc, "container %s does not end", strrchr(cg, '/') + 1) : 0;
}

/* ---- containers whose state directory is gone ---- */

static int parent_of(int pid)
{
	char path[64], line[256];
	int parent = 0;
	snprintf(path, sizeof(path), "/proc/%d/status", pid);
	CLEAN_FILE FILE *f = fopen(path, "re");
	while (f && !parent && fgets(line, sizeof(line), f))
		(void)sscanf(line, "PPid: %d", &parent);
	return parent;
}

/*
 * The shim of a container: the parent of a process in its cgroup that works in the directory of the task. dir gets that
 * directory, and "" if it was deleted. 0: no shim runs.
 */
static int find_shim(const struct cgroup_host *h, const char *cg, char dir[PATH_MAX])
{
	static const char deleted[] = " (deleted)";
	int pids[PIDS_MAX];
	size_t n = cgroup_pids(h, cg, pids, PIDS_MAX);
	const char *task = strrchr(cg, '/');
	for (size_t i = 0; i < n; i++) {
		char link[64];
		int parent = parent_of(pids[i]);
		snprintf(link, sizeof(link), "/proc/%d/cwd", parent);
		ssize_t len = readlink(link, dir, PATH_MAX - 1);
		dir[len > 0 ? len : 0] = '\0';
		const char *at = strstr(dir, task);
		if (at && streq(at, task))
			return parent;
		if (at && starts_with(at, task) && streq(at + strlen(task), deleted)) {
			dir[0] = '\0';
			return parent;
		}
	}
	dir[0] = '\0';
	return 0;
}

static void wait_for_exit(int pid)
{
	CLEAN_CLOSE int fd = pidfd_open(pid, 0);
	struct pollfd p = { fd, POLLIN, 0 };
	if (fd >= 0)
		(void)poll(&p, 1, SHIM_WAIT_S * 1000);
}

/*
 * Ends the containers in this daemon's cgroup that no state directory has: nothing else could end them. Those of another
 * state directory belong to a daemon that may be started again.
 */
static int end_strays(const struct cgroup_host *h, const char *all, struct mesh_err *err)
{
	CLEAN_STRS struct str_list tasks = { 0 }, others = { 0 };
	int rc = 0;
	cgroup_children(h, all, &tasks);
	for (size_t i = 0; i < tasks.n && !rc; i++) {
		char dir[PATH_MAX];
		CLEAN_FREE char *cg = xasprintf("%s/%s", all, tasks.v[i]);
		if (!mesh_id_valid(tasks.v[i]))
			continue; /* not a task's */
		int shim = find_shim(h, cg, dir);
		if (*dir) {
			char *tail = strstr(dir, "/tasks/");
			if (tail)
				*tail = '\0';
			strs_add_once(&others, dir);
			continue;
		}
		rc = end_container(h, cg, "/nonexistent", err);
		if (shim)
			wait_for_exit(shim);
		cgroup_remove(h, cg);
	}
	for (size_t i = 0; i < others.n; i++)
		log_warn("containers of another state directory run on mend=\"meshd --purge --state %s\"", others.v[i]);
	return rc;
}

/* ---- all containers ---- */

/* The cgroup that a task's configuration names; NULL if it has none. Caller frees. */
static char *find_cgroup(const char *dir, const char *task)
{
	static const char key[] = "\"cgroupsPath\":\"";
	CLEAN_FREE char *path = xasprintf("%s/config.json", dir);
	struct buf b = { 0 };
	const char *at = fs_read(path, CONFIG_MAX, &b, NULL) ? NULL : strstr(buf_str(&b), key);
	char *cg = at ? xstrndup(at + strlen(key), strcspn(at + strlen(key), "\"")) : NULL;
	buf_fini(&b);
	if (cg && (*cg != '/' || !streq(strrchr(cg, '/') + 1, task)))
		free(TAKE(cg));
	return cg;
}

/* Did the user choose the parent of this task's cgroup? That one is not the daemon's to remove. */
static bool has_parent(char *dir)
{
	struct atask t = { .dir = dir };
	CLEAN_HOST_CONFIG struct md_host_config hc =
		atask_load(&t) ? md_host_config_of(&t.rec.task) : (struct md_host_config){ 0 };
	sch_clear(&task_rec_schema, &t.rec);
	return hc.cgroup_parent && *hc.cgroup_parent;
}

static int end_containers(const struct options *o, struct mesh_err *err)
{
	struct cgroup_host host;
	CLEAN_STRS struct str_list all = { 0 }; /* the cgroups of daemons: the tasks' one may have had another name */
	CLEAN_FREE char *tasks = xasprintf("%s/tasks", o->state), *own = xasprintf("/%s", o->name);
	CLEAN_DIR DIR *d = opendir(tasks);
	int rc = 0;
	cgroup_probe(&host);
	for (struct dirent *e; !rc && d && (e = readdir(d));) {
		if (e->d_name[0] == '.')
			continue;
		CLEAN_FREE char *dir = xasprintf("%s/%s", tasks, e->d_name), *found = find_cgroup(dir, e->d_name);
		CLEAN_FREE char *cg = found ? xstrdup(found) : xasprintf("%s/%s", all.n ? all.v[0] : own, e->d_name);
		rc = end_container(&host, cg, dir, err);
		if (found && !has_parent(dir)) {
			*strrchr(found, '/') = '\0';
			strs_add_once(&all, found);
		}
	}
	if (!all.n)
		strs_add(&all, own);
	for (size_t i = 0; i < all.n; i++) {
		if (!rc)
			rc = end_strays(&host, all.v[i], err);
		cgroup_remove(&host, all.v[i]);
	}
	return rc;
}

/* Unmounts what is mounted below dir: volumes of network file systems, whose files stay. */
static void unmount_below(const char *dir)
{
	CLEAN_STRS struct str_list at = { 0 };
	fs_mounts_below(dir, &at);
	for (size_t i = at.n; i-- > 0;)
		if (!streq(at.v[i], dir) && umount2(at.v[i], MNT_DETACH))
			log_warn("cannot unmount path=%s error=%s", at.v[i], mesh_code_text(-errno));
}

static void remove_named(const char *dir, const char *const *names, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		CLEAN_FREE char *path = xasprintf("%s/%s", dir, names[i]);
		unmount_below(path);
		fs_remove_tree(path);
	}
}

static void remove_engine_link(const char *socket_path)
{
	char to[PATH_MAX];
	ssize_t n = readlink(ENGINE_SOCKET, to, sizeof(to) - 1);
	if (n > 0 && (to[n] = 0, streq(to, socket_path)))
		(void)unlink(ENGINE_SOCKET);
}

int purge(struct meshd *m, struct mesh_err *err)
{
	const struct options *o = m->opt;
	CLEAN_FREE char *mount = fstab_missing(o->state, false);
	if (mount)
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"the state directory %s is on %s, which is not mounted: mount it, or give it the option "
			"noauto in " FSTAB,
			o->state, mount);
	if (access(o->state, F_OK) && access(o->run, F_OK))
		return end_containers(o, err);
	int rc = state_open(o->state, err);
	if (rc)
		return rc;
	FEATURE_EACH(f, node)
		if (f->node->purge)
			f->node->purge(o->run);
	rc = end_containers(o, err);
	if (!rc)
		rc = network_purge(m, err);
	if (rc)
		return rc;
	CLEAN_FREE char *keep = xasprintf("%s/api.keep", o->run);
	api_socket_release(keep);
	remove_engine_link(o->socket);
	remove_named(o->run, of_run, ARRAY_SIZE(of_run));
	remove_named(o->state, of_state, ARRAY_SIZE(of_state));
	remove_named(o->state, (const char *const[]){ "format", "lock" }, 2); /* last: until here it can be repeated */
	(void)unlink(o->socket);                                              /* systemd may have it */
	(void)rmdir(o->run);                                                  /* fails when it holds other things */
	(void)rmdir(o->state);
	return 0;
}
