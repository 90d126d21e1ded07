/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/moves/standby.h"

#include "control/features/volumes/copies/generations.h"
#include "control/features/volumes/moves/failover.h"
#include "control/features/volumes/moves/fences.h"
#include "control/manager/store/standby_ages.h"
#include "control/model/nodes/reboot.h"
#include "control/model/objects/service.h"

#define ERRORS_MAX 4096

/* ---- labels ---- */

struct md_standby standby_wish_of_mount(const struct md_mount *m)
{
	struct md_standby wish = { 0 };
	if (m && m->volume)
		(void)md_standby_parse(&m->volume->labels, &wish, NULL); /* Admission has reported any error. */
	return wish;
}

static void find_labelled(const struct store *s, struct volume_services *out)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc) {
		const struct md_container_spec *c = svc->spec.task.container;
		if (!c)
			continue;

		LIST_EACH(&c->mounts, const struct md_mount, m)
			if (standby_wish_of_mount(m).given)
				vec_push(out, svc);
	}
}

static struct md_standby wish_of(const struct volume_services *labelled, const struct md_volume *v)
{
	static const struct md_node any;
	for (size_t i = 0; i < labelled->len; i++) {
		struct md_standby wish = standby_wish_of_mount(md_service_mount(labelled->data[i], &any, v->name));
		if (wish.given)
			return wish;
	}

	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (c->role == COPY_CURRENT && c->every_ns)
			return (struct md_standby){
				.given = true,
				.every_ns = c->every_ns,
				.failover = c->failover,
				.max_age_ns = c->max_age_ns,
			};
	return (struct md_standby){ 0 };
}

void standby_each_wish(const struct store *s,
                       void (*fn)(void *arg, const struct md_volume *v, const struct md_standby *wish), void *arg)
{
	CLEAN_VEC struct volume_services labelled = { 0 };
	find_labelled(s, &labelled);

	STORE_EACH(s, STORE_VOLUME, struct md_volume, v) {
		const struct md_standby wish = wish_of(&labelled, v);
		if (wish.every_ns)
			fn(arg, v, &wish);
	}
}

/* Is it the driver "local" without options? That is the default, so d may be NULL. */
static bool is_plain_local(const struct md_driver *d)
{
	if (!d)
		return true;

	bool local = !d->name || !*d->name || streq(d->name, "local");
	return local && !d->options.n;
}

static int admit_mount(const struct md_mount *m, struct mesh_err *err)
{
	struct md_standby wish;
	if (md_standby_parse(&m->volume->labels, &wish, err))
		return MESH_E_INVALID;
	if (!wish.every_ns)
		return 0;

	if (!m->source || !*m->source || !is_plain_local(m->volume->driver))
		return mesh_fail(err, MESH_E_INVALID,
		                 "only a named volume of the driver local without options can have a standby");
	return 0;
}

int standby_admit(const struct md_service_spec *spec, const struct md_service *old, struct mesh_err *err)
{
	const struct md_container_spec *c = spec->task.container;
	if (!c)
		return 0;

	const struct md_container_spec *was = old ? old->spec.task.container : NULL;
	for (size_t i = 0; i < c->mounts.n; i++) {
		const struct md_mount *m = &c->mounts.v[i];
		bool same = was && i < was->mounts.n && sch_equal(&md_mount_schema, m, &was->mounts.v[i]);
		if (!m->volume || same)
			continue;

		int rc = admit_mount(m, err);
		if (rc)
			return mesh_wrap(err, rc, "volume %.200s", m->source && *m->source ? m->source : m->target);
	}
	return 0;
}

/* ---- the volumes that are taken at one moment ---- */

static void set_init(struct standby_set *set, const struct store_tx *tx, const struct volume_services *labelled,
                     const struct md_volume *v)
{
	*set = (struct standby_set){ .every_ns = INT64_MAX, .max_age_ns = INT64_MAX };
	move_group_of_standby(&set->group, tx, md_volume_current(v)->node.s, v->name);

	CLEAN_STRS struct str_list all = set->group.volumes;
	set->group.volumes = (struct str_list){ 0 };
	strs_sort(&all);

	for (size_t i = 0; i < all.n; i++) {
		const struct md_volume *member = volume_get(tx, all.v[i]);
		const struct md_volume_copy *c = md_volume_current(member);
		struct md_standby wish = wish_of(labelled, member);

		bool joins = wish.every_ns && c && c->created_at && ID_EQ(c->node, set->group.from);
		if (joins) {
			strs_add(&set->group.volumes, all.v[i]);
			set->every_ns = MIN(set->every_ns, wish.every_ns);
			set->max_age_ns = MIN(set->max_age_ns, md_standby_max_age(&wish));
			if (wish.failover)
				set->failover = true;
		}
		if (!joins || !wish.failover)
			str_set(&set->without, all.v[i]);
	}
}

static void set_fini(struct standby_set *set)
{
	move_group_fini(&set->group);
	free(set->without);
}

static bool suits_services(const struct standby_set *set, const struct md_node *n)
{
	VEC_EACH(&set->group.slots, const struct move_slot, s)
		if (!sched_node_matches(&s->service->spec.task, n))
			return false;
	return n->spec.availability != MD_AVAIL_DRAIN;
}

/* Returns the node on which a standby of the set is being refreshed, or NULL. */
static const struct md_node *keeper_of(const struct store_tx *tx, const struct standby_set *set)
{
	for (size_t i = 0; i < set->group.volumes.n; i++)
		LIST_EACH(&volume_get(tx, set->group.volumes.v[i])->copies, const struct md_volume_copy, c)
			if (c->refresh_ns)
				return store_tx_get(tx, STORE_NODE, c->node.s);
	return NULL;
}

static size_t standbys_on(const struct store_tx *tx, const struct md_node *n)
{
	size_t count = 0;
	STORE_EACH(store_tx_base(tx), STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c =
			md_volume_copy_on(store_tx_get(tx, STORE_VOLUME, v->meta.id), n->meta.id);
		if (c && c->role == COPY_STANDBY)
			count++;
	}
	return count;
}

/* A move would replace an empty volume, but a standby is not worth that. */
static int check_other_copies(const struct store_tx *tx, const struct standby_set *set, const struct md_node *n,
                              struct mesh_err *err)
{
	for (size_t i = 0; i < set->group.volumes.n; i++) {
		const struct md_volume *v = volume_get(tx, set->group.volumes.v[i]);
		const struct md_volume_copy *c = md_volume_copy_on(v, n->meta.id);
		if (!c)
			continue;

		const char *host = md_node_name(n);
		if (c->missing)
			return mesh_fail(
				err, MESH_E_CONFLICT,
				"node %s has another copy of %s, which is missing from its disk. Mount the disk, "
				"or give up its data: meshctl volume rm --node %s %s",
				host, v->name, host, v->name);
		if (!copy_role_follows(c->role) || c->created_at != md_volume_current(v)->created_at)
			return mesh_fail(
				err, MESH_E_CONFLICT,
				"node %s has another copy of %s, which is kept until you save it and remove it: "
				"meshctl volume backup --node %s %s FILE && meshctl volume rm --node %s %s",
				host, v->name, host, v->name, host, v->name);
	}
	return 0;
}

static int check_keeper(const struct store_tx *tx, const struct standby_set *set, const struct md_node *n,
                        struct mesh_err *err)
{
	const struct move_group *g = &set->group;
	int rc = check_other_copies(tx, set, n, err);
	if (rc)
		return rc;
	rc = move_group_fits(g, tx, n, err);
	if (rc)
		return rc;

	/* A pass makes the next tree of files beside the last one. */
	int64_t second_tree = move_bytes(tx, &g->volumes, g->from.s);
	return move_group_space(g, tx, n, second_tree, err);
}

struct keeper_rank {
	bool has_copy;
	size_t standbys; /* They are counted only on a node without a copy. */
};

/* A node with an earlier copy comes first, then the one with the fewest standbys. */
static bool ranks_higher(const struct keeper_rank *a, const struct keeper_rank *b)
{
	if (a->has_copy != b->has_copy)
		return a->has_copy;
	return a->standbys < b->standbys;
}

/* Returns the best node for the set's standbys. If it returns NULL, err has the last refusal. */
static const struct md_node *choose_keeper(const struct store_tx *tx, const struct standby_set *set,
                                           struct mesh_err *err)
{
	const struct move_group *g = &set->group;
	const struct md_node *best = NULL;
	struct keeper_rank best_rank = { 0 };

	(void)mesh_fail(err, MESH_E_CONFLICT, "there is no other node");
	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n) {
		if (streq(n->meta.id, g->from.s) || check_keeper(tx, set, n, err))
			continue;

		struct keeper_rank rank = { 0 };
		if (md_volume_copy_on(volume_get(tx, g->volumes.v[0]), n->meta.id))
			rank.has_copy = true;
		else
			rank.standbys = standbys_on(tx, n);

		if (!best || ranks_higher(&rank, &best_rank)) {
			best = n;
			best_rank = rank;
		}
	}
	return best;
}

static int check_set(const struct store_tx *tx, const struct standby_set *set, const struct volume_services *labelled,
                     const struct md_volume *v, struct mesh_err *err)
{
	int rc = move_group_check(&set->group, tx, err);
	if (rc)
		return rc;

	const struct md_node *keeper = keeper_of(tx, set);
	if (!keeper || !suits_services(set, keeper))
		keeper = choose_keeper(tx, set, err);
	if (!keeper)
		return MESH_E_CONFLICT;

	if (!wish_of(labelled, v).failover || !md_volume_standby(v))
		return 0;
	if (failover_check_setup(tx, set, err))
		return mesh_wrap(err, MESH_E_CONFLICT, "it cannot take over by itself");
	return 0;
}

int standby_check(const struct store_tx *tx, const struct md_volume *v, struct mesh_err *err)
{
	const struct md_volume_copy *source = md_volume_current(v);
	if (!source)
		return mesh_fail(err, MESH_E_CONFLICT, "no single copy is in use");
	if (!source->created_at)
		return 0;

	CLEAN_VEC struct volume_services labelled = { 0 };
	find_labelled(store_tx_base(tx), &labelled);

	struct standby_set set;
	set_init(&set, tx, &labelled, v);
	int rc = check_set(tx, &set, &labelled, v, err);
	set_fini(&set);
	return rc;
}

/* ---- keeping standbys ---- */

struct step {
	struct standbys *standbys;
	struct mover *mv;
	struct store_tx *tx;
	struct volume_services labelled;
	struct map seen;   /* The keys name the volumes that this step has seen. */
	struct map fenced; /* This maps a node id to a struct str_list of the volumes that its fence is for. */
};

void standby_order_id(const struct md_volume_copy *source, const struct md_volume_copy *standby,
                      char out[MESH_ID_LEN + 1])
{
	CLEAN_FREE char *text =
		xasprintf("%s %s %s", source->node.s, standby->node.s, standby->group ? standby->group : "");
	md_volume_id(text, out);
}

/* Has the node been down for longer than a reboot takes? If it is down for less, a step follows at that time. */
static bool is_long_down(struct step *step, const struct md_node *n)
{
	if (n->status.state != MD_NODE_DOWN)
		return false;

	int64_t at = n->meta.updated_at + MD_REBOOT_NS;
	if (at <= step->mv->now)
		return true;

	step->standbys->due = MIN(step->standbys->due, at);
	return false;
}

enum retirement {
	RETIRE_AS_STANDBY, /* The copies stay standbys. */
	RETIRE_AS_SPARE,   /* They become copies that a prune may take, unless they are ahead of the one in use. */
};

/* Stops refreshing the volume's standbys, but for that on the node `except`, which may be "". */
static void retire(struct step *step, const char *name, const char *except, enum retirement how)
{
	for (size_t i = volume_get(step->tx, name)->copies.n; i-- > 0;) {
		const struct md_volume_copy *was = &volume_get(step->tx, name)->copies.v[i];
		node_id node = was->node;
		if (was->role != COPY_STANDBY || streq(node.s, except))
			continue;

		bool spare = how == RETIRE_AS_SPARE &&
		             !md_volume_copy_ahead(was, md_volume_current(volume_get(step->tx, name)));
		if (!spare && !was->refresh_ns)
			continue;

		struct md_volume *v = volume_edit(step->tx, name);
		struct md_volume_copy *c = &v->copies.v[i];
		volume_copy_set(c, spare ? COPY_MOVED : COPY_STANDBY);
		if (!c->reported)
			volume_copy_drop(step->tx, v, node.s);
		else if (spare)
			volume_restamp(step->tx, v, c);
	}
}

static void keep_standby(struct step *step, const struct standby_set *set, const char *name, const struct md_node *n)
{
	char id[MESH_ID_LEN + 1];
	struct md_volume *v = volume_edit(step->tx, name);
	struct md_volume_copy *c = volume_copy_add(v, n);
	if (c->role != COPY_STANDBY) {
		volume_copy_set(c, COPY_STANDBY);
		volume_restamp(step->tx, v, c);
	}
	c->created_at = md_volume_current(v)->created_at;
	c->refresh_ns = set->every_ns;
	str_set(&c->group, set->group.volumes.v[0]);

	standby_order_id(md_volume_current(v), c, id);
	CLEAN_FREE char *key = xasprintf("%s %s", n->meta.id, id);
	const char *error = map_get(&step->standbys->errors, key);
	if (error)
		str_set(&c->error, *error ? error : NULL);

	/*
	 * Earlier standbys are spare once the source has reported this one's pass. Such a report is recent enough to show
	 * whether the source lacks their passes.
	 */
	bool replaces_others = md_volume_standby(v) == c && !md_volume_copy_ahead(c, md_volume_current(v));
	retire(step, name, n->meta.id, replaces_others ? RETIRE_AS_SPARE : RETIRE_AS_STANDBY);
}

static void refresh(struct step *step, const struct standby_set *set)
{
	const struct md_node *keeper = keeper_of(step->tx, set);
	if (move_group_check(&set->group, step->tx, NULL))
		return;

	if (keeper && check_other_copies(step->tx, set, keeper, NULL))
		keeper = NULL;
	if (!keeper || !suits_services(set, keeper) || is_long_down(step, keeper)) {
		const struct md_node *other = choose_keeper(step->tx, set, NULL);
		/* A keeper that cannot take over any more is better than none. */
		if (other)
			keeper = other;
	}

	for (size_t i = 0; i < set->group.volumes.n; i++)
		if (keeper)
			keep_standby(step, set, set->group.volumes.v[i], keeper);
		else
			retire(step, set->group.volumes.v[i], "", RETIRE_AS_STANDBY);
}

/* ---- a step ---- */

static bool is_lost(const struct step *step, const struct md_volume_copy *c)
{
	const struct md_node *n = store_tx_get(step->tx, STORE_NODE, c->node.s);
	return !n || c->missing || n->status.state == MD_NODE_DOWN;
}

static bool has_standby(const struct md_volume *v)
{
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (c->role == COPY_STANDBY)
			return true;
	return false;
}

static void decide_set(struct step *step, const struct standby_set *set)
{
	const struct str_list *names = &set->group.volumes;
	bool lost = false;
	bool switching = false; /* A move or a takeover is about to change the copy in use. */
	bool kept = false;

	for (size_t i = 0; i < names->n; i++) {
		const struct md_volume *v = volume_get(step->tx, names->v[i]);
		const struct md_move *m = mover_moving(step->mv, v->name);
		map_put(&step->seen, v->name, step);

		if (is_lost(step, md_volume_current(v)))
			lost = true;
		if ((m && md_move_holds(m)) || md_volume_heir(v))
			switching = true;
		if (has_standby(v))
			kept = true;
	}

	if (kept && !set->without)
		strs_add_all(MAP_ENSURE(&step->fenced, set->group.from.s, struct str_list), names);

	int64_t due = failover_decide(step->mv, set, lost);
	step->standbys->due = MIN(step->standbys->due, due);
	if (!lost && !switching)
		refresh(step, set);
}

/* Is the copy in use within reach, and is the standby, if there is one, a copy of it? */
static bool source_is_sound(const struct step *step, const struct md_volume *v)
{
	const struct md_volume_copy *source = md_volume_current(v);
	const struct md_node *n = source ? store_tx_get(step->tx, STORE_NODE, source->node.s) : NULL;
	if (!n || n->status.state != MD_NODE_READY)
		return false;

	const struct md_volume_copy *standby = md_volume_standby(v);
	return !standby || standby->created_at == source->created_at;
}

static void decide(struct step *step, const struct md_volume *v)
{
	const struct md_volume_copy *source = md_volume_current(v);
	bool wanted = wish_of(&step->labelled, v).every_ns != 0;
	if (wanted && source && source->created_at) {
		struct standby_set set;
		set_init(&set, step->tx, &step->labelled, v);
		decide_set(step, &set);
		set_fini(&set);
		return;
	}

	const struct md_volume_copy *heir = md_volume_heir(v);
	if (heir && heir->takeover != MD_TAKEOVER_ALLOWED)
		return;
	if (generations_awaited(step->mv->s, v, NULL))
		return;

	bool spare = !wanted && source_is_sound(step, v);
	retire(step, v->name, "", spare ? RETIRE_AS_SPARE : RETIRE_AS_STANDBY);
}

static void names_free(struct str_list *names)
{
	strs_clear(names);
	free(names);
}

void standbys_step(struct standbys *b, struct mover *mv)
{
	struct step step = { .standbys = b, .mv = mv, .tx = mv->tx };
	const struct standby_ages *ages = mv->orch->standby_ages;
	int64_t offset_ns = ages ? mv->now - ages->mono_ns : 0;
	bool set_back = offset_ns < b->offset_ns - FAILOVER_JITTER_NS;
	if (b->due > mv->now && b->verdicts == mv->orch->verdicts && !set_back)
		return;
	b->due = INT64_MAX;
	b->verdicts = mv->orch->verdicts;
	b->offset_ns = offset_ns;

	failover_correct_ages(mv);
	fences_judge(mv);
	failover_follow(mv);
	if (store_count(mv->s, STORE_VOLUME)) {
		find_labelled(mv->s, &step.labelled);
		STORE_EACH(mv->s, STORE_VOLUME, struct md_volume, stored) {
			const struct md_volume *v = store_tx_get(step.tx, STORE_VOLUME, stored->meta.id);
			if (v && !map_has(&step.seen, v->name))
				decide(&step, v);
		}
	}
	fences_order(step.tx, &step.fenced);

	vec_fini(&step.labelled);
	map_fini(&step.seen);
	map_fini_with(&step.fenced, names_free);
	standbys_fini(b);
}

void standbys_fini(struct standbys *b)
{
	map_fini_with(&b->errors, free);
}

static bool task_change_matters(const struct md_task *was, const struct md_task *is)
{
	if (!md_task_has_volumes(is ? is : was))
		return false;
	if (!was || !is)
		return true;
	return md_task_wanted(was) != md_task_wanted(is) || md_task_ended(was) != md_task_ended(is);
}

void standbys_event(struct standbys *b, const struct store_event *ev)
{
	switch (ev->object) {
	case STORE_TASK:
		if (task_change_matters(ev->old, ev->new))
			b->due = 0;
		break;
	case STORE_NODE:
	case STORE_SERVICE:
	case STORE_VOLUME:
	case STORE_MOVE:
		b->due = 0;
		break;
	default:
		break;
	}
}

void standbys_report(struct standbys *b, const char *node, const struct wire_moved *r)
{
	bool ended = r->done || r->error;
	if (!ended || b->errors.count >= ERRORS_MAX)
		return;

	CLEAN_FREE char *key = xasprintf("%s %s", node, r->id);
	free(map_put(&b->errors, key, mover_clean_text(r->error ? r->error : "")));
	b->due = 0;
}
