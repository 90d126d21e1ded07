/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/moves/group.h"

#include <stdckdint.h>

#include <sys/param.h>

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "base/text/path.h"
#include "control/features/volumes/copies/generations.h"
#include "control/features/volumes/copies/replicas.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/model/volumes/plugins.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/labels/slots.h"

#define BYTES_MAX (INT64_MAX >> 16) /* Sizes are limited, because callers add them up. */

static bool is_global(const struct md_service *s)
{
	return s->spec.mode.global || s->spec.mode.global_job;
}

const struct md_move *move_of(const struct store *s, const char *volume)
{
	STORE_EACH(s, STORE_MOVE, struct md_move, m)
		if (md_move_open(m) && strs_has(&m->volumes, volume))
			return m;
	return NULL;
}

static int64_t bytes_of(const struct md_volume_copy *c)
{
	if (!c)
		return 0;

	/* The size of the files stands in until the node has measured their blocks. */
	int64_t bytes = c->used ? c->used : MAX(c->size, 0);
	return MIN(bytes, BYTES_MAX);
}

int64_t move_bytes(const struct store_tx *tx, const struct str_list *volumes, const char *node)
{
	int64_t sum = 0;
	for (size_t i = 0; i < volumes->n; i++) {
		const struct md_volume_copy *c = md_volume_copy_on(volume_get(tx, volumes->v[i]), node);
		if (ckd_add(&sum, sum, bytes_of(c)))
			return INT64_MAX;
	}
	return sum;
}

/* ---- the tasks of a move ---- */

static bool binds_any(const struct md_volume_uses *uses, const struct str_list *volumes)
{
	LIST_EACH(&uses->use, const struct md_volume_use, use)
		if ((use->affinity == MD_AFFINITY_REQUIRED || use->of_member) && strs_has(volumes, use->name))
			return true;
	return false;
}

/* The first slot counts also while the service sleeps or is scaled to 0. */
static bool has_slot(const struct md_service *s, uint64_t slot)
{
	return slot == 1 || md_service_has_slot(s, slot);
}

bool move_binds(const struct store *s, const struct str_list *volumes, const struct md_task *t)
{
	const struct md_service *own = store_get(s, STORE_SERVICE, t->service.s);
	if (!own || is_global(own))
		return false;

	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_task_volume_uses(own, t, &uses);
	md_task_add_bind_uses(own, t, &uses);
	replicas_settle_stored(s, own, &uses);
	if (binds_any(&uses, volumes))
		return true;
	if (!md_pod_name(&t->service_labels))
		return false;

	STORE_EACH(s, STORE_SERVICE, struct md_service, mate) {
		if (mate == own || !md_pod_same(&mate->spec.labels, &t->service_labels))
			continue;

		CLEAN_VOLUME_USES struct md_volume_uses mate_uses = { 0 };
		md_volume_uses(mate, t->slot, &mate_uses);
		md_add_bind_uses(mate, t->slot, &mate_uses);
		replicas_settle_stored(s, mate, &mate_uses);
		if (binds_any(&mate_uses, volumes) && has_slot(mate, t->slot))
			return true;
	}
	return false;
}

bool move_takes(const struct store *s, const struct md_move *m, const struct md_task *t)
{
	if (ID_EMPTY(t->service))
		return false;

	for (size_t i = 0; i < m->volumes.n; i++)
		if (md_task_mounts(t, m->volumes.v[i], MD_MOUNTS_ALL))
			return true;
	return md_pod_name(&t->service_labels) && move_binds(s, &m->volumes, t);
}

/* ---- the group ---- */

/* Adds the volumes that tie a task to the group's node. */
static void add_volumes(struct move_group *g, const struct store_tx *tx, const struct md_service *s, uint64_t slot,
                        const struct md_volume_uses *uses)
{
	LIST_EACH(&uses->use, const struct md_volume_use, use) {
		const struct md_volume_copy *c = md_volume_copy_on(volume_get(tx, use->name), g->from.s);
		if (!c || c->shared)
			continue;

		bool bound = use->affinity == MD_AFFINITY_REQUIRED && strs_has(&c->services, s->spec.name);
		if (!bound && !(use->of_member && md_volume_member(c, s->spec.name, slot)))
			continue;

		/* A node that does not list its folders cannot send them either. */
		if (!use->path || (g->takes_folders && c->reported))
			strs_add_once(&g->volumes, use->name);
	}
}

/* Adds a slot with its volumes, and the same slot of the other members of its pod. */
static void add_slot(struct move_group *g, const struct store_tx *tx, const struct md_service *s, uint64_t slot)
{
	for (size_t i = 0; i < g->slots.len; i++)
		if (g->slots.data[i].service == s && g->slots.data[i].slot == slot)
			return;
	vec_push(&g->slots, ((struct move_slot){ s, slot }));

	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_volume_uses(s, slot, &uses);
	md_add_bind_uses(s, slot, &uses);
	replicas_settle(tx, s, &uses);
	add_volumes(g, tx, s, slot, &uses);
	if (!md_pod_name(&s->spec.labels))
		return;

	STORE_EACH(store_tx_base(tx), STORE_SERVICE, struct md_service, mate)
		if (md_pod_same(&mate->spec.labels, &s->spec.labels) && has_slot(mate, slot))
			add_slot(g, tx, mate, slot);
}

/* Returns the slot in which the service's spec has the volume, or 0. */
static uint64_t slot_with(const struct store *store, const struct md_service *s, const char *name)
{
	/* After scaling down, a slot may have data and no task. */
	bool by_slot = md_service_by_slot(s) || folder_is_name(name);
	uint64_t last = by_slot ? md_service_wanted(s) + store_count(store, STORE_VOLUME) : 1;

	for (uint64_t slot = 1; slot <= last; slot++) {
		CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
		md_volume_uses(s, slot, &uses);
		md_add_bind_uses(s, slot, &uses);
		LIST_EACH(&uses.use, const struct md_volume_use, use)
			if (streq(use->name, name))
				return slot;
	}
	return 0;
}

/* Adds the services that are bound to the copy, except those whose names are in seen. */
static void add_bound_services(struct move_group *g, const struct store_tx *tx, const char *name,
                               const struct md_volume_copy *c, const struct str_list *seen)
{
	const struct store *store = store_tx_base(tx);
	for (size_t i = 0; i < c->services.n; i++) {
		const struct md_service *s = store_by_name(store, STORE_SERVICE, c->services.v[i]);
		if (!s || is_global(s) || strs_has(seen, s->spec.name))
			continue;

		uint64_t slot = slot_with(store, s, name);
		if (slot)
			add_slot(g, tx, s, slot);
	}
}

static void add_users(struct move_group *g, const struct store_tx *tx, const char *name)
{
	const struct store *store = store_tx_base(tx);
	const struct md_volume_copy *c = md_volume_copy_on(volume_get(tx, name), g->from.s);
	struct store_list tasks = store_tasks_of_node(store, g->from.s);
	CLEAN_STRS struct str_list seen = { 0 };

	for (size_t i = tasks.n; i-- > 0;) {
		const struct md_task *t = tasks.v[i];
		const struct md_service *s = store_get(store, STORE_SERVICE, t->service.s);
		if (!s || is_global(s) || *t->move || !md_task_mounts(t, name, MD_MOUNTS_ALL))
			continue;

		/* The newest task of a bound service counts even if it has ended: a service that sleeps has no others. */
		bool bound = c && strs_has(&c->services, s->spec.name);
		if (md_task_ended(t) && (!bound || strs_has(&seen, s->spec.name)))
			continue;
		strs_add(&seen, s->spec.name);
		add_slot(g, tx, s, t->slot);

		CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
		md_task_volume_uses(s, t, &uses);
		md_task_add_bind_uses(s, t, &uses);
		replicas_settle(tx, s, &uses);
		add_volumes(g, tx, s, t->slot, &uses);
	}

	if (c)
		add_bound_services(g, tx, name, c, &seen);
}

static void grow(struct move_group *g, const struct store_tx *tx, const char *from)
{
	mesh_id_set(g->from.s, from);

	/* The list grows by the other volumes of each user. */
	for (size_t i = 0; i < g->volumes.n; i++)
		add_users(g, tx, g->volumes.v[i]);
}

void move_group_init(struct move_group *g, const struct store_tx *tx, const char *from, const struct str_list *volumes)
{
	*g = (struct move_group){ .takes_folders = true };
	strs_add_all(&g->volumes, volumes);
	grow(g, tx, from);
}

void move_group_of_standby(struct move_group *g, const struct store_tx *tx, const char *from, const char *volume)
{
	*g = (struct move_group){ .takes_folders = false };
	strs_add(&g->volumes, volume);
	grow(g, tx, from);
}

void move_group_of(struct move_group *g, const struct store_tx *tx, const char *from, const char *volume)
{
	CLEAN_STRS struct str_list one = { 0 };
	strs_add(&one, volume);
	move_group_init(g, tx, from, &one);
}

void move_group_fini(struct move_group *g)
{
	strs_clear(&g->volumes);
	vec_fini(&g->slots);
}

/* ---- checks ---- */

/* Returns the device or directory that the slot's spec gives one of the group's volumes, or NULL. */
static const char *device_of(const struct move_group *g, const struct move_slot *s)
{
	const struct md_container_spec *c = s->service->spec.task.container;
	if (!c)
		return NULL;

	LIST_EACH(&c->mounts, const struct md_mount, m) {
		const struct md_driver *d = m->volume ? m->volume->driver : NULL;
		if (!d || md_mount_plugin(m) || !m->source)
			continue;

		const char *device = smap_get(&d->options, "device");
		if (!device || md_volume_options_shared(&d->options))
			continue;
		if (strstr(m->source, "{{") || strs_has(&g->volumes, m->source))
			return device;
	}
	return NULL;
}

static int check_source_copy(const struct store_tx *tx, const char *name, const struct md_node *from,
                             struct mesh_err *err)
{
	const struct md_volume *v = volume_get(tx, name);
	const struct md_node *late = generations_awaited(store_tx_base(tx), v, NULL);
	if (late)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "the swarm was restored, and %s has not reported its volumes since",
		                 md_node_name(late));

	const char *host = from->description.hostname;
	const struct md_volume_copy *c = md_volume_copy_on(v, from->meta.id);
	if (c && c->missing)
		return mesh_fail(err, MESH_E_CONFLICT, "%s is missing from the disk of %s", md_volume_title(v), host);
	if (c && c->shared)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "the data of %s is on a server or in memory, not on the disks of %s",
		                 md_volume_title(v), host);
	return 0;
}

static int refuse_nested(const char *inner, const char *outer, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_CONFLICT,
	                 "folder %s is inside folder %s. Copy both yourself, and choose them with meshctl volume use",
	                 inner, outer);
}

static int check_folder(const struct move_group *g, const struct store_tx *tx, const char *name, struct mesh_err *err)
{
	const char *path = volume_get(tx, name)->path;
	if (!path)
		return mesh_fail(err, MESH_E_CONFLICT, "a folder can move when a service mounts it");

	/* The other folder may belong to tasks that stay, and a move back would replace its files. */
	STORE_EACH(store_tx_base(tx), STORE_VOLUME, struct md_volume, other) {
		const struct md_volume_copy *c = md_volume_copy_on(other, g->from.s);
		if (!other->path || !c || c->role != COPY_CURRENT || c->shared || streq(other->path, path))
			continue;

		if (other->unwritten)
			continue;
		if (path_below(path, other->path))
			return refuse_nested(path, other->path, err);
		if (path_below(other->path, path))
			return refuse_nested(other->path, path, err);
	}
	return 0;
}

int move_group_check(const struct move_group *g, const struct store_tx *tx, struct mesh_err *err)
{
	const struct md_node *from = store_tx_get(tx, STORE_NODE, g->from.s);
	if (!from)
		return mesh_fail(err, MESH_E_CONFLICT, "the node that has it was removed from the swarm");

	for (size_t i = 0; i < g->volumes.n; i++) {
		int rc = check_source_copy(tx, g->volumes.v[i], from, err);
		if (!rc && folder_is_name(g->volumes.v[i]))
			rc = check_folder(g, tx, g->volumes.v[i], err);
		if (rc)
			return rc;
	}

	VEC_EACH(&g->slots, const struct move_slot, s) {
		const char *device = device_of(g, s);
		if (device)
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "service %s has a volume on %s of node %s, which only you can bring elsewhere",
			                 s->service->spec.name, device, from->description.hostname);
	}
	return 0;
}

static bool is_earlier_state(const struct md_volume_copy *c, const struct md_volume_copy *of)
{
	if (!c || !of || c->missing)
		return false;
	if (!copy_role_follows(c->role))
		return false;
	return c->created_at == of->created_at || !of->reported;
}

/* Adds up the node's copies that are earlier states of the group's volumes. A move begins with these. */
static int64_t reused_bytes(const struct move_group *g, const struct store_tx *tx, const char *node)
{
	int64_t sum = 0;
	for (size_t i = 0; i < g->volumes.n; i++) {
		const struct md_volume *v = volume_get(tx, g->volumes.v[i]);
		if (is_earlier_state(md_volume_copy_on(v, node), md_volume_copy_on(v, g->from.s)))
			sum += bytes_of(md_volume_copy_on(v, node));
	}
	return sum;
}

/* A move replaces the copy on its target, so that must be empty or an earlier state of the same data. */
static int check_target_copy(const struct md_volume *v, const char *from, const struct md_node *to,
                             struct mesh_err *err)
{
	const struct md_volume_copy *c = md_volume_copy_on(v, to->meta.id);
	if (!c || is_earlier_state(c, md_volume_copy_on(v, from)))
		return 0;
	if (!c->shared && !md_volume_copy_has_data(c))
		return 0;

	if (c->missing)
		return mesh_fail(err, MESH_E_CONFLICT, "node %s has lost its volume %s: is its disk mounted?",
		                 to->description.hostname, md_volume_title(v));
	if (c->members.n && !c->services.n)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "node %s has a volume %s of its own, which belongs to member %s.%llu",
		                 to->description.hostname, md_volume_title(v), c->members.v->service,
		                 (unsigned long long)c->members.v->slot);
	if (c->services.n)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "node %s has a volume %s of its own, which belongs to service %s",
		                 to->description.hostname, md_volume_title(v), c->services.v[0]);
	if (v->path)
		return mesh_fail(err, MESH_E_CONFLICT, "node %s has other files in %s: move them away there first",
		                 to->description.hostname, v->path);

	const char *host = to->description.hostname;
	return mesh_fail(err, MESH_E_CONFLICT,
	                 "node %s has a volume %s with other data. Save it and remove it first: "
	                 "meshctl volume backup --node %s %s FILE && meshctl volume rm --node %s %s",
	                 host, v->name, host, v->name, host, v->name);
}

int move_group_fits(const struct move_group *g, const struct store_tx *tx, const struct md_node *to,
                    struct mesh_err *err)
{
	const char *host = to->description.hostname;
	if (to->status.state != MD_NODE_READY)
		return mesh_fail(err, MESH_E_CONFLICT, "node %s is %s", host,
		                 md_node_state_names.names[to->status.state]);
	if (md_node_available(to) != MD_AVAIL_ACTIVE)
		return mesh_fail(err, MESH_E_CONFLICT, "node %s takes no tasks: its availability is %s", host,
		                 md_availability_names.names[md_node_available(to)]);
	if (!to->volumes_known)
		return mesh_fail(err, MESH_E_CONFLICT, "node %s has not listed its volumes yet", host);

	for (size_t i = 0; i < g->slots.len; i++) {
		const struct md_service *s = g->slots.data[i].service;
		if (!sched_node_matches(&s->spec.task, to))
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "node %s does not meet the constraints or the platform of service %s", host,
			                 s->spec.name);
	}

	for (size_t i = 0; i < g->volumes.n; i++) {
		int rc = check_target_copy(volume_get(tx, g->volumes.v[i]), g->from.s, to, err);
		if (rc)
			return rc;
	}
	return 0;
}

int move_group_space(const struct move_group *g, const struct store_tx *tx, const struct md_node *to, int64_t arriving,
                     struct mesh_err *err)
{
	const struct md_node_description *d = &to->description;
	double needed = (double)(move_bytes(tx, &g->volumes, g->from.s) - reused_bytes(g, tx, to->meta.id));
	double room = (double)d->disk_free - (double)arriving;

	if (d->disk)
		return mesh_fail(err, MESH_E_CONFLICT, "the disk of node %s is nearly full", d->hostname);
	if (d->disk_free && needed > room)
		return mesh_fail(err, MESH_E_CONFLICT, "it needs %.0f MB, and the disk of node %s has room for %.0f MB",
		                 needed / 1e6, d->hostname, room > 0 ? room / 1e6 : 0);
	return 0;
}

int64_t move_arriving(const struct store_tx *tx, const struct md_move *m, const char *node)
{
	if (!m || !md_move_open(m) || !streq(m->to.s, node) || m->rounds)
		return 0;

	int64_t bytes = move_bytes(tx, &m->volumes, m->from.s);
	return MIN(bytes, BYTES_MAX);
}
