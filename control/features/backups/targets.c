/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/backups/targets.h"

#include "base/os/clock.h"
#include "control/manager/scheduler/constraint.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/manager/store/restoring.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/levels.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/volumes.h"
#include "control/model/wire/wire.h"

static const char *const action_texts[] = { "none", "keep", "fill", "replace" };
_Static_assert(ARRAY_SIZE(action_texts) == TARGET_ACTION_MAX, "one text an action");
static const struct sch_enum action_names = { action_texts, ARRAY_SIZE(action_texts) };

#define T target
static SCHEMA(SF(1, STR, "Volume", volume, 0),
              SF(2, STR, "From", from, 0),
              SF(3, STR, "FromHostname", from_hostname, 0),
              SF_ENUM(4, "Action", action, &action_names, SCH_ALWAYS | SCH_READONLY),
              SF(5, STR, "NodeID", node, SCH_READONLY),
              SF(6, STR, "Hostname", hostname, SCH_READONLY),
              SF(7, BOOL, "Use", use, SCH_READONLY),
              SF(8, STR, "Why", why, SCH_READONLY),
              SF(9, BOOL, "Options", options, 0),
              SF(10, TIME, "SavedAt", saved_at, 0),
              SF(11, BOOL, "Missed", missed, SCH_READONLY),
              SF(12, BOOL, "Bound", bound, SCH_READONLY));
#undef T

#define T targets
SCHEMA(SF_LIST(1, "Copies", copies, &target_schema, SCH_ALWAYS),
       SF(2, BOOL, "Force", force, 0),
       SF(3, STRS, "Awaited", awaited, SCH_ALWAYS | SCH_READONLY));
#undef T

struct choice {
	const struct store *s;
	const struct map *disks;
	const struct targets *all;
	struct target *t;
	const struct md_volume *v; /* NULL: managers know no such volume */
	bool several;              /* the backup has more copies of it */
	const struct map *suited;  /* for each saved copy, the ids of the nodes that may run its services */
};

static struct choice choice_of(const struct store *s, const struct map *disks, const struct targets *all,
                               const struct map *suited, struct target *t)
{
	struct choice x = { s, disks, all, t, store_by_name(s, STORE_VOLUME, t->volume), .suited = suited };
	LIST_EACH(&all->copies, const struct target, o)
		x.several |= o != t && streq(o->volume, t->volume);
	return x;
}

static void decide(const struct choice *x, const struct md_node *n, enum target_action action)
{
	const struct md_volume_copy *former = md_volume_copy_on(x->v, x->t->from);
	x->t->action = action;
	x->t->node = xstrdup(n->meta.id);
	x->t->hostname = xstrdup(md_node_name(n));
	x->t->use = action == TARGET_FILL && (!x->several || (former && former->services.n));
}

static bool is_taken(const struct choice *x, const char *node)
{
	LIST_EACH(&x->all->copies, const struct target, o)
		if (streq(o->volume, x->t->volume) && streq(o->node, node))
			return true;
	return false;
}

/* ---- copies that living nodes have ---- */

/* NULL: the copy is out of reach, or its node is the target of another one. */
static const struct md_node *holder_of(const struct choice *x, const struct md_volume_copy *c)
{
	const struct md_node *n = c && !c->missing ? store_get(x->s, STORE_NODE, c->node.s) : NULL;
	return n && !md_node_absent(n) && !is_taken(x, n->meta.id) ? n : NULL;
}

/*
 * Returns what the node has just said of the copy, and borrows from that. The store may be the saved one, and hears late that
 * files are gone. It counts only for a copy that the node cannot list.
 */
static struct wire_volume on_disk(const struct choice *x, const struct md_volume_copy *c)
{
	const struct wire_volumes *disk = map_get(x->disks, c->node.s);

	for (size_t i = 0; disk && i < disk->volumes.n; i++)
		if (streq(disk->volumes.v[i].name, x->t->volume))
			return disk->volumes.v[i];
	if (disk && !disk->partial)
		return (struct wire_volume){ .missing = true };
	return (struct wire_volume){ .empty = c->empty, .missing = c->missing, .containers = c->containers };
}

static bool is_empty(const struct choice *x, const struct md_volume_copy *c)
{
	const struct wire_volume found = on_disk(x, c);
	return found.missing || found.empty;
}

/* A node that the restore has paused runs no task. Those that the store shows on it are from the backup. */
static bool has_task(const struct choice *x, const struct md_node *n)
{
	if (n->spec.availability == MD_AVAIL_PAUSE &&
	    streq(smap_get(&n->spec.labels, MD_LABEL_RESTORE), MD_RESTORE_PAUSED))
		return false;

	struct store_list tasks = store_tasks_of_node(x->s, n->meta.id);
	for (size_t i = 0; i < tasks.n; i++)
		if (md_task_wanted(tasks.v[i]) && md_task_mounts(tasks.v[i], x->t->volume, false))
			return true;
	return false;
}

/* A task may write an empty copy at any moment. */
static bool is_vacant(const struct choice *x, const struct md_volume_copy *c)
{
	const struct wire_volume found = on_disk(x, c);

	if (found.missing)
		return true;
	if (found.containers.n || has_task(x, store_get(x->s, STORE_NODE, c->node.s)))
		return false;
	return found.empty || x->t->options;
}

/* The node to which an earlier run has restored the saved copy, or NULL. */
static const struct md_node *restored_on(const struct choice *x)
{
	CLEAN_FREE char *label = xasprintf(MD_LABEL_RESTORED "%s", x->t->volume);
	STORE_EACH(x->s, STORE_NODE, struct md_node, n)
		if (!md_node_absent(n) && streq(smap_get(&n->spec.labels, label), x->t->from))
			return n;
	return NULL;
}

/* Has a node of an unfinished restore made its copy anew, in place of the saved one? */
static bool is_new(const struct choice *x, const struct md_node *n)
{
	const struct md_volume_copy *c = md_volume_copy_on(x->v, n->meta.id);
	return smap_get(&n->spec.labels, MD_LABEL_RESTORE) && c->created_at - NS_PER_SEC > x->t->saved_at &&
	       !restored_on(x);
}

/* idle: the volume's services do not use that copy. */
static void keep(const struct choice *x, const struct md_node *n, bool idle)
{
	decide(x, n, TARGET_KEEP);
	x->t->missed = is_new(x, n);
	if (x->t->missed)
		x->t->why = xasprintf("node %s has begun with an empty volume. To replace that, stop its services, and "
		                      "add: --volume %s --force",
		                      md_node_name(n), x->t->volume);
	else if (idle)
		x->t->why =
			xasprintf("node %s has another copy with data. To go on with that: meshctl volume use %s %s",
		                  md_node_name(n), x->t->volume, store_node_ref(x->s, n->meta.id, NULL));
	else
		x->t->why = xasprintf("node %s has data in it, or uses it", md_node_name(n));
}

/* Nothing on a disk tells the copies of replicas apart. */
static void choose_restored_copy(const struct choice *x)
{
	const struct md_node *n = x->several ? restored_on(x) : NULL;
	const struct md_volume_copy *c = n ? md_volume_copy_on(x->v, n->meta.id) : NULL;
	if (!n || is_taken(x, n->meta.id) || (c && c->old))
		return;
	if (x->all->force) {
		decide(x, n, TARGET_REPLACE);
	} else if (!c || (is_empty(x, c) && is_vacant(x, c))) {
		decide(x, n, TARGET_FILL);
	} else {
		decide(x, n, TARGET_KEEP);
		x->t->why = xasprintf("node %s has got it already", md_node_name(n));
	}
}

/* The node itself refuses to fill a copy that has got files since its report. */
static void choose_own_copy(const struct choice *x)
{
	const struct md_volume_copy *c = x->several ? md_volume_copy_on(x->v, x->t->from) : md_volume_current(x->v);
	const struct md_node *n = holder_of(x, c);
	if (!n || c->old || !c->reported)
		return;
	if (x->all->force)
		decide(x, n, TARGET_REPLACE);
	else if (is_vacant(x, c))
		decide(x, n, TARGET_FILL);
	else
		keep(x, n, false);
}

/* Such a copy is that of an earlier restore, or may be later than the backup. A standby's next pass would overwrite it. */
static void choose_other_copy(const struct choice *x)
{
	for (size_t i = 0; x->v && i < x->v->copies.n && !x->t->node; i++) {
		const struct md_volume_copy *c = &x->v->copies.v[i];
		const struct md_node *n = holder_of(x, c);
		if (!n || is_vacant(x, c) || (c->old && !c->standby) || (x->all->force && !x->several))
			continue;
		if (x->all->force && is_new(x, n))
			decide(x, n, TARGET_REPLACE);
		else
			keep(x, n, c->standby || !x->several);
	}
}

/* ---- a new place ---- */

/* A service with the volume that the node may not run, or NULL. Constraints may give each of several copies other services. */
static const struct md_service *refusing(const struct store *s, const struct target *t, const struct md_node *n)
{
	const struct md_volume_copy *c = md_volume_copy_on(store_by_name(s, STORE_VOLUME, t->volume), t->from);
	const struct md_service *found = NULL;
	bool runs_one = false;
	STORE_EACH(s, STORE_SERVICE, struct md_service, v) {
		if (!md_service_mount(v, n, t->volume))
			continue;
		if (sched_node_matches(&v->spec.task, n))
			runs_one = true;
		else if (c && strs_has(&c->services, v->spec.name))
			return v;
		else
			found = v;
	}
	return runs_one ? NULL : found;
}

static bool has_files(const struct choice *x, const struct md_node *n)
{
	const struct md_volume_copy *c = md_volume_copy_on(x->v, n->meta.id);
	return c && !is_empty(x, c) && !x->t->options;
}

static bool suits(const struct choice *x, const struct target *t, const struct md_node *n)
{
	return map_has(&x->suited[t - x->all->copies.v], n->meta.id);
}

/*
 * Volumes that were on one node stay together, because a task or a pod may need all of them. In this order, a node is better
 * if it has no files in the volume, gets one of the others, suits more of them, is or is named as the former node, and gets
 * fewer volumes of other nodes. The result is positive.
 */
static int64_t rank_of(const struct choice *x, const struct md_node *n)
{
	int64_t suited = 0, neighbours = 0, strangers = 0, many = (int64_t)x->all->copies.n + 1;
	LIST_EACH(&x->all->copies, const struct target, o) {
		bool together = streq(o->from, x->t->from), there = streq(o->node, n->meta.id);
		suited += together && suits(x, o, n);
		neighbours += together && there;
		strangers += !together && there;
	}
	int64_t same = streq(n->meta.id, x->t->from) ? 2 : streq(n->description.hostname, x->t->from_hostname);
	return (((!has_files(x, n) * 2 + (neighbours > 0)) * many + suited) * 3 + same + 1) * many - strangers;
}

static char *why_refused(const struct md_service *v, const struct md_node *n)
{
	const struct md_placement *p = v->spec.task.placement;
	struct constraints parsed = { 0 };
	int unmet = p && !constraints_parse(&p->constraints, &parsed, NULL) ? constraints_unmet(&parsed, n) : -1;
	constraints_fini(&parsed);
	if (unmet < 0)
		return xasprintf("no node has a platform of service %s. Join one", v->spec.name);
	return xasprintf("no node may run service %s. Join or label one, or: meshctl service update -d "
	                 "--constraint-rm '%s' %s",
	                 v->spec.name, p->constraints.v[unmet], v->spec.name);
}

static void choose_node(const struct choice *x)
{
	const struct md_node *best = NULL, *refused = NULL;
	int64_t best_rank = 0;
	STORE_EACH(x->s, STORE_NODE, struct md_node, n) {
		if (n->status.state != MD_NODE_READY || n->spec.availability == MD_AVAIL_DRAIN ||
		    is_taken(x, n->meta.id) || (has_files(x, n) && (!x->all->force || x->several)))
			continue;
		int64_t rank = suits(x, x->t, n) ? rank_of(x, n) : 0;
		if (!rank)
			refused = n;
		if (rank > best_rank) {
			best = n;
			best_rank = rank;
		}
	}

	const struct md_volume_copy *former = md_volume_copy_on(x->v, x->t->from);
	x->t->bound = former && former->services.n;
	if (best) {
		decide(x, best, has_files(x, best) ? TARGET_REPLACE : TARGET_FILL);
		x->t->use |= !x->several;
	} else if (refused) {
		x->t->why = why_refused(refusing(x->s, x->t, refused), refused);
	} else {
		x->t->why =
			xstrdup("each node has a copy of its own, or is drained. Join another one, and restore again");
	}
}

static bool has_a_copy(const struct store *s, const struct targets *all, const struct md_node *n)
{
	LIST_EACH(&all->copies, const struct target, t)
		if (md_volume_copy_on(store_by_name(s, STORE_VOLUME, t->volume), n->meta.id))
			return true;
	return false;
}

/* A node that is silent may yet come back, and its tasks are not given up before it is down. */
static bool is_awaited(const struct store *s, const struct map *disks, const struct targets *all,
                       const struct md_node *n)
{
	if (n->status.state != MD_NODE_READY)
		return n->status.state != MD_NODE_DOWN;
	if (!map_has(disks, n->meta.id) && has_a_copy(s, all, n))
		return true;
	return !n->volumes_known && n->description.level >= MD_VOLUMES_LEVEL;
}

void targets_choose(const struct store *s, const struct map *disks, struct targets *all)
{
	static void (*const steps[])(const struct choice *) = { choose_restored_copy, choose_own_copy,
		                                                choose_other_copy, choose_node };
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (is_awaited(s, disks, all, n))
			strs_add(&all->awaited, md_node_name(n));
	if (all->awaited.n)
		return;

	CLEAN_FREE struct map *suited = xcalloc(all->copies.n + 1, sizeof(*suited));
	for (size_t i = 0; i < all->copies.n; i++)
		STORE_EACH(s, STORE_NODE, struct md_node, n)
			if (n->status.state == MD_NODE_READY && !refusing(s, &all->copies.v[i], n))
				map_put(&suited[i], n->meta.id, suited);
	for (size_t i = 0; i < ARRAY_SIZE(steps); i++)
		LIST_EACH(&all->copies, struct target, t) {
			const struct choice x = choice_of(s, disks, all, suited, t);
			if (!t->node)
				steps[i](&x);
		}
	for (size_t i = 0; i < all->copies.n; i++)
		map_fini(&suited[i]);
}
