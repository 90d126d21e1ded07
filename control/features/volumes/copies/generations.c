/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/copies/generations.h"

#include <sys/param.h>

#include "base/core/mem.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/manager/store/restoring.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/service.h"

/* ---- two copies that claim one place ---- */

static bool is_disposable(const struct store *s, const char *service)
{
	const struct md_service *svc = store_by_name(s, STORE_SERVICE, service);
	return svc && streq(smap_get(&svc->spec.labels, MD_LABEL_VOLUMES), MD_VOLUMES_DISPOSABLE);
}

/* The earlier copy is not restamped, because its own disk may yet report a later generation. */
static void settle_pair(const struct store *s, const struct md_volume_copy *later, struct md_volume_copy *earlier)
{
	bool replaced = earlier->created_at == later->created_at;
	for (size_t i = 0; i < later->services.n; i++) {
		bool was_bound = volume_unbind(earlier, later->services.v[i]);
		if (was_bound && !is_disposable(s, later->services.v[i]))
			replaced = true;
	}
	if (!replaced || earlier->shared)
		return;

	volume_copy_set(earlier, COPY_DIVERGED);
	earlier->generation++;
}

static void settle(const struct store *s, struct md_volume *v, struct md_volume_copy *c)
{
	LIST_EACH(&v->copies, struct md_volume_copy, o) {
		if (o == c || o->role != COPY_CURRENT || c->role != COPY_CURRENT)
			continue;
		if (c->generation > o->generation)
			settle_pair(s, c, o);
		else
			settle_pair(s, o, c);
	}

	if (c->role == COPY_CURRENT)
		v->forgotten = false;
}

/* ---- reports ---- */

/* The services of another cluster have nothing to do with those of the same names in this one. */
static void take_stamp(const struct store *s, struct md_volume *v, struct md_volume_copy *c,
                       const struct md_stamp *stamp)
{
	bool ours = streq(stamp->cluster.s, restoring_stamp_cluster(s));
	strs_clear(&c->services);
	if (ours)
		strs_add_all(&c->services, &stamp->services);

	volume_copy_set(c, stamp->role);
	c->generation = stamp->generation;
	if (ours)
		settle(s, v, c);
}

/* Has somebody put back an earlier state of the disk, or mounted another one? */
static bool went_back(const struct md_volume_copy *c, const struct wire_volume *w)
{
	if (c->created_at != w->created_at)
		return w->created_at < c->created_at;

	/* A new standby was to be made where managers knew no copy. */
	if (c->role == COPY_STANDBY && !c->on_disk)
		return w->stamp.generation < c->generation;
	return w->stamp.generation < c->on_disk;
}

/* Has the disk another copy than the one about which the managers have decided? */
static bool is_another(const struct md_volume_copy *c, const struct wire_volume *w)
{
	if (!c->created_at)
		return w->stamp.role != COPY_CURRENT;

	/* A service that is bound to the copy goes on with a volume that was made anew. */
	return c->created_at != w->created_at && !c->services.n;
}

/* The user may have chosen a copy that its node had yet to report. */
static bool is_chosen(const struct md_volume *v, const struct md_volume_copy *c)
{
	return c->role == COPY_CURRENT && c->generation && c->generation < v->chosen;
}

/* Was the copy in use before the user chose another one? */
static bool predates_choice(const struct md_volume *v, const struct md_volume_copy *c, const struct md_stamp *stamp)
{
	uint64_t chosen = c->generation ? v->chosen : MAX(v->chosen, v->chosen_before);
	return stamp->services.n && stamp->generation < chosen && !is_chosen(v, c);
}

void generations_merge(struct store_tx *tx, struct md_volume *v, struct md_volume_copy *c, const struct wire_volume *w)
{
	const struct md_stamp *stamp = &w->stamp;
	/* A takeover that was given up leaves its generation to the standby. A restored store may not know that. */
	bool withdrawn = c->takeover && stamp->generation == c->generation && stamp->role != COPY_CURRENT;
	bool disk_wins = stamp->generation > c->generation || withdrawn || is_another(c, w);
	bool given_up = (disk_wins || !c->created_at) && predates_choice(v, c, stamp);
	bool replaceable = c->role != COPY_CURRENT && copy_role_follows(stamp->role);
	bool suspect = !disk_wins && went_back(c, w) && !replaceable;

	c->created_at = w->created_at;
	c->on_disk = stamp->generation;

	if ((given_up || suspect) && !w->shared) {
		volume_copy_set(c, COPY_DIVERGED);
		c->generation = MAX(c->generation, stamp->generation);
		volume_restamp(tx, v, c);
	} else if (disk_wins) {
		take_stamp(store_tx_base(tx), v, c, stamp);
	}
}

/* ---- a restored swarm ---- */

void generations_doubt(struct store_tx *tx, const char *self)
{
	const struct store *s = store_tx_base(tx);
	struct md_cluster *cluster = store_tx_edit(tx, STORE_CLUSTER, store_cluster(s)->meta.id);
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		struct md_node *e = store_tx_edit(tx, STORE_NODE, n->meta.id);
		e->volumes_known = false;
		e->fence.armed = e->fence.frozen = 0;
		e->fence.silent_since = 0;
		/* A manager that has never reported may have any volume, so tasks must not pass it over. */
		if (n->manager && !streq(n->meta.id, self) && md_node_reports_volumes(n))
			e->lost_manager = true;
		cluster->volumes_since = MAX(cluster->volumes_since, n->meta.created_at + 1);
	}

	STORE_EACH(s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *heir = md_volume_heir(v);
		if (v->chosen) {
			struct md_volume *edited = volume_edit(tx, v->name);
			edited->chosen_before = MAX(v->chosen, v->chosen_before);
			edited->chosen = 0;
		}

		/* A task may have been sent to the standby after the backup. */
		if (heir)
			volume_copy_edit(volume_edit(tx, v->name), heir->node.s)->takeover = MD_TAKEOVER_STOPPING;
	}
}

/* By the restore the user has said that the other managers are lost. */
bool generations_unknown(const struct store *s, const struct md_volume *v, const struct md_node *n)
{
	if (!n || n->volumes_known || n->meta.created_at >= store_cluster(s)->volumes_since)
		return false;
	return !n->lost_manager || n->status.state != MD_NODE_DOWN || md_volume_copy_on(v, n->meta.id);
}

/* Returns a node whose copy has been missing ever since the restore, or NULL. */
static const struct md_node *node_of_unseen_copy(const struct store *s, const struct md_volume *v)
{
	LIST_EACH(&v->copies, const struct md_volume_copy, c) {
		const struct md_node *n = c->unseen ? store_get(s, STORE_NODE, c->node.s) : NULL;
		if (n)
			return n;
	}
	return NULL;
}

/* Says whether the managers that a restore has given up count while they are absent. */
enum lost_managers { LOST_MANAGERS_AWAITED, LOST_MANAGERS_IGNORED };

static const struct md_node *find_awaited(const struct store *s, const struct md_volume *v,
                                          const struct md_task_spec *spec, enum lost_managers lost)
{
	if (!store_cluster(s)->epochs.n)
		return NULL;

	bool chosen = v && v->chosen;
	if (v && !chosen) {
		const struct md_node *n = node_of_unseen_copy(s, v);
		if (n)
			return n;
	}

	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		bool ignored = n->lost_manager && lost == LOST_MANAGERS_IGNORED;
		if (md_node_absent(n) && (chosen || ignored))
			continue;
		if (!generations_unknown(s, v, n) || !md_node_reports_volumes(n))
			continue;
		if (!spec || sched_node_matches(spec, n))
			return n;
	}
	return NULL;
}

const struct md_node *generations_awaited(const struct store *s, const struct md_volume *v,
                                          const struct md_task_spec *spec)
{
	return find_awaited(s, v, spec, LOST_MANAGERS_AWAITED);
}

const struct md_node *generations_rival(const struct store *s, const struct md_volume *v)
{
	return find_awaited(s, v, NULL, LOST_MANAGERS_IGNORED);
}
