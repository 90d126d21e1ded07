/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/backups/targets.h"

#include "base/os/clock.h"
#include "base/text/path.h"
#include "control/features/backups/restores.h"
#include "control/manager/scheduler/constraint.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/manager/store/restoring.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/volumes.h"
#include "control/model/wire/wire.h"
#include <stdlib.h>

static const char *const action_texts[] = { "none", "keep", "fill", "replace" };
static_assert(ARRAY_SIZE(action_texts) == TARGET_ACTION_MAX, "one text an action");
static const struct sch_enum action_names = { action_texts, ARRAY_SIZE(action_texts) };

static const char *const other_texts[] = { "", "keep", "replace" };
static_assert(ARRAY_SIZE(other_texts) == OTHER_DATA_MAX, "one text a choice");
static const struct sch_enum other_names = { other_texts, ARRAY_SIZE(other_texts) };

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
              SF(12, BOOL, "Bound", bound, SCH_READONLY),
              SF(13, STR, "Path", path, 0),
              SF(14, TIME, "ModifiedAt", modified_at, 0),
              SF(15, BOOL, "Looked", looked, SCH_READONLY),
              SF(16, I64, "SizeThere", size_there, SCH_READONLY),
              SF(17, TIME, "ModifiedThere", modified_there, SCH_READONLY),
              SF(18, STRS, "Inside", inside, SCH_READONLY),
              SF(19, BOOL, "EmptyThere", empty_there, SCH_READONLY),
              SF(20, STR, "Member", member, 0));
#undef T

#define T targets
SCHEMA(SF_LIST(1, "Copies", copies, target, SCH_ALWAYS),
       SF(2, BOOL, "Force", force, 0),
       SF(3, STRS, "Awaited", awaited, SCH_ALWAYS | SCH_READONLY),
       SF_ENUM(4, "OtherData", other, &other_names, 0));
#undef T

/* A choice holds what is needed to place one saved copy, the target. */
struct choice {
	const struct store *s;
	const struct map *disks;
	const struct targets *all;
	struct target *t;
	const struct md_volume *v;        /* The volume is NULL if the managers do not know it. */
	bool several;                     /* The backup has other copies of the volume. */
	const struct md_restore *restore; /* It is NULL unless the cluster is being recovered. */
	const struct map *suited;         /* Each saved copy has a set of the nodes that may run its services. */
};

static struct choice choice_of(const struct store *s, const struct map *disks, const struct targets *all,
                               const struct map *suited, struct target *t)
{
	struct choice x = {
		.s = s,
		.disks = disks,
		.all = all,
		.t = t,
		.v = store_by_name(s, STORE_VOLUME, t->volume),
		.restore = restore_is_recovering(s) ? restoring_get(s) : NULL,
		.suited = suited,
	};

	LIST_EACH(&all->copies, const struct target, other)
		if (other != t && streq(other->volume, t->volume))
			x.several = true;
	/* The service may have got further members since. */
	x.several |= t->member && x.v && !md_volume_current(x.v) && x.v->copies.n > 1;
	return x;
}

/* Returns true if services are bound to the copy on the node from which the target was saved. */
static bool has_bound_services(const struct choice *x)
{
	const struct md_volume_copy *former = md_volume_copy_on(x->v, x->t->from);
	return former && md_volume_copy_in_use(former);
}

static void decide(const struct choice *x, const struct md_node *n, enum target_action action)
{
	x->t->action = action;
	x->t->node = xstrdup(n->meta.id);
	x->t->hostname = xstrdup(md_node_name(n));
	x->t->use = action == TARGET_FILL && (!x->several || has_bound_services(x));
}

static bool is_taken(const struct choice *x, const char *node)
{
	LIST_EACH(&x->all->copies, const struct target, other)
		if (streq(other->volume, x->t->volume) && streq(other->node, node))
			return true;
	return false;
}

/* ---- members ---- */

static bool is_of_member(const struct md_volume_copy *c, const char *member)
{
	CLEAN_STRS struct str_list names = { 0 };
	md_volume_member_names(c, &names);
	return strs_has(&names, member);
}

/* A member may have moved since the backup. A cluster that is being recovered has the state of that moment. */
static void follow_member(const struct choice *x)
{
	if (!x->t->member || !x->v || x->restore)
		return;

	LIST_EACH(&x->v->copies, const struct md_volume_copy, c)
		if (is_of_member(c, x->t->member))
			str_set(&x->t->from, c->node.s);
}

/* ---- copies that living nodes have ---- */

/* Returns the node with the copy, or NULL if the copy is out of reach, of another member, or the target of another one. */
static const struct md_node *holder_of(const struct choice *x, const struct md_volume_copy *c)
{
	if (!c || c->missing || (x->t->member && c->members.n && !is_of_member(c, x->t->member)))
		return NULL;

	const struct md_node *n = store_get(x->s, STORE_NODE, c->node.s);
	if (!n || md_node_absent(n) || is_taken(x, n->meta.id))
		return NULL;
	return n;
}

/*
 * Returns the node's fresh report of the copy, and borrows from it. The store is used only for a copy that the node cannot
 * list, because the store may come from the backup, and learns late that files are gone.
 */
static struct wire_volume on_disk(const struct choice *x, const struct md_volume_copy *c)
{
	const struct wire_volumes *disk = map_get(x->disks, c->node.s);

	const struct wire_volume *listed = wire_volume_named(disk, x->t->volume);
	if (listed)
		return *listed;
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
	if (restoring_has_paused(n))
		return false;

	struct store_list tasks = store_tasks_of_node(x->s, n->meta.id);
	for (size_t i = 0; i < tasks.n; i++)
		if (md_task_wanted(tasks.v[i]) && md_task_mounts(tasks.v[i], x->t->volume, MD_MOUNTS_ALL))
			return true;
	return false;
}

/* An empty copy is not vacant while it is in use, because a task may write to it at any moment. */
static bool is_vacant(const struct choice *x, const struct md_volume_copy *c)
{
	const struct wire_volume found = on_disk(x, c);

	if (found.missing)
		return true;
	if (found.containers.n || has_task(x, store_get(x->s, STORE_NODE, c->node.s)))
		return false;
	return found.empty || x->t->options;
}

/* Returns the node to which an earlier run has restored the saved copy, or NULL. */
static const struct md_node *restored_on(const struct choice *x)
{
	const struct md_restored *noted = md_restored_copy(x->restore, x->t->volume, x->t->from);
	bool arrived =
		noted && noted->node && (noted->arrival == MD_ARRIVAL_RESTORED || noted->arrival == MD_ARRIVAL_KEPT);
	const struct md_node *node = arrived ? store_get(x->s, STORE_NODE, noted->node) : NULL;
	if (node && !md_node_absent(node))
		return node;

	/* The label also tells of a copy whose arrival the stored restore lacks. */
	CLEAN_FREE char *label = xasprintf(MD_LABEL_RESTORED "%s", x->t->volume);
	STORE_EACH(x->s, STORE_NODE, struct md_node, n)
		if (!md_node_absent(n) && streq(smap_get(&n->spec.labels, label), x->t->from))
			return n;
	return NULL;
}

static bool is_original(const struct choice *x, int64_t id)
{
	LIST_EACH(&x->restore->originals, const struct md_original, o)
		if (o->id == id && streq(o->name, x->t->volume))
			return true;
	return false;
}

/* This says why the data of a node cannot stand in for the saved copy. */
enum doubt { DOUBT_NONE, DOUBT_FOREIGN, DOUBT_OLDER, DOUBT_UNMEASURED };

/* A cluster that is not being recovered has been running on its copies, so they are its own. */
static enum doubt doubt_of(const struct choice *x, const struct md_node *n)
{
	const struct md_volume_copy *c = md_volume_copy_on(x->v, n->meta.id);
	if (restored_on(x) == n)
		return DOUBT_NONE;

	/* Without the ids of the originals, only its age shows that a copy is not the saved one. */
	if (!x->restore || !x->restore->originals.n) {
		bool is_new =
			smap_get(&n->spec.labels, MD_LABEL_RESTORE) && c->created_at - NS_PER_SEC > x->t->saved_at;
		return is_new ? DOUBT_FOREIGN : DOUBT_NONE;
	}

	const struct wire_volume found = on_disk(x, c);
	if (!is_original(x, found.created_at ?: c->created_at))
		return DOUBT_FOREIGN;
	if (!x->t->modified_at)
		return DOUBT_NONE;

	if (!found.written_at && !found.modified_at && !found.empty)
		return DOUBT_UNMEASURED;
	return found.modified_at < x->t->modified_at ? DOUBT_OLDER : DOUBT_NONE;
}

/* The node has data that cannot stand in for the saved copy, so only the user can say which counts. */
static void ask_user(const struct choice *x, const struct md_node *n, enum doubt doubt)
{
	static const char *const texts[] = {
		[DOUBT_FOREIGN] = "has other data there than the cluster's own, such as that of a drill or a checkout",
		[DOUBT_OLDER] = "has an older state of it",
		[DOUBT_UNMEASURED] = "has not measured yet how old its data is, which a later run may know",
	};
	bool replaces = x->all->force || x->all->other == OTHER_IS_REPLACED;

	decide(x, n, replaces ? TARGET_REPLACE : TARGET_KEEP);
	x->t->missed = !replaces && x->all->other != OTHER_IS_KEPT;
	x->t->use = !x->t->missed && (!x->several || has_bound_services(x));
	if (x->t->missed)
		x->t->why = xasprintf(
			"node %s %s. To keep that, add --keep-existing. To replace it, add: --volume %s --force",
			md_node_name(n), texts[doubt], x->t->path ?: x->t->volume);
	else if (!replaces)
		x->t->why = xasprintf("you have chosen the data that node %s has", md_node_name(n));
}

/* A copy is idle if the volume's services do not use it. */
enum copy_usage { COPY_IN_USE, COPY_IDLE };

static void keep(const struct choice *x, const struct md_node *n, enum copy_usage usage)
{
	enum doubt doubt = doubt_of(x, n);
	if (doubt) {
		ask_user(x, n, doubt);
		return;
	}

	decide(x, n, TARGET_KEEP);
	if (usage == COPY_IDLE)
		x->t->why =
			xasprintf("node %s has another copy with data. To go on with that: meshctl volume use %s %s",
		                  md_node_name(n), x->t->path ?: x->t->volume, store_node_ref(x->s, n->meta.id, NULL));
	else
		x->t->why = xasprintf("node %s has data in it, or uses it", md_node_name(n));
}

/* Chooses the node of an earlier run by its label, because nothing on a disk tells the copies of replicas apart. */
static void choose_restored_copy(const struct choice *x)
{
	if (!x->several)
		return;

	const struct md_node *n = restored_on(x);
	if (!n || is_taken(x, n->meta.id))
		return;
	const struct md_volume_copy *c = md_volume_copy_on(x->v, n->meta.id);
	if (c && c->role != COPY_CURRENT)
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
	if (!n || c->role != COPY_CURRENT || !c->reported)
		return;

	if (x->all->force)
		decide(x, n, TARGET_REPLACE);
	else if (is_vacant(x, c))
		decide(x, n, TARGET_FILL);
	else
		keep(x, n, COPY_IN_USE);
}

/*
 * Chooses another copy that has data. It comes from an earlier restore, or may be newer than the backup. A standby
 * counts too, because its next pass would overwrite it with the restored data.
 */
static void choose_other_copy(const struct choice *x)
{
	if (!x->v || (x->all->force && !x->several))
		return;

	LIST_EACH(&x->v->copies, const struct md_volume_copy, c) {
		const struct md_node *n = holder_of(x, c);
		if (!n || is_vacant(x, c))
			continue;
		if (c->role != COPY_CURRENT && c->role != COPY_STANDBY)
			continue;

		if (c->role == COPY_STANDBY || !x->several)
			keep(x, n, COPY_IDLE);
		else
			keep(x, n, COPY_IN_USE);
		return;
	}
}

/* ---- a new place ---- */

/*
 * Returns a service with the volume that rules the node out, or NULL. Constraints may give each copy other services, so
 * the node need only suit one of them, and all that are bound to the saved copy.
 */
static const struct md_service *refusing_service(const struct store *s, const struct target *t, const struct md_node *n)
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

enum likeness { OTHER_NODE, SAME_HOSTNAME, SAME_NODE };

/*
 * A rank says how well a node fits a saved copy. Its siblings are the copies that were saved from the same node. They
 * stay together, because a task or a pod may need all of them.
 */
struct rank {
	bool has_files; /* The node has files in the volume. */
	bool gets_sibling;
	size_t suited_siblings; /* The node may run the services of this many, the copy itself included. */
	enum likeness likeness; /* This compares the node with the one from which the copy was saved. */
	size_t foreign_copies;  /* The node gets this many copies that are no siblings. */
};

static struct rank rank_of(const struct choice *x, const struct md_node *n)
{
	struct rank rank = { .has_files = has_files(x, n), .likeness = OTHER_NODE };
	if (streq(n->meta.id, x->t->from))
		rank.likeness = SAME_NODE;
	else if (streq(n->description.hostname, x->t->from_hostname))
		rank.likeness = SAME_HOSTNAME;

	LIST_EACH(&x->all->copies, const struct target, other) {
		bool sibling = streq(other->from, x->t->from);
		if (sibling && suits(x, other, n))
			rank.suited_siblings++;

		if (!streq(other->node, n->meta.id))
			continue;
		if (sibling)
			rank.gets_sibling = true;
		else
			rank.foreign_copies++;
	}
	return rank;
}

static bool is_better(const struct rank *a, const struct rank *b)
{
	if (a->has_files != b->has_files)
		return !a->has_files;
	if (a->gets_sibling != b->gets_sibling)
		return a->gets_sibling;
	if (a->suited_siblings != b->suited_siblings)
		return a->suited_siblings > b->suited_siblings;
	if (a->likeness != b->likeness)
		return a->likeness > b->likeness;
	return a->foreign_copies < b->foreign_copies;
}

static char *why_refused(const struct md_service *v, const struct md_node *n)
{
	const struct md_placement *p = v->spec.task.placement;
	struct constraints parsed = { 0 };
	int unmet = -1;
	if (p && !constraints_parse(&p->constraints, &parsed, NULL))
		unmet = constraints_unmet(&parsed, n);
	constraints_fini(&parsed);

	if (unmet < 0)
		return xasprintf("no node has a platform of service %s. Join one", v->spec.name);
	return xasprintf("no node may run service %s. Join or label one, or: meshctl service update -d "
	                 "--constraint-rm '%s' %s",
	                 v->spec.name, p->constraints.v[unmet], v->spec.name);
}

static bool is_candidate(const struct choice *x, const struct md_node *n)
{
	if (n->status.state != MD_NODE_READY || n->spec.availability == MD_AVAIL_DRAIN)
		return false;
	if (is_taken(x, n->meta.id))
		return false;

	bool may_replace = (x->all->force || x->restore) && !x->several;
	return may_replace || !has_files(x, n);
}

static void choose_node(const struct choice *x)
{
	const struct md_node *best = NULL;
	const struct md_node *refused = NULL;
	struct rank best_rank = { 0 };

	STORE_EACH(x->s, STORE_NODE, struct md_node, n) {
		if (!is_candidate(x, n))
			continue;
		if (!suits(x, x->t, n)) {
			refused = n;
			continue;
		}

		const struct rank rank = rank_of(x, n);
		if (!best || is_better(&rank, &best_rank)) {
			best = n;
			best_rank = rank;
		}
	}

	x->t->bound = has_bound_services(x);
	if (best && best_rank.has_files && !x->all->force) {
		ask_user(x, best, DOUBT_FOREIGN);
	} else if (best) {
		decide(x, best, best_rank.has_files ? TARGET_REPLACE : TARGET_FILL);
		if (!x->several)
			x->t->use = true;
	} else if (refused) {
		x->t->why = why_refused(refusing_service(x->s, x->t, refused), refused);
	} else {
		x->t->why =
			xstrdup("each node has a copy of its own, or is drained. Join another one, and restore again");
	}
}

/* ---- what the chosen node has ---- */

/* A node may have files at the path of a folder that it does not list. */
static void check_path(const struct choice *x)
{
	struct target *t = x->t;
	const struct wire_path *look = t->path ? wire_path_at(map_get(x->disks, t->node), t->path) : NULL;
	t->looked = look != NULL;
	if (!look || !look->occupied || t->action != TARGET_FILL)
		return;

	const struct md_node *n = store_get(x->s, STORE_NODE, t->node);
	free(TAKE(t->node));
	free(TAKE(t->hostname));
	ask_user(x, n, DOUBT_FOREIGN);
}

/* The files of a folder include those of the folders in it. */
static void list_inner_folders(const struct choice *x)
{
	STORE_EACH(x->s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_copy_on(v, x->t->node);
		if (v->path && c && !c->missing && !streq(v->path, x->t->path) && path_below(v->path, x->t->path))
			strs_add(&x->t->inside, v->path);
	}

	LIST_EACH(&x->all->copies, struct target, inner)
		if (inner->action == TARGET_KEEP && streq(inner->node, x->t->node) &&
		    strs_has(&x->t->inside, inner->path))
			inner->action = TARGET_REPLACE;
}

static void describe_data(const struct choice *x)
{
	struct target *t = x->t;
	const struct wire_volumes *disk = map_get(x->disks, t->node);
	const struct wire_volume *listed = wire_volume_named(disk, t->volume);
	const struct wire_path *look = t->path ? wire_path_at(disk, t->path) : NULL;

	t->empty_there = listed ? listed->empty : look && !look->occupied;
	if (listed && (listed->modified_at || listed->written_at)) {
		t->size_there = listed->size;
		t->modified_there = listed->modified_at ?: listed->written_at;
	} else if (look) {
		t->size_there = look->size;
		t->modified_there = look->modified_at;
	}
	if (t->path && t->action == TARGET_REPLACE)
		list_inner_folders(x);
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
	if (!map_has(disks, n->meta.id) && (has_a_copy(s, all, n) || restore_is_recovering(s)))
		return true;
	return !n->volumes_known;
}

void targets_choose(const struct store *s, const struct map *disks, struct targets *all)
{
	static void (*const steps[])(const struct choice *) = { follow_member, choose_restored_copy, choose_own_copy,
		                                                choose_other_copy, choose_node };

	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (is_awaited(s, disks, all, n))
			strs_add(&all->awaited, md_node_name(n));
	if (all->awaited.n)
		return;

	CLEAN_FREE struct map *suited = xcalloc(all->copies.n + 1, sizeof(*suited));
	for (size_t i = 0; i < all->copies.n; i++)
		STORE_EACH(s, STORE_NODE, struct md_node, n)
			if (n->status.state == MD_NODE_READY && !refusing_service(s, &all->copies.v[i], n))
				map_put(&suited[i], n->meta.id, suited);

	for (size_t i = 0; i < ARRAY_SIZE(steps); i++)
		LIST_EACH(&all->copies, struct target, t) {
			const struct choice x = choice_of(s, disks, all, suited, t);
			if (!t->node)
				steps[i](&x);
		}

	LIST_EACH(&all->copies, struct target, t) {
		const struct choice x = choice_of(s, disks, all, suited, t);
		if (!t->node)
			continue;
		check_path(&x);
		describe_data(&x);
	}

	for (size_t i = 0; i < all->copies.n; i++)
		map_fini(&suited[i]);
}
