/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/core/cgroup.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/core/buf.h"
#include "base/os/clock.h"
#include "base/core/id.h"
#include "base/os/io.h"
#include "base/core/mem.h"
#include "base/os/fs.h"

#define TOP "/sys/fs/cgroup"

static bool is_v2(const char *path)
{
	struct statfs s;
	return !statfs(path, &s) && s.f_type == CGROUP2_SUPER_MAGIC;
}

static void read_text(const char *path, char *out, size_t n)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t got = fd >= 0 ? read(fd, out, n - 1) : 0;
	if (fd >= 0)
		close(fd);
	out[got > 0 ? got : 0] = 0;
}

static bool has_word(const char *text, const char *word)
{
	size_t n = strlen(word);
	for (const char *p = text; (p = strstr(p, word)); p += n)
		if ((p == text || p[-1] == ' ') && (!p[n] || p[n] == ' ' || p[n] == '\n'))
			return true;
	return false;
}

void cgroup_probe(struct cgroup_host *h)
{
	char text[512];
	*h = (struct cgroup_host){ .layout = CGROUP_V1 };
	if (is_v2(TOP)) {
		h->layout = CGROUP_V2;
		strcpy(h->unified, TOP);
		read_text(TOP "/cgroup.controllers", text, sizeof(text));
		h->memory = h->swap = has_word(text, "memory");
		h->cpu = has_word(text, "cpu");
		h->cpuset = has_word(text, "cpuset");
		h->pids = has_word(text, "pids");
		return;
	}
	if (is_v2(TOP "/unified")) {
		h->layout = CGROUP_HYBRID;
		strcpy(h->unified, TOP "/unified");
		read_text(TOP "/unified/cgroup.controllers", text, sizeof(text));
		h->mask = text[0] && text[0] != '\n';
	}
	h->memory = !access(TOP "/memory/memory.limit_in_bytes", F_OK);
	h->swap = !access(TOP "/memory/memory.memsw.limit_in_bytes", F_OK);
	h->cpu = !access(TOP "/cpu/cpu.cfs_quota_us", F_OK);
	h->cpuset = !access(TOP "/cpuset/cgroup.procs", F_OK);
	h->pids = !access(TOP "/pids/cgroup.procs", F_OK);
}

void cgroup_oom_path(const struct cgroup_host *h, const char *cg, char *out, size_t n)
{
	if (h->layout == CGROUP_V2)
		snprintf(out, n, TOP "%s/memory.events", cg);
	else
		snprintf(out, n, TOP "/memory%s/memory.oom_control", cg);
}

void cgroup_kill_path(const struct cgroup_host *h, const char *cg, char *out, size_t n)
{
	out[0] = 0;
	if (h->unified[0])
		snprintf(out, n, "%s%s/cgroup.kill", h->unified, cg);
}

size_t cgroup_pids(const struct cgroup_host *h, const char *cg, int *out, size_t max)
{
	char path[512];
	size_t n = 0;
	if (h->unified[0])
		snprintf(path, sizeof(path), "%s%s/cgroup.procs", h->unified, cg);
	else
		snprintf(path, sizeof(path), TOP "/pids%s/cgroup.procs", cg);
	CLEAN_FILE FILE *f = fopen(path, "re");
	while (f && n < max && fscanf(f, "%d", &out[n]) == 1)
		n++;
	return n;
}

void cgroup_children(const struct cgroup_host *h, const char *cg, struct str_list *out)
{
	char path[512];
	snprintf(path, sizeof(path), "%s%s", h->unified[0] ? h->unified : TOP "/pids", cg);
	CLEAN_DIR DIR *d = opendir(path);
	for (struct dirent *e; d && (e = readdir(d));)
		if (e->d_type == DT_DIR && e->d_name[0] != '.')
			strs_add(out, e->d_name);
}

static void each_hierarchy(const struct cgroup_host *h, const char *cg, void (*fn)(const char *path, void *arg),
                           void *arg)
{
	char path[512];
	if (h->layout == CGROUP_V2) {
		snprintf(path, sizeof(path), TOP "%s", cg);
		fn(path, arg);
		return;
	}
	CLEAN_DIR DIR *d = opendir(TOP);
	for (struct dirent *e; d && (e = readdir(d));) {
		if (e->d_name[0] == '.')
			continue;
		snprintf(path, sizeof(path), TOP "/%s%s", e->d_name, cg);
		fn(path, arg);
	}
}

static void remove_one(const char *path, void *arg)
{
	if (!rmdir(path) || errno != EBUSY)
		return;
	DIR *d = opendir(path);
	for (struct dirent *e; d && (e = readdir(d));) {
		if (e->d_type != DT_DIR || streq(e->d_name, ".") || streq(e->d_name, "..") || mesh_id_valid(e->d_name))
			continue;
		CLEAN_FREE char *below = xasprintf("%s/%s", path, e->d_name);
		remove_one(below, arg);
	}
	if (d)
		closedir(d);
	(void)rmdir(path); /* it may be in use */
}

void cgroup_remove(const struct cgroup_host *h, const char *cg)
{
	if (cg[0] == '/' && cg[1])
		each_hierarchy(h, cg, remove_one, NULL);
}

static void list_one(const char *path, void *arg)
{
	struct buf *b = arg;
	buf_printf(b, "%s%s", b->len ? ":" : "", path);
}

char *cgroup_dirs(const struct cgroup_host *h, const char *cg)
{
	struct buf b = { 0 };
	each_hierarchy(h, cg, list_one, &b);
	return buf_take_str(&b);
}

int cgroup_make(const struct cgroup_host *h, const char *cg, struct mesh_err *err)
{
	char path[512];
	if (!h->unified[0])
		return 0;
	snprintf(path, sizeof(path), "%s%s", h->unified, cg);
	for (char *p = path + strlen(h->unified) + 1; (p = strchr(p, '/')); p++) {
		*p = 0;
		(void)mkdir(path, 0755); /* the last mkdir reports the error */
		*p = '/';
	}
	if (mkdir(path, 0755) && errno != EEXIST)
		return mesh_fail(err, -errno, "cgroup %s", path);
	return 0;
}

static void kill_all(const struct cgroup_host *h, const char *cg)
{
	char path[512];
	cgroup_kill_path(h, cg, path, sizeof(path));
	int fd = path[0] ? open(path, O_WRONLY | O_CLOEXEC) : -1;
	bool done = fd >= 0 && write(fd, "1", 1) == 1;
	if (fd >= 0)
		close(fd);
	if (done)
		return;
	int pids[1024];
	size_t n = cgroup_pids(h, cg, pids, ARRAY_SIZE(pids));
	for (size_t i = 0; i < n; i++)
		kill(pids[i], SIGKILL);
}

int cgroup_kill_wait(const struct cgroup_host *h, const char *cg, int timeout_ms)
{
	int one;
	int64_t until = clock_mono_ns() + timeout_ms * NS_PER_MS;
	while (cgroup_pids(h, cg, &one, 1)) {
		kill_all(h, cg);
		if (clock_mono_ns() > until)
			return -ETIMEDOUT;
		poll(NULL, 0, 2);
	}
	return 0;
}

bool cgroup_frozen(const struct cgroup_host *h, const char *cg)
{
	char path[512], text[256];
	if (h->unified[0])
		snprintf(path, sizeof(path), "%s%s/cgroup.events", h->unified, cg);
	else
		snprintf(path, sizeof(path), TOP "/freezer%s/freezer.state", cg);
	read_text(path, text, sizeof(text));
	return strstr(text, "frozen 1") || starts_with(text, "FROZEN");
}

static int write_text(const char *path, const char *text)
{
	CLEAN_CLOSE int fd = open(path, O_WRONLY | O_CLOEXEC);
	return fd < 0 || write(fd, text, strlen(text)) < 0 ? -errno : 0;
}

/* A limit's file that is missing limits nothing. */
static int lift(const char *path, const char *none)
{
	int rc = write_text(path, none);
	return rc == -ENOENT ? 0 : rc;
}

int cgroup_lift(const struct cgroup_host *h, const char *cg, bool cpu, bool pids)
{
	char path[512];
	bool v2 = h->layout == CGROUP_V2;
	int rc = 0;
	snprintf(path, sizeof(path), v2 ? TOP "%s/cpu.max" : TOP "/cpu%s/cpu.cfs_quota_us", cg);
	if (cpu && h->cpu)
		rc = lift(path, v2 ? "max" : "-1");
	snprintf(path, sizeof(path), v2 ? TOP "%s/pids.max" : TOP "/pids%s/pids.max", cg);
	return rc || !pids || !h->pids ? rc : lift(path, "max");
}

const char *cgroup_freeze_path(const struct cgroup_host *h, const char *cg, bool on, char *out, size_t n)
{
	if (h->unified[0])
		snprintf(out, n, "%s%s/cgroup.freeze", h->unified, cg);
	else
		snprintf(out, n, TOP "/freezer%s/freezer.state", cg);
	if (h->unified[0])
		return on ? "1" : "0";
	return on ? "FROZEN" : "THAWED";
}

int cgroup_freeze(const struct cgroup_host *h, const char *cg, bool on, int timeout_ms)
{
	char path[512];
	const char *text = cgroup_freeze_path(h, cg, on, path, sizeof(path));
	int rc = write_text(path, text);
	if (rc)
		return rc;
	for (int64_t until = clock_mono_ns() + timeout_ms * NS_PER_MS; timeout_ms && cgroup_frozen(h, cg) != on;) {
		if (clock_mono_ns() > until)
			return -ETIMEDOUT;
		poll(NULL, 0, 1);
	}
	return 0;
}
