/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Backup and restore of a volume as a tar archive. A manager passes the request on to the node that has the volume. */
#include <stdio.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "control/api/engine/volume_node.h"
#include "control/features/volumes/api/handlers.h"
#include "control/features/volumes/node/copy.h"

#define DEFAULT_FREEZE_S 60
#define FREEZE_LIMIT_S 86400
#define STEPS 3 /* A backup in steps reports when it is ready, when the tasks are frozen, and when they are thawed. */

/* ---- backup ---- */

struct backup {
	struct req *r;
	struct volume_backup *backup; /* This is NULL once the backup has ended. */
	struct stream *stream;        /* This is NULL before the answer begins. */

	/* Only a backup in steps uses the other fields. */
	char id[24];
	unsigned steps_done;
	struct req *step_request; /* This request waits for the next step. */
	struct mesh_err err;      /* This says why the backup has ended before its last step. */
};

/* This maps an id to its struct backup, from the first step to the last. */
static struct map stepping;

static void stop_stepping(struct backup *b)
{
	map_del(&stepping, b->id);
	if (!stepping.count)
		map_fini(&stepping);
}

static void refuse_step(struct backup *b)
{
	stop_stepping(b);
	if (!b->step_request)
		return;

	CLEAN_REQ struct req *r = TAKE(b->step_request);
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

static int64_t frozen_ms(const struct volume_backup_facts *f)
{
	return (f->frozen_ns + NS_PER_MS - 1) / NS_PER_MS;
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
	set_number(b->r, "X-Mesh-Frozen-Ms", frozen_ms(f));
	b->stream = req_stream(b->r, 200, "application/x-tar", &ops, b);
	return b->stream != NULL;
}

static bool on_data(void *arg, const uint8_t *p, size_t n)
{
	struct backup *b = arg;
	return stream_write(b->stream, p, n);
}

static void on_backup_end(void *arg, int code, const struct mesh_err *err)
{
	struct backup *b = arg;
	b->backup = NULL;

	if (code && map_has(&stepping, b->id)) {
		b->err = *err;
		if (!b->step_request) /* The request for the next step will get the error. */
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

/* The client is watched before the stream begins, because tasks may be frozen long before that. */
static void on_backup_client_gone(void *arg)
{
	struct backup *b = arg;
	volume_backup_cancel(b->backup);
	on_backup_end(b, MESH_E_CLOSED, NULL);
}

static void begin_steps(struct backup *b, const struct volume_backup_facts *f)
{
	static int64_t last_id;
	last_id = last_id ? last_id + 1 : clock_wall_ns();
	snprintf(b->id, sizeof(b->id), "%lld", (long long)last_id);

	smap_set(&b->r->headers, "X-Mesh-Backup", b->id);
	if (on_begin(b, f))
		map_put(&stepping, b->id, b);
	else
		on_backup_client_gone(b);
}

static void on_step(void *arg, const struct volume_backup_facts *f)
{
	struct backup *b = arg;
	b->steps_done++;
	if (b->steps_done == 1) {
		begin_steps(b, f);
		return;
	}
	if (b->steps_done == STEPS)
		stop_stepping(b);

	CLEAN_REQ struct req *r = TAKE(b->step_request);
	if (!req_live(r))
		return;

	struct jw w = jw_begin('{');
	jw_kint(&w, "FrozenTasks", f->frozen);
	jw_kint(&w, "FrozenMs", frozen_ms(f));
	if (*f->digest)
		jw_kstr(&w, "Digest", f->digest);
	jw_close(&w, '}');
	req_reply_json(r, 200, &w);
}

void api_volume_backup_step(struct req *r)
{
	if (!volume_is_for_this_node(r))
		return;

	const char *id = req_query(r, "id");
	struct backup *b = id ? map_get(&stepping, id) : NULL;
	if (!b || b->step_request || !streq(b->r->arg[0], r->arg[0])) {
		req_error(r, 404, "no backup of volume %.200s with this id waits for its next step", r->arg[0]);
		return;
	}

	b->step_request = req_ref(r);
	if (b->backup)
		volume_backup_proceed(b->backup);
	else
		on_backup_end(b, b->err.code, &b->err);
}

/* Returns NULL if the request names no folder. */
static const char *folder_of(struct req *r)
{
	const char *folder = req_query(r, "folder");
	return folder && *folder ? folder : NULL;
}

static bool is_folder_name(const char *name)
{
	return *name != '.' && !strchr(name, '/') && strlen(name) <= NAME_MAX;
}

/* Returns false after it has answered with an error. */
static bool read_backup_spec(struct req *r, struct volume_backup_spec *spec)
{
	struct mesh_err err = { 0 };
	int64_t freeze_s;
	int rc = req_number(r, "maxFreeze", DEFAULT_FREEZE_S, &freeze_s, &err);
	if (rc || freeze_s < 1 || freeze_s > FREEZE_LIMIT_S) {
		req_error(r, 400, "maxFreeze must be a number of seconds from 1 to %d", FREEZE_LIMIT_S);
		return false;
	}

	int64_t settled_s;
	if (req_number(r, "settled", 0, &settled_s, &err) || settled_s < 0 || settled_s > INT32_MAX) {
		req_error(r, 400, "settled must be a number of seconds from 0 to %d", INT32_MAX);
		return false;
	}
	if (r->head) { /* A HEAD request would freeze tasks for nothing. */
		req_error(r, 405, "a backup has no HEAD");
		return false;
	}

	*spec = (struct volume_backup_spec){
		.name = r->arg[0],
		.top = folder_of(r),
		.direct = req_flag(r, "noSnapshot"),
		.freeze_max_s = (int)freeze_s,
		.settled_s = (int)settled_s,
	};
	if (spec->top && !is_folder_name(spec->top)) {
		req_error(r, 400, "folder must be one name that does not begin with a dot");
		return false;
	}
	if (spec->direct && req_flag(r, "steps")) {
		req_error(r, 400, "a backup of several volumes at one moment needs snapshots");
		return false;
	}
	return true;
}

void api_volume_backup(struct req *r)
{
	static const struct volume_backup_ops ops = { on_begin, on_data, on_backup_end, NULL };
	static const struct volume_backup_ops step_ops = { on_begin, on_data, on_backup_end, on_step };
	struct volume_backup_spec spec;
	if (!read_backup_spec(r, &spec) || !volume_is_for_this_node(r))
		return;

	bool in_steps = req_flag(r, "steps");
	struct backup *b = XNEW(struct backup);
	b->r = req_ref(r);
	req_watch(r, on_backup_client_gone, b);

	struct mesh_err err = { 0 };
	int rc = agent_volume_backup(api_agent(r->api), &spec, in_steps ? &step_ops : &ops, b, &b->backup, &err);
	if (rc)
		on_backup_end(b, err.code, &err);
}

/* ---- restore ---- */

struct restore {
	struct req *r;
	struct volume_restore *restore;
	bool full; /* The restore takes no more of the body until on_room is called. */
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

static void reply_checked(struct req *r, const struct volume_restore_facts *f)
{
	struct jw w = jw_begin('{');
	jw_kstrs(&w, "Folders", &f->folders);
	jw_close(&w, '}');
	req_reply_json(r, 200, &w);
}

static void reply_restored(struct req *r, const struct volume_restore_facts *f)
{
	struct jw w = jw_begin('{');
	jw_kstr(&w, "Name", r->arg[0]);
	jw_kstr(&w, "Node", smap_get(&r->headers, "X-Mesh-Node"));
	jw_kint(&w, "Size", (int64_t)f->bytes);
	jw_kstrs(&w, "Folders", &f->folders);
	jw_close(&w, '}');
	volume_reply_when_known(r, 200, &w);
}

static void on_restore_end(void *arg, int code, const struct volume_restore_facts *f, const struct mesh_err *err)
{
	struct restore *x = arg;
	req_take_body(x->r, NULL, NULL);

	if (req_live(x->r)) {
		bool names_volume = x->r->arg[0] != NULL;
		if (code)
			req_fail(x->r, code, err);
		else if (names_volume)
			reply_restored(x->r, f);
		else
			reply_checked(x->r, f);
	}
	restore_free(x);
}

static size_t body_data(void *arg, const char *p, size_t n)
{
	struct restore *x = arg;
	if (x->full || !n)
		return 0;

	x->full = !volume_restore_write(x->restore, p, n);
	return n;
}

static void body_end(void *arg)
{
	struct restore *x = arg;

	/* An empty write ends the archive, so no more room is needed. */
	(void)volume_restore_write(x->restore, NULL, 0);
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
	const struct volume_restore_spec spec = {
		.name = r->arg[0],
		.path = req_query(r, "path"),
		.file = req_flag(r, "file"),
		.written = req_flag(r, "written"),
		.folder = folder_of(r),
		.replace = req_flag(r, "force"),
		.labels = labels,
	};
	if (!volume_is_for_this_node(r))
		return;

	/* The meshctl of 0.5.0 fails without this header. */
	if (spec.folder)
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
