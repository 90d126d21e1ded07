/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The volumes of all nodes, and the user's choice among their copies. */
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/features/volumes/api/handlers.h"
#include "control/features/volumes/copies/copies.h"
#include "control/features/volumes/moves/loss.h"
#include "control/features/volumes/moves/status.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/model/objects/levels.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/backup.h"
#include "control/model/wire/wire.h"

static bool has_volumes(struct req *r)
{
	if (store_level(r->store) >= MD_VOLUMES_LEVEL)
		return true;
	req_error(r, 503, "managers know volumes once all of them are upgraded and running");
	return false;
}

/* ---- the list ---- */

struct listing {
	const struct store *s;
	struct map fresh; /* node id -> struct wire_volumes, of the nodes that have answered */
	struct map users; /* "NODE/VOLUME" -> struct str_list of the services that have a task with it there */
	struct str_map states, messages, mends; /* by the names of the volumes that have a status */
};

static void note_status(void *arg, const struct volume_status *st)
{
	struct listing *l = arg;
	smap_set(&l->states, st->volume->name, status_names[st->state]);
	smap_set(&l->messages, st->volume->name, st->text);
	smap_set(&l->mends, st->volume->name, st->mend ?: "");
}

static void note_user(struct listing *l, const struct md_task *t, const char *volume)
{
	CLEAN_FREE char *key = xasprintf("%s/%s", t->node.s, volume);
	struct str_list *names = MAP_ENSURE(&l->users, key, struct str_list);
	strs_add_once(names, t->service_name);
}

static void listing_open(struct listing *l, const struct map *records)
{
	api_disks_init(&l->fresh, records);
	status_each(l->s, clock_wall_ns(), note_status, l);
	STORE_EACH(l->s, STORE_TASK, struct md_task, t) {
		bool uses = md_task_wanted(t) && !ID_EMPTY(t->node) && !*t->move && md_task_has_volumes(t);
		const struct md_service *svc = uses ? store_get(l->s, STORE_SERVICE, t->service.s) : NULL;
		struct md_volume_uses u = { 0 };
		if (svc)
			md_task_volume_uses(svc, t, &u);
		for (size_t i = 0; i < u.use.n; i++)
			note_user(l, t, u.use.v[i].name);
		md_volume_uses_fini(&u);
	}
}

static void listing_close(struct listing *l)
{
	MAP_FOREACH(&l->users, e) {
		strs_clear(e->value);
		free(e->value);
	}
	api_disks_fini(&l->fresh);
	map_fini(&l->users);
	smap_clear(&l->states);
	smap_clear(&l->messages);
	smap_clear(&l->mends);
}

static const struct wire_volume *fresh_of(const struct listing *l, const char *node, const char *name)
{
	const struct wire_volumes *w = map_get(&l->fresh, node);
	for (size_t i = 0; w && i < w->volumes.n; i++)
		if (streq(w->volumes.v[i].name, name))
			return &w->volumes.v[i];
	return NULL;
}

/* Those with a task on the copy, those that are bound to it, and those that are bound to none and may come to it. */
static void services_of(const struct listing *l, const char *volume, const struct md_volume_copy *c,
                        struct str_list *out)
{
	CLEAN_FREE char *key = xasprintf("%s/%s", c->node.s, volume);
	const struct str_list *running = map_get(&l->users, key);
	for (size_t i = 0; running && i < running->n; i++)
		strs_add(out, running->v[i]);
	for (size_t i = 0; i < c->services.n; i++)
		if (!strs_has(out, c->services.v[i]) && store_by_name(l->s, STORE_SERVICE, c->services.v[i]))
			strs_add(out, c->services.v[i]);
	const struct md_node *n = store_get(l->s, STORE_NODE, c->node.s);
	CLEAN_VEC struct volume_services named = { 0 };
	if (n && !c->old)
		volume_services(l->s, volume, n, &named);
	for (size_t i = 0; i < named.len; i++) {
		const struct md_service_spec *spec = &named.data[i]->spec;
		if (!md_volume_copy_of(store_by_name(l->s, STORE_VOLUME, volume), spec->name) &&
		    sched_node_matches(&spec->task, n))
			strs_add_once(out, spec->name);
	}
}

static const char *state_of(const struct md_volume_copy *c, bool missing, bool used)
{
	if (missing)
		return "missing";
	if (c->old)
		return c->standby ? "standby" : "old";
	return used ? "in use" : "unused";
}

static void write_copy(struct jw *w, const struct listing *l, const char *volume, const struct md_volume_copy *c)
{
	const struct md_node *n = store_get(l->s, STORE_NODE, c->node.s);
	const struct wire_volume *fresh = fresh_of(l, c->node.s, volume);
	const struct str_list *containers = fresh ? &fresh->containers : &c->containers;
	CLEAN_STRS struct str_list services = { 0 };
	services_of(l, volume, c, &services);
	jw_open(w, '{');
	jw_kstr(w, "NodeID", c->node.s);
	jw_kstr(w, "Hostname", n ? n->description.hostname : c->hostname);
	if (streq(store_node_ref(l->s, c->node.s, c->hostname), c->node.s))
		jw_kbool(w, "Namesake", true);
	jw_kstr(w, "NodeState", n ? md_node_state_names.names[n->status.state] : "removed");
	jw_kstr(w, "State", state_of(c, fresh ? fresh->missing : c->missing, services.n || containers->n));
	jw_kint(w, "Generation", (int64_t)c->generation);
	jw_kbool(w, "Diverged", c->diverged);
	jw_kbool(w, "OwnWrites",
	         loss_of_copy(&(struct evidence){ l->s, &l->fresh }, store_by_name(l->s, STORE_VOLUME, volume), c) ==
	                 COPY_REPLACED);
	if (c->standby && c->taken_at) {
		int64_t taken_at = fresh && fresh->taken_at ? fresh->taken_at : c->taken_at;
		jw_ktime(w, "TakenAt", taken_at);
		jw_kint(w, "AgeSeconds", MAX(clock_wall_ns() - taken_at, 0) / NS_PER_SEC);
	}
	if (c->error)
		jw_kstr(w, "Error", c->error);
	jw_kint(w, "Size", fresh && fresh->size >= 0 ? fresh->size : c->size);
	jw_kbool(w, "Empty", fresh ? fresh->empty : c->empty);
	jw_kstr(w, "Driver", c->driver ? c->driver : "local");
	jw_kbool(w, "Shared", c->shared);
	jw_kstrs(w, "Services", &services);
	jw_kstrs(w, "Containers", containers);
	jw_close(w, '}');
}

static void write_status(struct jw *w, const struct listing *l, const struct md_volume *v)
{
	const struct md_volume_copy *source = md_volume_current(v);
	if (!smap_get(&l->states, v->name))
		return;
	jw_kopen(w, "Status", '{');
	jw_kstr(w, "State", smap_get(&l->states, v->name));
	jw_kstr(w, "NodeID", source ? source->node.s : "");
	jw_kstr(w, "Message", smap_get(&l->messages, v->name));
	jw_kstr(w, "Remedy", smap_get(&l->mends, v->name));
	jw_close(w, '}');
}

static void write_warnings(struct jw *w, const struct listing *l)
{
	jw_kopen(w, "Warnings", '[');
	STORE_EACH(l->s, STORE_NODE, struct md_node, n) {
		const struct wire_volumes *fresh = map_get(&l->fresh, n->meta.id);
		bool old = n->description.level < MD_VOLUMES_LEVEL;
		if (fresh ? !fresh->partial : n->volumes_known)
			continue;
		CLEAN_FREE char *text = xasprintf("Volumes of node %s may be missing: %s.", md_node_name(n),
		                                  fresh ? "it has too many to list, or cannot read one"
		                                  : old ? "it is not upgraded yet"
		                                        : "it has not reported them yet");
		jw_str(w, text);
	}
	jw_close(w, ']');
}

/* A node that does not answer is listed with what it reported last. */
static void write_list(struct jw *w, const struct store *s, const struct map *records, const struct map *errors)
{
	const struct md_backup *backup = store_get(s, STORE_BACKUP, MD_BACKUP_ID);
	struct listing l = { .s = s };
	(void)errors;
	listing_open(&l, records);
	jw_open(w, '{');
	jw_kopen(w, "Volumes", '[');
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v) {
		if (!v->copies.n)
			continue;
		jw_open(w, '{');
		jw_kstr(w, "Name", v->name);
		write_status(w, &l, v);
		if (md_backup_time(backup, v->name))
			jw_ktime(w, "BackupAt", md_backup_time(backup, v->name));
		jw_kopen(w, "Copies", '[');
		for (size_t i = 0; i < v->copies.n; i++)
			write_copy(w, &l, v->name, &v->copies.v[i]);
		jw_close(w, ']');
		jw_close(w, '}');
	}
	jw_close(w, ']');
	if (backup)
		jw_kbool(w, "Backups", true);
	write_warnings(w, &l);
	jw_close(w, '}');
	listing_close(&l);
}

static void api_mesh_volume_list(struct req *r)
{
	const struct str_list none = { 0 };
	if (has_volumes(r))
		api_collect(r, WIRE_VOLUMES_CALL, &none, write_list);
}

/* ---- forget and use ---- */

/* The id of the node that ?from= names, which may have been removed; NULL: there is no such parameter. */
static const char *from_of(struct req *r)
{
	const char *ref = req_query(r, "from");
	const struct md_volume *v = store_by_name(r->store, STORE_VOLUME, r->arg[0]);
	const void *node;
	if (!ref || !*ref)
		return NULL;
	if (!store_find(r->store, STORE_NODE, ref, &node, NULL) &&
	    md_volume_copy_on(v, ((const struct md_meta *)node)->id))
		return ((const struct md_meta *)node)->id;
	for (size_t i = 0; v && i < v->copies.n; i++)
		if (streq(v->copies.v[i].hostname, ref))
			return v->copies.v[i].node.s;
	return ref;
}

static int forget(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return volume_forget(tx, r->arg[0], from_of(r), err);
}

static int use(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const char *ref = req_query(r, "node");
	const void *node;
	if (!ref || !*ref)
		return mesh_fail(err, MESH_E_INVALID, "the request names no node");
	int rc = store_find(r->store, STORE_NODE, ref, &node, err);
	return rc ? rc : volume_use(tx, r->arg[0], node, from_of(r), err);
}

static void api_mesh_volume_forget(struct req *r)
{
	if (has_volumes(r))
		req_change(r, forget, req_reply_no_content);
}

static void api_mesh_volume_use(struct req *r)
{
	if (has_volumes(r))
		req_change(r, use, req_reply_no_content);
}

const struct route volumes_routes[] = {
	{ "GET", "/_mesh/node/data", api_mesh_node_data, 0 },
	{ "GET", "/_mesh/node/frozen", api_mesh_node_frozen, R_READ_ONLY },
	{ "POST", "/_mesh/node/thaw", api_mesh_node_thaw, 0 },
	{ "GET", "/_mesh/data", api_mesh_data, R_MANAGER },
	{ "GET", "/_mesh/volumes/{}/backup", api_volume_backup, R_FRESH | R_BACKUP },
	{ "POST", "/_mesh/volumes/{}/backup", api_volume_backup_step, 0 },
	{ "PUT", "/_mesh/volumes/archive", api_volume_archive_check, R_BODY },
	{ "PUT", "/_mesh/volumes/{}/restore", api_volume_restore, R_FRESH | R_BODY | R_BACKUP },
	{ "GET", "/_mesh/volumes", api_mesh_volume_list, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/volumes/{}/forget", api_mesh_volume_forget, R_MANAGER },
	{ "POST", "/_mesh/volumes/{}/use", api_mesh_volume_use, R_MANAGER },
	{ "GET", "/_mesh/moves", api_mesh_move_list, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/moves/{}", api_mesh_move_inspect, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/volumes/{}/move", api_mesh_volume_move, R_MANAGER },
	{ "DELETE", "/_mesh/volumes/{}/move", api_mesh_volume_move_cancel, R_MANAGER },
	{ "POST", "/_mesh/volumes/prune", api_mesh_volume_prune, R_MANAGER },
	{ "GET", "/_mesh/nodes/{}/drain", api_mesh_drain_plan, R_MANAGER | R_READ_ONLY },
	{ 0 },
};
