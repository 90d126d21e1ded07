/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/node/mend.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/manager/raft/raft_node.h"
#include "control/meshd/node/state.h"
#include "control/net/ca.h"

#define FILE_MAX_BYTES (1u << 20)

static bool exists(const char *dir, const char *name)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, name);
	return access(path, F_OK) == 0;
}

int mend_way_out(const char *dir, int code, struct mesh_err *err)
{
	struct mesh_err why = { 0 };
	snprintf(why.msg, sizeof(why.msg), "%s", mesh_err_text(err, code));
	(void)mesh_fail(err, MESH_E_CORRUPT,
	                "%.350s. Put it back from a backup of the state directory. Or, while meshd is stopped, run "
	                "\"meshd --state %s --forget-cluster\", which keeps volumes, images and containers; then start "
	                "meshd and join again (swarm join), or on the only manager restore a backup (swarm restore)",
	                why.msg, dir);
	return err->code = code;
}

/* ---- files that have a copy ---- */

static bool whole_swarm(const struct buf *b)
{
	SCH_LOCAL(node_state, st);
	bool whole = !state_decode(b->data, b->len, &st);
	return whole;
}

static bool whole_identity(const struct buf *b)
{
	struct net_identity *id = NULL;
	struct mesh_err err = { 0 };
	if (net_identity_decode(&(struct bytes){ b->data, b->len }, &id, &err))
		return false;
	net_identity_free(id);
	return true;
}

/* The file counts while it is whole: an earlier version of meshd may have written it and not the copy. */
static void mend_pair(const char *dir, const char *name, const char *copy_name, bool (*whole)(const struct buf *b))
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, name);
	CLEAN_FREE char *copy_path = xasprintf("%s/%s", dir, copy_name);
	struct buf file = { 0 }, copy = { 0 };
	struct mesh_err err = { 0 };
	bool has_file = !fs_read(path, FILE_MAX_BYTES, &file, NULL) && file.len && whole(&file);
	bool has_copy = !fs_read(copy_path, FILE_MAX_BYTES, &copy, NULL) && copy.len && whole(&copy);
	int rc = 0;
	if (has_file && (!has_copy || file.len != copy.len || memcmp(file.data, copy.data, file.len) != 0)) {
		rc = fs_write(copy_path, file.data, file.len, 0600, FS_SYNC, &err);
	} else if (!has_file && has_copy) {
		log_warn("a file is damaged or missing, and is restored from its copy file=%s", path);
		rc = fs_write(path, copy.data, copy.len, 0600, FS_SYNC, &err);
	}
	if (rc)
		log_warn("a file and its copy differ reason=\"%s\"", mesh_err_text(&err, rc));
	buf_fini_secret(&file);
	buf_fini_secret(&copy);
}

int mend_files(const char *dir, struct mesh_err *err)
{
	CLEAN_FREE char *log = xasprintf("%s/raft", dir);
	if (exists(dir, "identity")) {
		mend_pair(dir, "swarm", STATE_SWARM_COPY, whole_swarm);
		mend_pair(dir, "identity/node.key", "identity/node.key.copy", whole_identity);
	}
	/* The next "swarm init" or "swarm join" would remove that log. */
	if (exists(dir, "swarm") || !exists(dir, "identity/data.key") || !raft_node_sealed(log))
		return 0;
	return mend_way_out(dir, mesh_fail(err, MESH_E_CORRUPT, "'%s/swarm' is missing beside a manager's log", dir),
	                    err);
}

/* ---- moving files aside ---- */

bool mend_has_log_or_key(const char *dir)
{
	return exists(dir, "raft") || exists(dir, "identity/data.key");
}

/* Moves those of the files that exist into the directory to, which it makes. */
static int move_into(const char *dir, const char *const *names, const char *to, struct mesh_err *err)
{
	int rc = fs_make_dirs(to, 0700, err);
	for (; !rc && *names; names++) {
		const char *slash = strrchr(*names, '/');
		CLEAN_FREE char *from = xasprintf("%s/%s", dir, *names);
		CLEAN_FREE char *there = xasprintf("%s/%s", to, slash ? slash + 1 : *names);
		if (rename(from, there) && errno != ENOENT)
			rc = mesh_fail(err, -errno, "cannot move '%s' to '%s'; unmount it or move it by hand", from,
			               to);
	}
	if (!rc)
		rc = fs_sync_dir(dir, err);
	return rc;
}

/* The first of dir/parent/1, dir/parent/2 ... that does not exist. The caller frees it. */
static char *next_place(const char *dir, const char *parent)
{
	for (unsigned n = 1;; n++) {
		char *path = xasprintf("%s/%s/%u", dir, parent, n);
		if (access(path, F_OK))
			return path;
		free(path);
	}
}

int mend_put_log_aside(const char *dir, struct mesh_err *err)
{
	static const char *const names[] = { "raft", "identity/data.key", NULL };
	CLEAN_FREE char *to = next_place(dir, "raft.damaged");
	return move_into(dir, names, to, err);
}

int mend_forget_cluster(const char *dir, struct mesh_err *err)
{
	if (access(dir, F_OK))
		return mesh_fail(err, -errno, "the state directory '%s' (--state)", dir);
	int rc = state_open(dir, err);
	if (rc)
		return rc;
	bool any = false;
	for (const char *const *name = state_cluster_files; *name; name++)
		any = any || exists(dir, *name);
	if (!any) {
		log_info("this node is in no cluster state=%s", dir);
		return 0;
	}
	CLEAN_FREE char *to = next_place(dir, "forgotten");
	rc = move_into(dir, state_cluster_files, to, err);
	if (!rc)
		rc = state_mark(dir, 1, err);
	if (!rc)
		log_info("this node is in no cluster now; volumes, images and containers stay. The cluster's files, "
		         "with "
		         "its keys, were moved: remove them when they are not needed any more to=%s",
		         to);
	return rc;
}
