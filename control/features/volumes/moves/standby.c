/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/moves/standby.h"

#include "control/features/volumes/copies/generations.h"
#include "control/features/volumes/moves/failover.h"
#include "control/features/volumes/moves/fences.h"
#include "control/model/nodes/reboot.h"
#include "control/model/objects/levels.h"
#include "control/model/objects/service.h"

#define ERRORS_MAX 4096

/* ---- labels ---- */

struct md_standby standby_wish_of_mount(const struct md_mount *m)
{
	struct md_standby wish = { 0 };
	if (m && m->volume)
		(void)md_standby_parse(&m->volume->labels, &wish, NULL); /* admission has said what is wrong */
	return wish;
}

static void find_labelled(const struct store *s, struct volume_services *out)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc) {
		const struct md_container_spec *c = svc->spec.task.container;
		for (size_t i = 0; c && i < c->mounts.n; i++)
			if (standby_wish_of_mount(&c->mounts.v[i]).given)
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
		if (!c->old && c->every_ns)
			return (struct md_standby){ true, c->every_ns, c->failover, c->max_age_ns };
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

static int admit_mount(const struct store *s, const struct md_mount *m, struct mesh_err *err)
{
	const struct md_driver *d = m->volume->driver;
	struct md_standby wish;
	if (md_standby_parse(&m->volume->labels, &wish, err))
		return MESH_E_INVALID;
	if (!wish.every_ns)
		return 0;
	if (!m->source || !*m->source || (d && (d->options.n || (d->name && *d->name && !streq(d->name, "local")))))
		return mesh_fail(err, MESH_E_INVALID,
		                 "only a named volume of the driver local without options can have a standby");
	if (store_level(s) < MD_STAMPS_LEVEL)
		return mesh_fail(err, MESH_E_CONFLICT, "standbys are kept when all managers run this version");
	if (wish.max_age_ns && store_level(s) < MD_PROOF_LEVEL)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "label " MD_LABEL_COPIES_MAX_AGE " takes effect when all managers run this version");
	return 0;
}

int standby_admit(const struct store *s, const struct md_service_spec *spec, const struct md_service *old,
                  struct mesh_err *err)
{
	const struct md_container_spec *c = spec->task.container, *was = old ? old->spec.task.container : NULL;
	for (size_t i = 0; c && i < c->mounts.n; i++) {
		const struct md_mount *m = &c->mounts.v[i];
		bool same = was && i < was->mounts.n && sch_equal(&md_mount_schema, m, &was->mounts.v[i]);
		int rc = m->volume && !same ? admit_mount(s, m, err) : 0;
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
	move_group_of(&set->group, tx, md_volume_current(v)->node.s, v->name);
	CLEAN_STRS struct str_list all = set->group.volumes;
	set->group.volumes = (struct str_list){ 0 };
	strs_sort(&all);
	for (size_t i = 0; i < all.n; i++) {
		const struct md_volume *member = volume_get(tx, all.v[i]);
		const struct md_volume_copy *c = md_volume_current(member);
		struct md_standby wish = wish_of(labelled, member);
		bool has = wish.every_ns && c && c->created_at && ID_EQ(c->node, set->group.from);
		if (has) {
			strs_add(&set->group.volumes, all.v[i]);
			set->every_ns = MIN(set->every_ns, wish.every_ns);
			set->max_age_ns = MIN(set->max_age_ns, md_standby_max_age(&wish));
			set->failover |= wish.failover;
		}
		if (!has || !wish.failover)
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

/* The node on which a standby of the set is being refreshed, or NULL. */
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
		count += c && c->standby;
	}
	return count;
}

/* A move would replace an empty volume, but a standby is not worth that. */
static int check_others(const struct store_tx *tx, const struct standby_set *set, const struct md_node *n,
                        struct mesh_err *err)
{
	for (size_t i = 0; i < set->group.volumes.n; i++) {
		const struct md_volume *v = volume_get(tx, set->group.volumes.v[i]);
		const struct md_volume_copy *c = md_volume_copy_on(v, n->meta.id);
		if (c && (c->missing || !(c->moved || c->standby) || c->created_at != md_volume_current(v)->created_at))
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "node %s has another copy of %s, which is kept until you remove it: meshctl "
			                 "volume rm --node %s %s",
			                 md_node_name(n), v->name, md_node_name(n), v->name);
	}
	return 0;
}

/* A node with an earlier copy comes first, then the one with the fewest standbys. NULL: err has the last refusal. */
static const struct md_node *choose(const struct store_tx *tx, const struct standby_set *set, struct mesh_err *err)
{
	const struct move_group *g = &set->group;
	const struct md_node *best = NULL;
	size_t least = SIZE_MAX;
	(void)mesh_fail(err, MESH_E_CONFLICT, "there is no other node");
	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n) {
		int64_t second =
			move_bytes(tx, &g->volumes, g->from.s); /* the next generation is made beside the last */
		if (streq(n->meta.id, g->from.s) || check_others(tx, set, n, err) || move_group_fits(g, tx, n, err) ||
		    move_group_space(g, tx, n, second, err))
			continue;
		size_t load =
			md_volume_copy_on(volume_get(tx, g->volumes.v[0]), n->meta.id) ? 0 : 1 + standbys_on(tx, n);
		if (load < least) {
			best = n;
			least = load;
		}
	}
	return best;
}

int standby_check(const struct store_tx *tx, const struct md_volume *v, struct mesh_err *err)
{
	CLEAN_VEC struct volume_services labelled = { 0 };
	const struct md_volume_copy *source = md_volume_current(v);
	struct standby_set set;
	if (!source)
		return mesh_fail(err, MESH_E_CONFLICT, "no single copy is in use");
	if (!source->created_at)
		return 0;
	find_labelled(store_tx_base(tx), &labelled);
	set_init(&set, tx, &labelled, v);
	const struct md_node *keeper = keeper_of(tx, &set);
	int rc = move_group_check(&set.group, tx, err);
	if (!rc && !(keeper && suits_services(&set, keeper)) && !choose(tx, &set, err))
		rc = MESH_E_CONFLICT;
	if (!rc && wish_of(&labelled, v).failover && md_volume_standby(v) && failover_check_setup(tx, &set, err))
		rc = mesh_wrap(err, MESH_E_CONFLICT, "it cannot take over by itself");
	set_fini(&set);
	return rc;
}

/* ---- keeping standbys ---- */

struct pass {
	struct standbys *b;
	struct mover *mv;
	struct store_tx *tx;
	struct volume_services labelled;
	struct map seen;   /* names of volumes */
	struct map fenced; /* id of a node -> struct str_list of the volumes that its fence is for */
};

void standby_order_id(const struct md_volume_copy *source, const struct md_volume_copy *standby,
                      char out[MESH_ID_LEN + 1])
{
	CLEAN_FREE char *text =
		xasprintf("%s %s %s", source->node.s, standby->node.s, standby->group ? standby->group : "");
	md_volume_id(text, out);
}

/* Has the node been down for longer than a reboot takes? If not, a step follows then. */
static bool is_long_down(struct pass *p, const struct md_node *n)
{
	int64_t at = n->meta.updated_at + MD_REBOOT_NS;
	if (n->status.state == MD_NODE_DOWN && at > p->mv->now)
		p->b->due = MIN(p->b->due, at);
	return n->status.state == MD_NODE_DOWN && at <= p->mv->now;
}

/* Ends the refreshing of all standbys but that on `keep`. They stay standbys unless they are spare. */
static void retire(struct pass *p, const char *name, const char *keep, bool spare)
{
	for (size_t i = volume_get(p->tx, name)->copies.n; i-- > 0;) {
		const struct md_volume_copy *was = &volume_get(p->tx, name)->copies.v[i];
		node_id node = was->node;
		bool spent = spare && !md_volume_copy_ahead(was, md_volume_current(volume_get(p->tx, name)));
		if (!was->standby || streq(node.s, keep) || (!spent && !was->refresh_ns))
			continue;
		struct md_volume *v = volume_edit(p->tx, name);
		volume_copy_set(&v->copies.v[i], spent ? COPY_MOVED : COPY_STANDBY);
		if (!v->copies.v[i].reported)
			volume_copy_drop(p->tx, v, node.s);
		else if (spent)
			volume_restamp(p->tx, v, &v->copies.v[i]);
	}
}

static void keep(struct pass *p, const struct standby_set *set, const char *name, const struct md_node *n)
{
	char id[MESH_ID_LEN + 1];
	struct md_volume *v = volume_edit(p->tx, name);
	struct md_volume_copy *c = volume_copy_add(v, n);
	if (!c->standby) {
		volume_copy_set(c, COPY_STANDBY);
		volume_restamp(p->tx, v, c);
	}
	c->created_at = md_volume_current(v)->created_at;
	c->refresh_ns = set->every_ns;
	str_set(&c->group, set->group.volumes.v[0]);
	standby_order_id(md_volume_current(v), c, id);
	CLEAN_FREE char *key = xasprintf("%s %s", n->meta.id, id);
	const char *said = map_get(&p->b->errors, key);
	if (said)
		str_set(&c->error, *said ? said : NULL);
	/* A report of the source with the new standby's pass is recent enough to show whether it lacks the last one's. */
	retire(p, name, n->meta.id, md_volume_standby(v) == c && !md_volume_copy_ahead(c, md_volume_current(v)));
}

/* A keeper that cannot take over any more is better than none. */
static void refresh(struct pass *p, const struct standby_set *set)
{
	const struct md_node *keeper = keeper_of(p->tx, set);
	if (move_group_check(&set->group, p->tx, NULL))
		return;
	if (keeper && check_others(p->tx, set, keeper, NULL))
		keeper = NULL;
	if (!keeper || !suits_services(set, keeper) || is_long_down(p, keeper)) {
		const struct md_node *other = choose(p->tx, set, NULL);
		keeper = other ? other : keeper;
	}
	for (size_t i = 0; i < set->group.volumes.n; i++)
		if (keeper)
			keep(p, set, set->group.volumes.v[i], keeper);
		else
			retire(p, set->group.volumes.v[i], "", false);
}

/* ---- a step ---- */

static bool is_lost(const struct pass *p, const struct md_volume_copy *c)
{
	const struct md_node *n = store_tx_get(p->tx, STORE_NODE, c->node.s);
	return !n || c->missing || n->status.state == MD_NODE_DOWN;
}

static bool has_standby(const struct md_volume *v)
{
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (c->standby)
			return true;
	return false;
}

static void decide_set(struct pass *p, const struct standby_set *set)
{
	const struct str_list *names = &set->group.volumes;
	bool lost = false, still = false, kept = false;
	for (size_t i = 0; i < names->n; i++) {
		const struct md_volume *v = volume_get(p->tx, names->v[i]);
		const struct md_move *m = mover_moving(p->mv, v->name);
		map_put(&p->seen, v->name, p);
		lost = lost || is_lost(p, md_volume_current(v));
		still = still || (m && md_move_holds(m)) || md_volume_heir(v);
		kept = kept || has_standby(v);
	}
	if (kept && !set->without)
		strs_add_all(MAP_ENSURE(&p->fenced, set->group.from.s, struct str_list), names);

	p->b->due = MIN(p->b->due, failover_decide(p->mv, set, lost));
	if (!lost && !still)
		refresh(p, set);
}

static void decide(struct pass *p, const struct md_volume *v)
{
	const struct md_volume_copy *source = md_volume_current(v), *standby = md_volume_standby(v),
				    *heir = md_volume_heir(v);
	bool wanted = wish_of(&p->labelled, v).every_ns;
	if (wanted && source && source->created_at) {
		struct standby_set set;
		set_init(&set, p->tx, &p->labelled, v);
		decide_set(p, &set);
		set_fini(&set);
		return;
	}

	const struct md_node *n = source ? store_tx_get(p->tx, STORE_NODE, source->node.s) : NULL;
	bool spare = !wanted && n && n->status.state == MD_NODE_READY &&
	             (!standby || standby->created_at == source->created_at);
	if ((!heir || heir->takeover == MD_TAKEOVER_ALLOWED) && !generations_awaited(p->mv->s, v, NULL))
		retire(p, v->name, "", spare);
}

static void names_free(struct str_list *names)
{
	strs_clear(names);
	free(names);
}

void standbys_step(struct standbys *b, struct mover *mv)
{
	struct pass p = { b, mv, .tx = mv->tx };
	if (b->due > mv->now && b->verdicts == mv->orch->verdicts)
		return;
	b->due = INT64_MAX;
	b->verdicts = mv->orch->verdicts;

	fences_judge(mv);
	failover_follow(mv);
	if (store_count(mv->s, STORE_VOLUME) && store_level(mv->s) >= MD_STAMPS_LEVEL) {
		find_labelled(mv->s, &p.labelled);
		STORE_EACH(mv->s, STORE_VOLUME, struct md_volume, stored) {
			const struct md_volume *v = store_tx_get(p.tx, STORE_VOLUME, stored->meta.id);
			if (v && !map_has(&p.seen, v->name))
				decide(&p, v);
		}
	}
	fences_order(p.tx, &p.fenced);

	vec_fini(&p.labelled);
	map_fini(&p.seen);
	map_fini_with(&p.fenced, names_free);
	standbys_fini(b);
}

void standbys_fini(struct standbys *b)
{
	map_fini_with(&b->errors, free);
}

void standbys_event(struct standbys *b, const struct store_event *ev)
{
	const struct md_task *was = ev->old, *is = ev->new;
	bool task =
		ev->object == STORE_TASK && md_task_has_volumes(is ? is : was) &&
		(!was || !is || md_task_wanted(was) != md_task_wanted(is) || md_task_ended(was) != md_task_ended(is));
	if (task || ev->object == STORE_NODE || ev->object == STORE_SERVICE || ev->object == STORE_VOLUME ||
	    ev->object == STORE_MOVE)
		b->due = 0;
}

void standbys_report(struct standbys *b, const char *node, const struct wire_moved *r)
{
	CLEAN_FREE char *key = xasprintf("%s %s", node, r->id);
	if ((!r->done && !r->error) || b->errors.count >= ERRORS_MAX)
		return;
	free(map_put(&b->errors, key, mover_clean_text(r->error ? r->error : "")));
	b->due = 0;
}
