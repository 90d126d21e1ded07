/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The volumes of all nodes, and the user's choice among their copies. */
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/features/volumes/api/handlers.h"
#include "control/features/volumes/copies/copies.h"
#include "control/features/volumes/moves/loss.h"
#include "control/features/volumes/moves/status.h"
#include "control/manager/admission/stack_owner.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/backup.h"
#include "control/model/wire/wire.h"

/* ---- the list ---- */

struct listing {
	const struct store *s;
	struct map fresh; /* This maps the id of each node that has answered to its struct wire_volumes. */
	struct map users; /* This maps "NODE/VOLUME" to a struct str_list of the services with a task on that copy. */
	struct str_map states, messages, remedies,
		folders; /* The keys are the names of the volumes that have a status. */
};

static void note_status(void *arg, const struct volume_status *st)
{
	struct listing *l = arg;
	smap_set(&l->states, st->volume->name, status_names[st->state]);
	smap_set(&l->messages, st->volume->name, st->text);
	smap_set(&l->remedies, st->volume->name, st->mend ?: "");
	smap_set(&l->folders, st->volume->name, st->stay_behind);
}

static void note_user(struct listing *l, const struct md_task *t, const char *volume)
{
	CLEAN_FREE char *key = xasprintf("%s/%s", t->node.s, volume);
	struct str_list *names = MAP_ENSURE(&l->users, key, struct str_list);
	strs_add_once(names, t->service_name);
}

static void note_task(struct listing *l, const struct md_task *t)
{
	bool placed = !ID_EMPTY(t->node) && !*t->move;
	if (!md_task_wanted(t) || !placed)
		return;
	const struct md_service *svc = store_get(l->s, STORE_SERVICE, t->service.s);
	if (!svc)
		return;

	struct md_volume_uses uses = { 0 };
	md_task_volume_uses(svc, t, &uses);
	volume_add_stored_task_folders(l->s, svc, t, &uses);
	for (size_t i = 0; i < uses.use.n; i++)
		note_user(l, t, uses.use.v[i].name);
	md_volume_uses_fini(&uses);

	LIST_EACH(&t->status.anonymous, const struct str_pair, mounted)
		note_user(l, t, mounted->value);
}

static void listing_open(struct listing *l, const struct map *records)
{
	api_disks_init(&l->fresh, records);
	status_each(l->s, clock_wall_ns(), note_status, l);
	STORE_EACH(l->s, STORE_TASK, struct md_task, t)
		note_task(l, t);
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
	smap_clear(&l->remedies);
	smap_clear(&l->folders);
}

static const struct wire_volume *fresh_of(const struct listing *l, const char *node, const char *name)
{
	return wire_volume_named(map_get(&l->fresh, node), name);
}

/* Lists the services that have a task on the copy, are bound to it, or are bound to no copy and may come to this one. */
static void services_of(const struct listing *l, const char *volume, const struct md_volume_copy *c,
                        struct str_list *out)
{
	CLEAN_FREE char *key = xasprintf("%s/%s", c->node.s, volume);
	const struct str_list *running = map_get(&l->users, key);
	if (running)
		strs_add_all(out, running);

	for (size_t i = 0; i < c->services.n; i++)
		if (!strs_has(out, c->services.v[i]) && store_by_name(l->s, STORE_SERVICE, c->services.v[i]))
			strs_add(out, c->services.v[i]);

	const struct md_node *n = store_get(l->s, STORE_NODE, c->node.s);
	if (!n || c->role != COPY_CURRENT)
		return;

	const struct md_volume *v = store_by_name(l->s, STORE_VOLUME, volume);
	CLEAN_VEC struct volume_services named = { 0 };
	volume_services(l->s, volume, n, &named);
	for (size_t i = 0; i < named.len; i++) {
		const struct md_service_spec *spec = &named.data[i]->spec;
		if (!md_volume_copy_of(v, spec->name) && sched_node_matches(&spec->task, n))
			strs_add_once(out, spec->name);
	}
}

static const char *state_of(const struct md_volume_copy *c, const struct str_list *services)
{
	if (c->missing)
		return "missing";
	if (c->role != COPY_CURRENT)
		return c->role == COPY_STANDBY ? "standby" : "old";
	if (services->n || c->containers.n)
		return "in use";
	return "unused";
}

/* Returns the stored copy with what its node has just reported. The result borrows from both. */
static struct md_volume_copy refreshed(const struct listing *l, const char *volume, const struct md_volume_copy *stored)
{
	const struct wire_volume *fresh = fresh_of(l, stored->node.s, volume);
	struct md_volume_copy c = *stored;
	if (!fresh)
		return c;

	c.containers = fresh->containers;
	c.missing = fresh->missing;
	c.empty = fresh->empty;
	if (fresh->missing)
		return c;

	c.file = fresh->file;
	/* A node looks for writes in an anonymous volume only after it has stored the volume's generation. */
	bool is_unexamined = fresh->anonymous && !fresh->stamp.generation;
	c.written = fresh->written || (is_unexamined && !fresh->empty);
	c.shared = fresh->shared && !(fresh->file && fresh->written);
	if (fresh->size >= 0)
		c.size = fresh->size;
	if (stored->taken_at && fresh->taken_at)
		c.taken_at = fresh->taken_at;
	return c;
}

static bool has_own_writes(const struct listing *l, const char *volume, const struct md_volume_copy *c)
{
	const struct evidence evidence = { .s = l->s, .disks = &l->fresh };
	const struct md_volume *v = store_by_name(l->s, STORE_VOLUME, volume);
	return loss_of_copy(&evidence, v, c) == COPY_REPLACED;
}

static void write_node(struct jw *w, const struct store *s, const struct md_volume_copy *c)
{
	const struct md_node *n = store_get(s, STORE_NODE, c->node.s);

	jw_kstr(w, "NodeID", c->node.s);
	jw_kstr(w, "Hostname", n ? n->description.hostname : c->hostname);
	if (streq(store_node_ref(s, c->node.s, c->hostname), c->node.s))
		jw_kbool(w, "Namesake", true);
	jw_kstr(w, "NodeState", n ? md_node_state_names.names[n->status.state] : "removed");
}

static void write_copy(struct jw *w, const struct listing *l, const char *volume, const struct md_volume_copy *stored)
{
	const struct md_volume_copy c = refreshed(l, volume, stored);
	CLEAN_STRS struct str_list services = { 0 };
	services_of(l, volume, stored, &services);

	jw_open(w, '{');
	write_node(w, l->s, stored);
	jw_kstr(w, "State", state_of(&c, &services));
	jw_kint(w, "Generation", (int64_t)c.generation);
	jw_kbool(w, "Diverged", c.role == COPY_DIVERGED);
	jw_kbool(w, "OwnWrites", has_own_writes(l, volume, stored));

	if (c.role == COPY_STANDBY && c.taken_at) {
		jw_ktime(w, "TakenAt", c.taken_at);
		jw_kint(w, "AgeSeconds", MAX(clock_wall_ns() - c.taken_at, 0) / NS_PER_SEC);
	}
	if (c.error)
		jw_kstr(w, "Error", c.error);

	jw_kint(w, "Size", c.size);
	jw_kbool(w, "Empty", c.empty);
	jw_kstr(w, "Driver", c.driver ?: "local");
	jw_kbool(w, "Shared", c.shared);
	if (c.file)
		jw_kbool(w, "File", true);
	if (c.written)
		jw_kbool(w, "Written", true);
	const struct wire_volume *fresh = fresh_of(l, c.node.s, volume);
	if (fresh && fresh->modified_at)
		jw_ktime(w, "ModifiedAt", fresh->modified_at);
	jw_kstrs(w, "Services", &services);
	jw_kstrs(w, "Bound", &c.services);

	CLEAN_STRS struct str_list members = { 0 };
	md_volume_member_names(&c, &members);
	if (members.n)
		jw_kstrs(w, "Members", &members);
	jw_kbool(w, "Listed", c.reported || fresh);
	jw_kstrs(w, "Containers", &c.containers);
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
	jw_kstr(w, "Remedy", smap_get(&l->remedies, v->name));
	if (!streq(smap_get(&l->folders, v->name), ""))
		jw_kstr(w, "StayBehind", smap_get(&l->folders, v->name));
	jw_close(w, '}');
}

/* Returns why the list may lack volumes of the node, or NULL if it has them all. */
static const char *why_incomplete(const struct listing *l, const struct md_node *n)
{
	const struct wire_volumes *fresh = map_get(&l->fresh, n->meta.id);
	if (fresh)
		return fresh->partial ? "it has too many to list, or cannot read one" : NULL;

	return n->volumes_known ? NULL : "it has not reported them yet";
}

static void write_warnings(struct jw *w, const struct listing *l)
{
	jw_kopen(w, "Warnings", '[');
	STORE_EACH(l->s, STORE_NODE, struct md_node, n) {
		const char *why = why_incomplete(l, n);
		if (!why)
			continue;

		CLEAN_FREE char *text = xasprintf("Volumes of node %s may be missing: %s.", md_node_name(n), why);
		jw_str(w, text);
	}
	jw_close(w, ']');
}

static void write_stacks(struct jw *w, const struct md_volume *v)
{
	CLEAN_STRS struct str_list stacks = { 0 };
	LIST_EACH(&v->users, const struct md_volume_user, u)
		if (u->stack)
			strs_add_once(&stacks, u->stack);
	if (stacks.n)
		jw_kstrs(w, "Stacks", &stacks);
}

static void write_written_by(struct jw *w, const struct md_volume *v)
{
	if (!v->users.n || v->users.v->source)
		return;

	const struct md_volume_user *u = v->users.v;
	CLEAN_FREE char *text = xasprintf("%s.%llu:%s", u->service, (unsigned long long)u->slot, u->target);
	jw_kstr(w, "WrittenBy", text);
}

/* Is it a path that is only watched, also by what the nodes have just said? */
static bool is_unwritten(const struct listing *l, const struct md_volume *v)
{
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (refreshed(l, v->name, c).written)
			return false;
	return v->unwritten;
}

/* A path that is only watched is listed if a user may have to act: when it is missing, or no service has it any more. */
static bool is_listed(const struct listing *l, const struct md_volume *v)
{
	static const struct md_node any;
	if (!v->copies.n || !is_unwritten(l, v))
		return v->copies.n;

	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (c->missing)
			return true;

	CLEAN_VEC struct volume_services services = { 0 };
	volume_services(l->s, v->name, &any, &services);
	return !services.len;
}

static void write_volume(struct jw *w, const struct listing *l, const struct md_volume *v, int64_t backup_at)
{
	jw_open(w, '{');
	jw_kstr(w, "Name", v->name);
	if (v->path)
		jw_kstr(w, "Path", v->path);
	if (v->unsaved || is_unwritten(l, v))
		jw_kbool(w, "Unsaved", true);
	write_stacks(w, v);
	write_written_by(w, v);
	write_status(w, l, v);
	if (backup_at)
		jw_ktime(w, "BackupAt", backup_at);

	jw_kopen(w, "Copies", '[');
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		write_copy(w, l, v->name, c);
	jw_close(w, ']');
	jw_close(w, '}');
}

/* Writes the bind mounts of services that have files on the nodes that have answered. */
static void write_binds(struct jw *w, const struct listing *l)
{
	jw_kopen(w, "Binds", '[');
	MAP_FOREACH(&l->fresh, e) {
		const struct wire_volumes *disk = e->value;
		LIST_EACH(&disk->data, const struct wire_data, d) {
			if (d->kind != WIRE_BIND || !d->service)
				continue;

			jw_open(w, '{');
			jw_kstr(w, "NodeID", e->key);
			jw_kstr(w, "Service", d->service);
			jw_kstr(w, "Source", d->name);
			jw_close(w, '}');
		}
	}
	jw_close(w, ']');
}

/* A node that does not answer is listed with what it reported last. */
static void write_list(struct jw *w, const struct store *s, const struct map *records, const struct map *)
{
	const struct md_backup *backup = store_get(s, STORE_BACKUP, MD_BACKUP_ID);
	struct listing l = { .s = s };
	listing_open(&l, records);

	jw_open(w, '{');
	jw_kopen(w, "Volumes", '[');
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v)
		if (is_listed(&l, v))
			write_volume(w, &l, v, md_backup_time(backup, v->name));
	jw_close(w, ']');
	if (backup)
		jw_kbool(w, "Backups", true);
	write_binds(w, &l);
	write_warnings(w, &l);
	jw_close(w, '}');

	listing_close(&l);
}

/* Before a deploy removes a service, meshctl looks for the data that this would leave behind. */
static void answer_stack_key(struct req *r, const struct store *s, const struct map *records)
{
	struct listing l = { .s = s };
	listing_open(&l, records);

	struct jw w = jw_begin('{');
	jw_kopen(&w, "Volumes", '[');
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v)
		if (is_listed(&l, v) && stack_uses_volume(s, r->stack, v->name))
			write_volume(&w, &l, v, 0);
	jw_close(&w, ']');

	listing_close(&l);
	req_reply_close(r, 200, &w);
}

static void api_mesh_volume_list(struct req *r)
{
	constexpr uint64_t nodes_ms = 5000;
	CLEAN_STRS struct str_list args = { 0 };
	if (req_flag(r, "quick"))
		strs_add(&args, WIRE_VOLUMES_QUICK);

	if (r->stack)
		api_collect_then(r, nodes_ms, WIRE_VOLUMES_CALL, &args, answer_stack_key);
	else
		api_collect(r, WIRE_VOLUMES_CALL, &args, write_list);
}

/* ---- forget and use ---- */

const char *volumes_source_node(struct req *r)
{
	const char *ref = req_query(r, "from");
	if (!ref || !*ref)
		return NULL;
	const struct md_volume *v = store_by_name(r->store, STORE_VOLUME, r->arg[0]);
	if (!v)
		return ref;

	const void *found;
	if (store_find(r->store, STORE_NODE, ref, &found, NULL) == 0) {
		const struct md_node *n = found;
		if (md_volume_copy_on(v, n->meta.id))
			return n->meta.id;
	}

	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (streq(c->hostname, ref))
			return c->node.s;
	return ref;
}

static int forget(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return volume_forget(tx, r->arg[0], volumes_source_node(r), err);
}

static int use(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const char *ref = req_query(r, "node");
	const void *node;
	if (!ref || !*ref)
		return mesh_fail(err, MESH_E_INVALID, "the request names no node");

	int rc = store_find(r->store, STORE_NODE, ref, &node, err);
	if (rc)
		return rc;
	return volume_use(tx, r->arg[0], node, volumes_source_node(r), err);
}

static void api_mesh_volume_forget(struct req *r)
{
	req_change(r, forget, req_reply_no_content);
}

static void api_mesh_volume_use(struct req *r)
{
	req_change(r, use, req_reply_no_content);
}

const struct route volumes_routes[] = {
	{ "GET", "/_mesh/node/data", api_mesh_node_data, 0 },
	{ "GET", "/_mesh/node/frozen", api_mesh_node_frozen, R_READ_ONLY },
	{ "POST", "/_mesh/node/thaw", api_mesh_node_thaw, 0 },
	{ "POST", "/_mesh/folders", api_mesh_folders, R_MANAGER },
	{ "POST", "/_mesh/folders/answer", api_mesh_folders_answer, R_MANAGER },
	{ "GET", "/_mesh/data", api_mesh_data, R_MANAGER },
	{ "GET", "/_mesh/volumes/{}/backup", api_volume_backup, R_FRESH | R_BACKUP },
	{ "POST", "/_mesh/volumes/{}/backup", api_volume_backup_step, 0 },
	{ "PUT", "/_mesh/volumes/archive", api_volume_archive_check, R_BODY },
	{ "PUT", "/_mesh/volumes/{}/restore", api_volume_restore, R_FRESH | R_BODY | R_BACKUP },
	{ "GET", "/_mesh/volumes/{}/successor", api_volume_successor, R_FRESH },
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
