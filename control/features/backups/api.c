/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The routes of backups. */
#include "control/api/common/handler.h"
#include "control/api/common/notice.h"
#include "control/api/images/images.h"
#include "control/api/mesh/handlers.h"
#include "control/features/backups/names.h"
#include "control/features/backups/restores.h"
#include "control/features/backups/runs.h"
#include "control/features/backups/targets.h"
#include "control/manager/store/needed_images.h"
#include "control/manager/store/restoring.h"
#include "control/rpc/ask.h"

#define NOT_CONFIGURED "the cluster makes no backups: see 'meshctl backup configure --help'"
#define COPIES_MAX 10000
#define DISKS_MS 10000
#define HOLDINGS_MS 10000

/* ---- settings and runs ---- */

static void api_backup_inspect(struct req *r)
{
	const struct md_backup *b = backup_get(r->store);
	if (!b) {
		req_error(r, 404, NOT_CONFIGURED);
		return;
	}

	struct md_backup shown = *b;
	CLEAN_FREE char *repository = backup_repository_shown(b);
	shown.spec.repository = repository;

	struct md_notify notify;
	CLEAN_FREE char *origin = NULL;
	if (b->notify) {
		origin = notice_origin(b->notify->url);
		notify = *b->notify;
		notify.url = origin;
		shown.notify = &notify;
	}

	struct jw w = { 0 };
	md_json_write(&w, &md_backup_schema, &shown);
	req_reply_json(r, 200, &w);
}

static int configure(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return backup_configure(tx, r->data, err);
}

static void api_backup_configure(struct req *r)
{
	if (req_decode_data(r, &md_backup_schema))
		req_change(r, configure, req_reply_ok);
}

static int remove_settings(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	if (!backup_get(r->store))
		return mesh_fail(err, MESH_E_NOT_FOUND, NOT_CONFIGURED);
	if (restoring_is_drill(r->store))
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"this cluster is a drill, which would end with these settings. It makes no backups anyway");

	store_tx_delete(tx, STORE_BACKUP, MD_BACKUP_ID);
	return 0;
}

static void api_backup_remove(struct req *r)
{
	req_change(r, remove_settings, req_reply_ok);
}

static int check_restore(const struct store *s, struct mesh_err *err)
{
	if (!restore_blocks_backups(s))
		return 0;

	CLEAN_FREE char *text = restore_describe(s);
	return mesh_fail(err, MESH_E_CONFLICT,
	                 "%.300s. Run the restore again. To do without what it has not brought back: " RESTORE_ABANDON,
	                 text);
}

static int request_run(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	if (!backup_get(r->store))
		return mesh_fail(err, MESH_E_NOT_FOUND, NOT_CONFIGURED);
	if (restoring_is_drill(r->store))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "this cluster is a drill, and its data would become the latest backup. Only if it "
		                 "replaces the original: meshctl backup run --force");
	if (check_restore(r->store, err))
		return err->code;

	struct md_backup *b = store_tx_edit(tx, STORE_BACKUP, MD_BACKUP_ID);
	b->status.asked = true;
	return 0;
}

static void api_backup_run(struct req *r)
{
	req_change(r, request_run, req_reply_ok);
}

static int cancel_run(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const struct md_backup *b = backup_get(r->store);
	if (!b)
		return mesh_fail(err, MESH_E_NOT_FOUND, NOT_CONFIGURED);
	if (!b->status.started_at && !b->status.asked)
		return mesh_fail(err, MESH_E_CONFLICT, "no run is under way");

	backup_cancel_run(tx);
	return 0;
}

static void api_backup_cancel(struct req *r)
{
	req_change(r, cancel_run, req_reply_ok);
}

static int resume(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	if (!backup_get(r->store))
		return mesh_fail(err, MESH_E_NOT_FOUND, NOT_CONFIGURED);
	if (check_restore(r->store, err))
		return err->code;

	backup_end_pause(tx);
	return 0;
}

static void api_backup_resume(struct req *r)
{
	req_change(r, resume, req_reply_ok);
}

/* ---- images ---- */

/* The next push of a followed stack needs the images that it is built from. */
static void saved_images(const struct store *s, struct map *out)
{
	needed_images(s, out);
	STORE_EACH(s, STORE_FOLLOW, struct md_follow, f)
		for (size_t i = 0; f->repository && i < f->status.bases.n; i++)
			map_put(out, f->status.bases.v[i], f->stack);
}

struct holder {
	const char *node;
	struct wire_holdings holdings;
};
struct holders VEC(struct holder);

/* This sums up the nodes' answers about one image. */
struct held {
	const char *id; /* The id is NULL if no node that has answered has the image. */
	bool in_registry;
};

static struct held find_held(const struct holders *all, const char *image)
{
	struct held out = { 0 };
	VEC_EACH(all, const struct holder, node)
		LIST_EACH(&node->holdings.images, const struct wire_holding, h)
			if (streq(h->image, image) && !streq(h->id, "")) {
				out.id = h->id;
				if (h->in_registry)
					out.in_registry = true;
			}
	return out;
}

/* Returns true if the name stands for this id on all nodes that have it, and they have run all services with the name. */
static bool has_run(const struct store *s, const struct holders *all, const char *image, const char *id)
{
	CLEAN_STRS struct str_list nodes = { 0 };
	VEC_EACH(all, const struct holder, node)
		LIST_EACH(&node->holdings.images, const struct wire_holding, h) {
			if (!streq(h->image, image) || streq(h->id, "") || h->nameless)
				continue;
			if (!streq(h->id, id))
				return false;
			strs_add(&nodes, node->node);
		}

	return name_is_decided_by(s, image, &nodes);
}

/*
 * An archive from a worker could give any name to any image. So this manager first fetches the image as nodes do, which
 * verifies it.
 */
static void write_image(struct jw *w, struct images *im, const struct store *s, const struct holders *all,
                        const char *image)
{
	struct held held = find_held(all, image);
	if (held.in_registry)
		return;

	const struct image *here = images_find_spare(im, image);
	const char *error = NULL;
	if (held.id && !here) {
		bool fetching = images_fetching(im, image, &error);
		bool has_digest = strchr(image, '@');
		if (!fetching && !error)
			images_fetch_spare(im, image, has_digest ? NULL : held.id);
	}

	jw_open(w, '{');
	jw_kstr(w, "Image", image);
	jw_kstr(w, "ID", here ? here->id : NULL);
	jw_kbool(w, "Held", held.id);
	jw_kbool(w, "Named", images_find(im, image));
	jw_kbool(w, "Ran", here && has_run(s, all, image, here->id));
	jw_kstr(w, "Error", error);
	jw_close(w, '}');
}

static void answer_images(struct req *r, const struct store *s, const struct map *records)
{
	CLEAN_VEC struct holders all = { 0 };
	CLEAN_MAP struct map needed = { 0 };
	if (!need_images(r))
		return;

	MAP_FOREACH(records, e) {
		struct wire_holdings one = { 0 };
		if (md_json_decode(&wire_holdings_schema, &one, e->value, strlen(e->value), NULL, NULL))
			sch_clear(&wire_holdings_schema, &one);
		vec_push(&all, ((struct holder){ e->key, one }));
	}

	struct jw w = jw_begin('[');
	saved_images(s, &needed);
	MAP_FOREACH(&needed, e)
		write_image(&w, api_images(r->api), s, &all, e->key);
	req_reply_close(r, 200, &w);

	VEC_EACH(&all, struct holder, one)
		sch_clear(&wire_holdings_schema, &one->holdings);
}

static void api_backup_images(struct req *r)
{
	CLEAN_MAP struct map needed = { 0 };
	CLEAN_STRS struct str_list images = { 0 };
	saved_images(r->store, &needed);
	MAP_FOREACH(&needed, e)
		strs_add(&images, e->key);

	api_collect_binary(r, &(struct rpc_question){ "holdings", images, HOLDINGS_MS }, &wire_holdings_schema,
	                   answer_images);
}

/* ---- a restore ---- */

static void answer_targets(struct req *r, const struct store *s, const struct map *records)
{
	struct map disks = { 0 };
	struct jw w = { 0 };

	api_disks_init(&disks, records);
	targets_choose(s, &disks, r->data);
	api_disks_fini(&disks);

	md_json_write(&w, &targets_schema, r->data);
	req_reply_json(r, 200, &w);
}

static bool are_valid(const struct targets *all)
{
	LIST_EACH(&all->copies, const struct target, t)
		if (!t->volume || !t->from)
			return false;
	return all->copies.n <= COPIES_MAX;
}

static void api_backup_targets(struct req *r)
{
	struct targets *all = req_decode_data(r, &targets_schema);
	if (!all)
		return;
	if (!are_valid(all)) {
		req_error(r, 400, "expected at most %d copies, each with Volume and From", COPIES_MAX);
		return;
	}

	CLEAN_STRS struct str_list paths = { 0 };
	LIST_EACH(&all->copies, const struct target, t)
		if (t->path && *t->path == '/')
			strs_add_once(&paths, t->path);
	api_collect_then(r, DISKS_MS, WIRE_VOLUMES_CALL, &paths, answer_targets);
}

static void api_restore_inspect(struct req *r)
{
	const struct md_restore *restore = restoring_get(r->store);
	if (!restore) {
		req_error(r, 404, "the cluster has no record of a restore");
		return;
	}

	struct jw w = jw_begin('{');
	md_json_members(&w, &md_restore_schema, restore, 0, md_restore_schema.n);
	jw_kbool(&w, "Unfinished", restore_is_unfinished(r->store));
	jw_kbool(&w, "Paused", restoring_paused_at(r->store));
	if (restore_is_unfinished(r->store)) {
		CLEAN_FREE char *text = restore_describe(r->store);
		jw_kstr(&w, "Message", text);
	}
	req_reply_close(r, 200, &w);
}

static int note_restore(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return restore_note(tx, r->data, err);
}

static void api_restore_note(struct req *r)
{
	if (req_decode_data(r, &restore_report_schema))
		req_change(r, note_restore, req_reply_ok);
}

static int abandon_restore(struct req *, struct store_tx *tx, struct mesh_err *err)
{
	return restore_abandon(tx, err);
}

static void api_restore_abandon(struct req *r)
{
	req_change(r, abandon_restore, req_reply_ok);
}

const struct route backups_routes[] = {
	{ "GET", "/_mesh/backup", api_backup_inspect, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/backup", api_backup_configure, R_MANAGER },
	{ "DELETE", "/_mesh/backup", api_backup_remove, R_MANAGER },
	{ "POST", "/_mesh/backup/run", api_backup_run, R_MANAGER },
	{ "POST", "/_mesh/backup/cancel", api_backup_cancel, R_MANAGER },
	{ "POST", "/_mesh/backup/resume", api_backup_resume, R_MANAGER },
	{ "POST", "/_mesh/backup/images", api_backup_images, R_MANAGER },
	{ "POST", "/_mesh/backup/targets", api_backup_targets, R_MANAGER },
	{ "GET", "/_mesh/backup/restore", api_restore_inspect, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/backup/restore", api_restore_note, R_MANAGER },
	{ "POST", "/_mesh/backup/restore/abandon", api_restore_abandon, R_MANAGER },
	{ 0 },
};
