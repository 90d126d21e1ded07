/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/moves/group.h"

#include <sys/param.h>

#include "base/core/mem.h"
#include "control/features/volumes/copies/generations.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/model/volumes/plugins.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/levels.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"

static bool is_global(const struct md_service *s)
{
	return s->spec.mode.global || s->spec.mode.global_job;
}

const struct md_move *move_of(const struct store *s, const char *volume, const char *from)
{
	STORE_EACH(s, STORE_MOVE, struct md_move, m)
		if (md_move_open(m) && strs_has(&m->volumes, volume) && (!from || streq(m->from.s, from)))
			return m;
	return NULL;
}

/* Callers add these up, so they are limited. An earlier release reports only the size of the files. */
static int64_t bytes_of(const struct md_volume_copy *c)
{
	return c ? MIN(c->used ? c->used : MAX(c->size, 0), INT64_MAX >> 16) : 0;
}

int64_t move_bytes(const struct store_tx *tx, const struct str_list *volumes, const char *node)
{
	int64_t sum = 0;
	for (size_t i = 0; i < volumes->n; i++) {
		const struct md_volume_copy *c = md_volume_copy_on(volume_get(tx, volumes->v[i]), node);
		if (__builtin_add_overflow(sum, bytes_of(c), &sum))
			return INT64_MAX;
	}
	return sum;
}

/* ---- the tasks of a move ---- */

/* Frees u. */
static bool binds_any(struct md_volume_uses *u, const struct str_list *volumes)
{
	bool any = false;
	for (size_t i = 0; i < u->use.n && !any; i++)
		any = u->use.v[i].affinity == MD_AFFINITY_REQUIRED && strs_has(volumes, u->use.v[i].name);
	md_volume_uses_fini(u);
	return any;
}

bool move_binds(const struct store *s, const struct str_list *volumes, const struct md_task *t)
{
	const struct md_service *own = store_get(s, STORE_SERVICE, t->service.s);
	struct md_volume_uses u;
	if (!own || is_global(own))
		return false;
	md_task_volume_uses(own, t, &u);
	if (binds_any(&u, volumes))
		return true;
	if (!md_pod_name(&t->service_labels))
		return false;
	STORE_EACH(s, STORE_SERVICE, struct md_service, mate) {
		if (mate == own || !md_pod_same(&mate->spec.labels, &t->service_labels))
			continue;
		md_volume_uses(mate, t->slot, &u);
		if (binds_any(&u, volumes) && (t->slot == 1 || t->slot <= md_service_wanted(mate)))
			return true;
	}
	return false;
}

bool move_takes(const struct store *s, const struct md_move *m, const struct md_task *t)
{
	if (ID_EMPTY(t->service))
		return false;
	for (size_t i = 0; i < m->volumes.n; i++)
		if (md_task_mounts(t, m->volumes.v[i], false))
			return true;
	return md_pod_name(&t->service_labels) && move_binds(s, &m->volumes, t);
}

/* ---- the group ---- */

/* Adds the volumes that tie a task to the group's node. Frees u. */
static void add_volumes(struct move_group *g, const struct store_tx *tx, const struct md_service *s,
                        struct md_volume_uses *u)
{
	for (size_t i = 0; i < u->use.n; i++) {
		const char *name = u->use.v[i].name;
		const struct md_volume_copy *c = md_volume_copy_on(volume_get(tx, name), g->from.s);
		if (u->use.v[i].affinity == MD_AFFINITY_REQUIRED && c && !c->shared &&
		    strs_has(&c->services, s->spec.name) && !strs_has(&g->volumes, name))
			strs_add(&g->volumes, name);
	}
	md_volume_uses_fini(u);
}

static void add_slot(struct move_group *g, const struct store_tx *tx, const struct md_service *s, uint64_t slot)
{
	struct md_volume_uses u;
	for (size_t i = 0; i < g->slots.len; i++)
		if (g->slots.data[i].service == s && g->slots.data[i].slot == slot)
			return;
	vec_push(&g->slots, ((struct move_slot){ s, slot }));
	md_volume_uses(s, slot, &u);
	add_volumes(g, tx, s, &u);
	if (!md_pod_name(&s->spec.labels))
		return;
	STORE_EACH(store_tx_base(tx), STORE_SERVICE, struct md_service, mate)
		if (md_pod_same(&mate->spec.labels, &s->spec.labels) && (slot == 1 || slot <= md_service_wanted(mate)))
			add_slot(g, tx, mate, slot);
}

/* The slot in which the service's spec has the volume; 0: none. A slot may have data and no task, after scaling down. */
static uint64_t slot_with(const struct store *store, const struct md_service *s, const char *name)
{
	uint64_t last = md_service_by_slot(s) ? md_service_wanted(s) + store_count(store, STORE_VOLUME) : 1;
	for (uint64_t slot = 1; slot <= last; slot++) {
		struct md_volume_uses u;
		bool has = false;
		md_volume_uses(s, slot, &u);
		for (size_t i = 0; i < u.use.n; i++)
			has = has || streq(u.use.v[i].name, name);
		md_volume_uses_fini(&u);
		if (has)
			return slot;
	}
	return 0;
}

/* Tasks count also when they have ended, since a service that sleeps has no others. */
static void add_users(struct move_group *g, const struct store_tx *tx, const char *name)
{
	const struct store *store = store_tx_base(tx);
	const struct md_volume_copy *c = md_volume_copy_on(volume_get(tx, name), g->from.s);
	struct store_list tasks = store_tasks_of_node(store, g->from.s);
	CLEAN_STRS struct str_list seen = { 0 };
	for (size_t i = tasks.n; i-- > 0;) {
		const struct md_task *t = tasks.v[i];
		const struct md_service *s = store_get(store, STORE_SERVICE, t->service.s);
		struct md_volume_uses u;
		if (!s || is_global(s) || *t->move || !md_task_mounts(t, name, false))
			continue;
		bool bound = c && strs_has(&c->services, s->spec.name);
		if (md_task_ended(t) && (!bound || strs_has(&seen, s->spec.name)))
			continue;
		strs_add(&seen, s->spec.name);
		add_slot(g, tx, s, t->slot);
		md_task_volume_uses(s, t, &u);
		add_volumes(g, tx, s, &u);
	}
	for (size_t i = 0; c && i < c->services.n; i++) {
		const struct md_service *s = store_by_name(store, STORE_SERVICE, c->services.v[i]);
		uint64_t slot = s && !is_global(s) && !strs_has(&seen, s->spec.name) ? slot_with(store, s, name) : 0;
		if (slot)
			add_slot(g, tx, s, slot);
	}
}

void move_group_init(struct move_group *g, const struct store_tx *tx, const char *from, const struct str_list *volumes)
{
	*g = (struct move_group){ 0 };
	mesh_id_set(g->from.s, from);
	strs_add_all(&g->volumes, volumes);
	for (size_t i = 0; i < g->volumes.n; i++)
		add_users(g, tx, g->volumes.v[i]);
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

/* The device or directory that the slot's spec gives one of the group's volumes, or NULL. */
static const char *device_of(const struct move_group *g, const struct move_slot *s)
{
	const struct md_container_spec *c = s->service->spec.task.container;
	for (size_t i = 0; c && i < c->mounts.n; i++) {
		const struct md_mount *m = &c->mounts.v[i];
		const struct md_driver *d = m->volume ? m->volume->driver : NULL;
		if (!d || md_mount_plugin(m) || !m->source || !smap_get(&d->options, "device") ||
		    md_volume_options_shared(&d->options))
			continue;
		if (strstr(m->source, "{{") || strs_has(&g->volumes, m->source))
			return smap_get(&d->options, "device");
	}
	return NULL;
}

int move_group_check(const struct move_group *g, const struct store_tx *tx, struct mesh_err *err)
{
	const struct md_node *from = store_tx_get(tx, STORE_NODE, g->from.s);
	if (!from)
		return mesh_fail(err, MESH_E_CONFLICT, "the node that has it was removed from the swarm");
	const char *host = from->description.hostname;
	if (store_level(store_tx_base(tx)) < MD_STAMPS_LEVEL)
		return mesh_fail(err, MESH_E_CONFLICT, "volumes can move when all managers run this version");
	if (from->description.level < MD_STAMPS_LEVEL)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "node %s runs a version that cannot check copies of volumes: upgrade it", host);
	for (size_t i = 0; i < g->volumes.n; i++) {
		const struct md_volume_copy *c = md_volume_copy_on(volume_get(tx, g->volumes.v[i]), g->from.s);
		const struct md_node *late =
			generations_awaited(store_tx_base(tx), volume_get(tx, g->volumes.v[i]), NULL);
		if (late)
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "the swarm was restored, and %s has not reported its volumes since",
			                 md_node_name(late));
		if (c && c->missing)
			return mesh_fail(err, MESH_E_CONFLICT, "%s is missing from the disk of %s", g->volumes.v[i],
			                 host);
		if (c && c->shared)
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "the data of %s is on a server or in memory, not on the disks of %s",
			                 g->volumes.v[i], host);
	}
	VEC_EACH(&g->slots, const struct move_slot, s)
		if (device_of(g, s))
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "service %s has a volume on %s of node %s, which only you can bring elsewhere",
			                 s->service->spec.name, device_of(g, s), host);
	return 0;
}

static bool is_earlier_state(const struct md_volume_copy *c, const struct md_volume_copy *of)
{
	return c && of && (c->moved || c->standby) && !c->missing && (c->created_at == of->created_at || !of->reported);
}

/* Bytes of the node's copies that are earlier states of the group's volumes. A move begins with these. */
static int64_t move_group_reused(const struct move_group *g, const struct store_tx *tx, const char *node)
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
static int check_copy(const struct md_volume *v, const char *from, const struct md_node *to, struct mesh_err *err)
{
	const struct md_volume_copy *c = md_volume_copy_on(v, to->meta.id);
	if (to->description.level < MD_PROOF_LEVEL && md_volume_follower(v, md_volume_copy_on(v, from)))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "node %s runs a version that cannot stamp the passes of volume %s: upgrade it",
		                 to->description.hostname, v->name);
	if (!c || is_earlier_state(c, md_volume_copy_on(v, from)) || (!c->shared && !md_volume_copy_has_data(c)))
		return 0;
	if (c->missing)
		return mesh_fail(err, MESH_E_CONFLICT, "node %s has lost its volume %s: is its disk mounted?",
		                 to->description.hostname, v->name);
	if (c->services.n)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "node %s has a volume %s of its own, which belongs to service %s",
		                 to->description.hostname, v->name, c->services.v[0]);
	return mesh_fail(err, MESH_E_CONFLICT,
	                 "node %s has a volume %s with other data: remove it there first (docker volume rm %s)",
	                 to->description.hostname, v->name, v->name);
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
	if (to->description.level < MD_STAMPS_LEVEL)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "node %s runs a version that cannot check copies of volumes: upgrade it", host);
	if (!to->volumes_known)
		return mesh_fail(err, MESH_E_CONFLICT, "node %s has not listed its volumes yet", host);
	for (size_t i = 0; i < g->slots.len; i++) {
		const struct md_service *s = g->slots.data[i].service;
		if (!sched_node_matches(&s->spec.task, to))
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "node %s does not meet the constraints or the platform of service %s", host,
			                 s->spec.name);
	}
	int rc = 0;
	for (size_t i = 0; i < g->volumes.n && !rc; i++)
		rc = check_copy(volume_get(tx, g->volumes.v[i]), g->from.s, to, err);
	return rc;
}

int move_group_space(const struct move_group *g, const struct store_tx *tx, const struct md_node *to, int64_t arriving,
                     struct mesh_err *err)
{
	const struct md_node_description *d = &to->description;
	double needed = (double)(move_bytes(tx, &g->volumes, g->from.s) - move_group_reused(g, tx, to->meta.id));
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
	return bytes < INT64_MAX >> 16 ? bytes : INT64_MAX >> 16; /* callers add these up */
}
