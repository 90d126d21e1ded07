/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Backup and restore of a volume as a tar archive. A manager passes the request on to the node that has the volume. */
#include <stdio.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/api/engine/volume_node.h"
#include "control/features/volumes/api/handlers.h"
#include "control/features/volumes/node/copy.h"
#include "control/model/objects/levels.h"

#define FREEZE_MAX_S 60
#define STEPS 3 /* ready, frozen, thawed */

/* ---- backup ---- */

struct backup {
	struct req *r;
	struct volume_backup *backup; /* NULL once it has ended */
	struct stream *stream;        /* NULL before the answer begins and after it is closed */
	/* Only if it goes in steps: */
	char id[24];
	unsigned steps;      /* that it has made */
	struct req *asker;   /* waits for the next one */
	struct mesh_err err; /* why it has ended before the last */
};

static struct map stepping; /* id -> struct backup, from its first step to its last */

static void stop_stepping(struct backup *b)
{
	map_del(&stepping, b->id);
	if (!stepping.count)
		map_fini(&stepping);
}

static void refuse_step(struct backup *b)
{
	stop_stepping(b);
	if (!b->asker)
		return;
	CLEAN_REQ struct req *r = TAKE(b->asker);
	if (!b->err.code)
		(void)mesh_fail(&b->err, MESH_E_CLOSED, "the client of the backup has left");
	if (req_live(r))
		req_fail(r, b->err.code, &b->err);
}

static void backup_free(struct backup *b)
{
	refuse_step(b);
	req_unref(b->r);
	free(b);
}

static void on_drained(void *arg)
{
	struct backup *b = arg;
	if (b->backup)
		volume_backup_resume(b->backup);
}

static void on_stream_closed(void *arg)
{
	struct backup *b = arg;
	if (b->backup)
		volume_backup_cancel(b->backup);
	backup_free(b);
}

static void set_number(struct req *r, const char *header, long long n)
{
	char text[24];
	snprintf(text, sizeof(text), "%lld", n);
	smap_set(&r->headers, header, text);
}

static bool on_begin(void *arg, const struct volume_backup_facts *f)
{
	static const struct stream_ops ops = { on_drained, on_stream_closed };
	struct backup *b = arg;
	if (b->stream)
		return true;
	if (!req_live(b->r))
		return false;
	set_number(b->r, "X-Mesh-Bytes", (long long)f->bytes);
	set_number(b->r, "X-Mesh-Frozen-Tasks", f->frozen);
	set_number(b->r, "X-Mesh-Frozen-Ms", (f->frozen_ns + NS_PER_MS - 1) / NS_PER_MS);
	b->stream = req_stream(b->r, 200, "application/x-tar", &ops, b);
	return b->stream != NULL;
}

static bool on_data(void *arg, const uint8_t *p, size_t n)
{
	return stream_write(((struct backup *)arg)->stream, p, n);
}

static void on_backup_end(void *arg, int code, const struct mesh_err *err)
{
	struct backup *b = arg;
	b->backup = NULL;
	if (code && map_has(&stepping, b->id)) {
		b->err = *err;
		if (!b->asker) /* the request for the next step gets the reason */
			return;
		refuse_step(b);
	}
	if (b->stream && code) {
		stream_fail(b->stream);
	} else if (b->stream) {
		stream_end(b->stream);
	} else {
		if (req_live(b->r))
			req_fail(b->r, code, err);
		backup_free(b);
	}
}

/* Tasks may be frozen long before the stream begins. */
static void on_backup_client_gone(void *arg)
{
	volume_backup_cancel(((struct backup *)arg)->backup);
	on_backup_end(arg, MESH_E_CLOSED, NULL);
}

static void begin_steps(struct backup *b, const struct volume_backup_facts *f)
{
	static int64_t last;
	last = last ? last + 1 : clock_wall_ns();
	snprintf(b->id, sizeof(b->id), "%lld", (long long)last);
	smap_set(&b->r->headers, "X-Mesh-Backup", b->id);
	if (on_begin(b, f))
		map_put(&stepping, b->id, b);
	else
		on_backup_client_gone(b);
}

static void on_step(void *arg, const struct volume_backup_facts *f)
{
	struct backup *b = arg;
	struct jw w = { 0 };
	if (++b->steps == STEPS)
		stop_stepping(b);
	if (b->steps == 1) {
		begin_steps(b, f);
		return;
	}
	CLEAN_REQ struct req *r = TAKE(b->asker);
	if (req_live(r)) {
		jw_open(&w, '{');
		jw_kint(&w, "FrozenTasks", f->frozen);
		jw_kint(&w, "FrozenMs", (f->frozen_ns + NS_PER_MS - 1) / NS_PER_MS);
		jw_close(&w, '}');
		req_reply_json(r, 200, &w);
	}
}

void api_volume_backup_step(struct req *r)
{
	if (!volume_is_for_this_node(r, MD_STAMPS_LEVEL))
		return;
	struct backup *b = req_query(r, "id") ? map_get(&stepping, req_query(r, "id")) : NULL;
	if (!b || b->asker || !streq(b->r->arg[0], r->arg[0])) {
		req_error(r, 404, "no backup of volume %.200s with this id waits for its next step", r->arg[0]);
		return;
	}
	b->asker = req_ref(r);
	if (b->backup)
		volume_backup_proceed(b->backup);
	else
		on_backup_end(b, b->err.code, &b->err);
}

/* NULL: the request names none. */
static const char *folder_of(struct req *r)
{
	const char *folder = req_query(r, "folder");
	return folder && *folder ? folder : NULL;
}

void api_volume_backup(struct req *r)
{
	static const struct volume_backup_ops ops = { on_begin, on_data, on_backup_end, NULL };
	static const struct volume_backup_ops step_ops = { on_begin, on_data, on_backup_end, on_step };
	const char *top = folder_of(r);
	bool steps = req_flag(r, "steps");
	struct mesh_err err = { 0 };
	int64_t max_s;
	if (req_number(r, "maxFreeze", FREEZE_MAX_S, &max_s, &err) || max_s < 1 || max_s > 86400) {
		req_error(r, 400, "maxFreeze must be a number of seconds from 1 to 86400");
		return;
	}
	if (r->head) { /* it would freeze tasks for nothing */
		req_error(r, 405, "a backup has no HEAD");
		return;
	}
	if (top && (*top == '.' || strchr(top, '/') || strlen(top) > NAME_MAX)) {
		req_error(r, 400, "folder must be one name that does not begin with a dot");
		return;
	}
	if (steps && req_flag(r, "noSnapshot")) {
		req_error(r, 400, "a backup of several volumes at one moment needs snapshots");
		return;
	}
	if (!volume_is_for_this_node(r, steps || top ? MD_STAMPS_LEVEL : MD_VOLUMES_LEVEL))
		return;
	const struct volume_backup_spec spec = { r->arg[0], top, req_flag(r, "noSnapshot"), (int)max_s };
	struct backup *b = XNEW(struct backup);
	b->r = req_ref(r);
	req_watch(r, on_backup_client_gone, b);
	if (agent_volume_backup(api_agent(r->api), &spec, steps ? &step_ops : &ops, b, &b->backup, &err))
		on_backup_end(b, err.code, &err);
}

/* ---- restore ---- */

struct restore {
	struct req *r;
	struct volume_restore *restore;
	bool full;
};

static void restore_free(struct restore *x)
{
	req_unref(x->r);
	free(x);
}

static void on_room(void *arg)
{
	struct restore *x = arg;
	x->full = false;
	req_body_more(x->r);
}

static void on_restore_end(void *arg, int code, const struct volume_restore_facts *f, const struct mesh_err *err)
{
	struct restore *x = arg;
	struct jw w = { 0 };
	req_take_body(x->r, NULL, NULL);
	if (req_live(x->r) && code) {
		req_fail(x->r, code, err);
	} else if (req_live(x->r) && !x->r->arg[0]) {
		jw_open(&w, '{');
		jw_kstrs(&w, "Folders", &f->folders);
		jw_close(&w, '}');
		req_reply_json(x->r, 200, &w);
	} else if (req_live(x->r)) {
		jw_open(&w, '{');
		jw_kstr(&w, "Name", x->r->arg[0]);
		jw_kstr(&w, "Node", smap_get(&x->r->headers, "X-Mesh-Node"));
		jw_kint(&w, "Size", (int64_t)f->bytes);
		jw_kstrs(&w, "Folders", &f->folders);
		jw_close(&w, '}');
		volume_reply_when_known(x->r, 200, &w);
	}
	restore_free(x);
}

static size_t body_data(void *arg, const char *p, size_t n)
{
	struct restore *x = arg;
	if (x->full)
		return 0;
	x->full = n && !volume_restore_write(x->restore, p, n);
	return n;
}

static void body_end(void *arg)
{
	(void)volume_restore_write(((struct restore *)arg)->restore, NULL, 0);
}

static void body_gone(void *arg)
{
	struct restore *x = arg;
	volume_restore_cancel(x->restore);
	restore_free(x);
}

static void take_archive(struct req *r, const struct volume_restore_spec *spec)
{
	static const struct volume_restore_ops ops = { on_room, on_restore_end };
	static const struct body_ops body = { body_data, body_end, body_gone };
	struct mesh_err err = { 0 };
	struct restore *x = XNEW(struct restore);
	x->r = req_ref(r);
	if (agent_volume_restore(api_agent(r->api), spec, &ops, x, &x->restore, &err)) {
		on_restore_end(x, err.code, &(struct volume_restore_facts){ 0 }, &err);
	} else if (req_flag(r, "dryRun")) {
		req_reply_empty(r, 204);
		body_gone(x);
	} else {
		req_take_body(r, &body, x);
	}
}

static struct str_map labels_of(struct req *r)
{
	CLEAN_STRS struct str_list given = { 0 };
	struct str_map labels = { 0 };
	req_query_all(r, "label", &given);
	for (size_t i = 0; i < given.n; i++) {
		char *value = given.v[i];
		const char *key = strsep(&value, "=");
		smap_set(&labels, key, value ?: "");
	}
	return labels;
}

void api_volume_restore(struct req *r)
{
	CLEAN_SMAP struct str_map labels = labels_of(r);
	const struct volume_restore_spec spec = { r->arg[0], folder_of(r), req_flag(r, "force"), labels };
	if (!volume_is_for_this_node(r, spec.folder ? MD_STAMPS_LEVEL : MD_VOLUMES_LEVEL))
		return;
	if (spec.folder) /* an earlier release ignores the parameter */
		smap_set(&r->headers, "X-Mesh-Folder", "1");
	take_archive(r, &spec);
}

void api_volume_archive_check(struct req *r)
{
	if (api_agent(r->api))
		take_archive(r, &(struct volume_restore_spec){ 0 });
	else
		req_error(r, 501, "this node has no volumes");
}
