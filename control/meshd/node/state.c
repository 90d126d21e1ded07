/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/node/state.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "base/core/map.h"
#include "base/core/mem.h"
#include "control/manager/store/store.h"
#include "control/meshd/node/address.h"
#include "control/model/objects/node.h"

#define FORMAT "meshd state %u\n"
#define MAGIC 0x6d657368u /* "mesh" */

#define T wire_manager
static SCHEMA_AS(manager_schema, SF(1, ID, "node", node, 0), SF(2, STR, "addr", addr, 0));
#undef T
#define T node_state
SCHEMA(SF(1, ID, "node", node, 0),
       SF(2, ID, "cluster", cluster, 0),
       SF(3, BOOL, "manager", manager, 0),
       SF(4, STR, "advertise_addr", advertise_addr, 0),
       SF(5, STR, "listen_addr", listen_addr, 0),
       SF(6, STR, "data_path_addr", data_path_addr, 0),
       SF(7, U32, "data_path_port", data_path_port, 0),
       SF_SUB(8, LIST_OF, "managers", managers, wire_manager, &manager_schema, 0),
       SF_ENUM(9, "availability", availability, &md_availability_names, 0),
       SF(10, U64, "member", member, 0),
       SF(11, STR, "announced", announced, 0),
       SF_SUB(12, LIST_OF, "nodes", nodes, wire_manager, &manager_schema, 0),
       SF(13, STR, "advertise_home", advertise_home.addr, 0),
       SF(14, STR, "advertise_link", advertise_home.link, 0),
       SF(15, STR, "data_path_home", data_path_home.addr, 0),
       SF(16, STR, "data_path_link", data_path_home.link, 0),
       SF(17, BOOL, "moved", moved, 0),
       SF(18, STRS, "translated", translated, 0),
       SF(19, BYTES, "hello_key", hello_key, SCH_SECRET),
       SF(20, BOOL, "joining", joining, 0));
#undef T

const char *state_data_path(const struct node_state *st)
{
	return st->data_path_addr && *st->data_path_addr ? st->data_path_addr : st->advertise_addr;
}

bool state_is_translated(const struct node_state *st, const char *addr)
{
	return strs_has(&st->translated, addr);
}

void state_note_translated(struct node_state *st, const char *addr)
{
	if (!address_is_local(addr) && !state_is_translated(st, addr))
		strs_add(&st->translated, addr);
}

/* A listen address says which of several links is meant; else the route towards the translated address does. */
const char *state_on_link(const struct node_state *st, const char *addr, char out[64])
{
	if (state_is_translated(st, addr) && !address_is_local(addr)) {
		bool listens = st->listen_addr && streq(addr, st->advertise_addr) &&
		               !address_resolve(st->listen_addr, 0, true, out, NULL, NULL) && address_is_usable(out) &&
		               !strchr(out, ':');
		if (listens || address_towards(addr, out))
			return out;
	}
	snprintf(out, 64, "%s", addr);
	return out;
}

static int take_lock(const char *dir, struct mesh_err *err)
{
	char path[PATH_MAX], pid[32] = "";
	snprintf(path, sizeof(path), "%s/lock", dir);
	int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0)
		return mesh_fail(err, -errno, "cannot open '%s'", path);
	int rc = fs_lock(fd);
	if (rc == -EBUSY) {
		ssize_t n = pread(fd, pid, sizeof(pid) - 1, 0);
		pid[n > 0 ? n : 0] = '\0';
		close(fd);
		return mesh_fail(err, -EBUSY,
		                 "another meshd (pid %s) uses the state directory '%s'; stop it or give --state",
		                 pid[0] ? pid : "unknown", dir);
	}
	if (rc) {
		close(fd);
		return mesh_fail(err, rc, "cannot lock '%s'", path);
	}
	int n = snprintf(pid, sizeof(pid), "%d", (int)getpid());
	if (ftruncate(fd, 0) || pwrite(fd, pid, (size_t)n, 0) != n) {
		rc = -errno;
		close(fd);
		return mesh_fail(err, rc, "cannot write '%s'", path);
	}
	return 0; /* the descriptor stays open, and the lock held, until the process ends */
}

static int write_file(const char *dir, const char *name, const void *p, size_t n, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, name);
	return fs_write(path, p, n, 0600, FS_SYNC, err);
}

static int read_file(const char *dir, const char *name, struct buf *out, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, name);
	int rc = fs_read(path, SIZE_MAX, out, err);
	return rc == -ENOENT ? MESH_E_NOT_FOUND : rc;
}

int state_mark(const char *dir, unsigned level, struct mesh_err *err)
{
	char text[32];
	int n = snprintf(text, sizeof(text), FORMAT, level);
	return write_file(dir, "format", text, (size_t)n, err);
}

/* A manager writes its level again when it has read its log, and stops if it does not know that level. */
static int check_format(const char *dir, const char *text, struct mesh_err *err)
{
	unsigned level = 0;
	if (strlen(text) <= strcspn(FORMAT, "%") && strncmp(text, FORMAT, strlen(text)) == 0) {
		log_warn("a file is empty or cut short, and is written again file=%s/format", dir);
		return state_mark(dir, 1, err);
	}
	if (sscanf(text, FORMAT, &level) != 1 || !level)
		return mesh_fail(err, MESH_E_CORRUPT,
		                 "'%s/format' is damaged, or this is no state directory of meshd (--state). If it is "
		                 "one, run \"rm %s/format\" and start meshd again; nothing is lost",
		                 dir, dir);
	if (level > store_level_known)
		return mesh_fail(err, MESH_E_VERSION,
		                 "the state directory '%s' has format 'meshd state %u', this meshd reads up to 'meshd "
		                 "state %u' and would lose some of it: run the version that wrote it, or a newer one",
		                 dir, level, store_level_known);
	return 0;
}

static bool has(const char *dir, const char *name)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, name);
	return access(path, F_OK) == 0;
}

/* Images and volumes may be on disks of their own, which outlive the rest. */
static bool is_foreign(const char *dir, const char *folder, const char *entry)
{
	CLEAN_FREE char *data = xasprintf("%s/%s/_data", folder, entry);
	if (entry[0] == '.' || streq(entry, "lost+found"))
		return false;
	if (streq(folder, "images"))
		return !has(dir, "images/index");
	return !streq(folder, "volumes") || !has(dir, data);
}

/* The daemon deletes from these folders what it does not know. */
static int check_unused(const char *dir, struct mesh_err *err)
{
	static const char *const folders[] = { "containers", "images", "networks", "tasks", "volumes" };
	if (has(dir, "format") || has(dir, "lock") || has(dir, "swarm"))
		return 0;

	for (size_t i = 0; i < ARRAY_SIZE(folders); i++) {
		CLEAN_FREE char *path = xasprintf("%s/%s", dir, folders[i]);
		CLEAN_DIR DIR *d = opendir(path);
		for (const struct dirent *e; d && (e = readdir(d));)
			if (is_foreign(dir, folders[i], e->d_name))
				return mesh_fail(
					err, MESH_E_CONFLICT,
					"'%s' is no state directory of meshd, which would delete '%s/%s' there: "
					"name a new directory with --state. If it is one, run \"touch '%s/format'\"",
					dir, folders[i], e->d_name, dir);
	}
	return 0;
}

int state_open(const char *dir, struct mesh_err *err)
{
	int rc = check_unused(dir, err);
	if (!rc)
		rc = fs_make_dirs(dir, 0700, err);
	if (rc)
		return rc;
	rc = take_lock(dir, err);
	if (rc)
		return rc;
	CLEAN_BUF struct buf b = { 0 };
	rc = read_file(dir, "format", &b, err);
	if (rc == MESH_E_NOT_FOUND)
		rc = state_mark(dir, 1, err);
	else if (!rc)
		rc = check_format(dir, buf_str(&b), err);
	return rc;
}

static bool has_manager(const struct wire_manager *v, size_t n, const struct wire_manager *one)
{
	for (size_t i = 0; i < n; i++)
		if (ID_EQ(v[i].node, one->node) && streq(v[i].addr, one->addr))
			return true;
	return false;
}

bool state_take_managers(struct node_state *st, const struct wire_manager *v, size_t n, bool only)
{
	bool news = false;
	for (size_t i = st->managers.n; i-- > 0 && only && n;) {
		if (has_manager(v, n, &st->managers.v[i]))
			continue;
		free(st->managers.v[i].addr);
		memmove(&st->managers.v[i], &st->managers.v[i + 1], (--st->managers.n - i) * sizeof(*st->managers.v));
		news = true;
	}
	for (size_t i = 0; i < n; i++) {
		if (has_manager(st->managers.v, st->managers.n, &v[i]))
			continue;
		struct wire_manager *x = LIST_ADD(&st->managers);
		x->node = v[i].node;
		x->addr = xstrdup(v[i].addr);
		news = true;
	}
	return news;
}

bool state_knows_manager(const struct node_state *st, const node_id *node)
{
	for (size_t i = 0; i < st->managers.n; i++)
		if (ID_EQ(st->managers.v[i].node, *node))
			return true;
	return false;
}

int state_decode(const void *p, size_t n, struct node_state *out)
{
	struct rd r = rd_of(p, n);
	uint32_t magic = rd_u32(&r), sum = rd_u32(&r);
	bool bad = r.bad || magic != MAGIC || sum != hash32(r.p, rd_left(&r));
	return bad || sch_decode(&node_state_schema, out, r.p, rd_left(&r)) ? MESH_E_CORRUPT : 0;
}

int state_load(const char *dir, struct node_state *out, struct mesh_err *err)
{
	CLEAN_BUF struct buf b = { 0 };
	int rc = read_file(dir, "swarm", &b, err);
	if (!rc && state_decode(b.data, b.len, out))
		rc = mesh_fail(err, MESH_E_CORRUPT, "'%s/swarm' is damaged", dir);
	return rc;
}

int state_save(const char *dir, const struct node_state *st, struct mesh_err *err)
{
	CLEAN_BUF struct buf body = { 0 }, file = { 0 };
	sch_encode(&node_state_schema, st, &body);
	buf_put_u32(&file, MAGIC);
	buf_put_u32(&file, hash32(body.data, body.len));
	buf_put(&file, body.data, body.len);
	int rc = write_file(dir, "swarm", file.data, file.len, err);
	/* An old copy would be worse than none. The next start makes it again (mend.h). */
	if (!rc && write_file(dir, STATE_SWARM_COPY, file.data, file.len, NULL)) {
		CLEAN_FREE char *copy = xasprintf("%s/" STATE_SWARM_COPY, dir);
		(void)unlink(copy);
	}
	return rc;
}

static void forget(const char *dir, const char *const *names)
{
	for (; *names; names++) {
		CLEAN_FREE char *path = xasprintf("%s/%s", dir, *names);
		fs_remove_tree(path); /* files that cannot be removed are overwritten by the next swarm */
	}
}

const char *const state_cluster_files[] = { STATE_SWARM_COPY, "swarm",     "identity",     "dataplane.state",
	                                    "raft",           "raft.mark", "raft.damaged", NULL };

void state_forget(const char *dir)
{
	forget(dir, state_cluster_files);
	(void)state_mark(dir, 1, NULL); /* it only keeps earlier versions away */
}

void state_forget_manager(const char *dir)
{
	static const char *const names[] = { "raft", "identity/data.key", "raft.damaged", NULL };
	forget(dir, names);
	(void)state_mark(dir, 1, NULL);
}
