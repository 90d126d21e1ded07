/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/moves/failover.h"

#include "control/features/volumes/copies/generations.h"
#include "control/features/volumes/moves/fences.h"
#include "control/manager/store/notices.h"
#include "control/manager/store/standby_ages.h"
#include "control/model/nodes/reboot.h"
#include "control/model/volumes/standby.h"

#define CLOCK_SLACK_NS (5 * NS_PER_SEC) /* The clocks of two leaders may differ by this much. */

static struct md_volume_copy *edit_copy(struct store_tx *tx, const char *name, const char *node)
{
	return volume_copy_edit(volume_edit(tx, name), node);
}

/* ---- the clock ---- */

/* This manager may have been stopped while the clock was set back, so its own count may be too low then. */
static bool is_from_the_future(const struct mover *mv, const struct md_volume *stored)
{
	return stored->meta.updated_at > mv->now + CLOCK_SLACK_NS;
}

/* Returns the seen_at that gives the standby its age by today's wall clock. */
static int64_t true_seen_at(const struct mover *mv, const struct md_volume *stored, const struct md_volume_copy *c)
{
	if (is_from_the_future(mv, stored))
		return FAILOVER_AGE_UNKNOWN;

	const struct standby_ages *ages = mv->orch->standby_ages;
	int64_t age = ages ? standby_ages_get(ages, stored, c) : 0;
	if (!age || c->seen_at <= mv->now - age + FAILOVER_JITTER_NS)
		return c->seen_at;
	return MAX(mv->now - age, FAILOVER_AGE_UNKNOWN);
}

void failover_correct_ages(struct mover *mv)
{
	STORE_EACH(mv->s, STORE_VOLUME, struct md_volume, stored) {
		LIST_EACH(&stored->copies, const struct md_volume_copy, was) {
			const struct md_volume_copy *c =
				md_volume_copy_on(volume_get(mv->tx, stored->name), was->node.s);
			if (!c || c->role != COPY_STANDBY)
				continue;

			int64_t seen_at = true_seen_at(mv, stored, c);
			if (seen_at != c->seen_at)
				edit_copy(mv->tx, stored->name, c->node.s)->seen_at = seen_at;

			/* A pass does not change the volume's time, and the next one must count again. */
			if (is_from_the_future(mv, stored))
				store_tx_touch_version(mv->tx, volume_edit(mv->tx, stored->name));
		}
	}
}

/* ---- the conditions ---- */

int failover_check_setup(const struct store_tx *tx, const struct standby_set *set, struct mesh_err *err)
{
	const struct md_node *n = store_tx_get(tx, STORE_NODE, set->group.from.s);
	if (set->without)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "its tasks also need volume %s, which lacks " MD_LABEL_COPIES_FAILOVER "=auto",
		                 set->without);
	if (!n)
		return mesh_fail(err, MESH_E_CONFLICT, "a node that was removed may still run its tasks");

	for (size_t i = 0; i < set->group.volumes.n; i++)
		if (fence_check(n, set->group.volumes.v[i], err))
			return MESH_E_CONFLICT;
	return 0;
}

/*
 * A machine that has shut down in order is expected back with all its data, and so is one that may have. While it is
 * expected, due gets the end of that time.
 */
static int check_gone(const struct mover *mv, const struct md_node *n, int64_t *due, struct mesh_err *err)
{
	if (n->status.state != MD_NODE_DOWN)
		return mesh_fail(err, MESH_E_CONFLICT, "%s is not gone", md_node_name(n));
	if (!n->fence.silent_since || !fence_node_gone(mv, n))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "most nodes have not found the machine of %s silent, so its tasks may still run",
		                 md_node_name(n));

	bool may_reboot = n->description.leaving || n->unheard;
	int64_t back_by = n->fence.silent_since + MD_REBOOT_NS;
	if (!may_reboot || mv->now >= back_by)
		return 0;

	*due = MIN(*due, back_by);
	return mesh_fail(err, MESH_E_CONFLICT, "%s %s, and gets five minutes to come back", md_node_name(n),
	                 n->description.leaving ? "has shut down in order"
	                                        : "has not been heard since the managers booted");
}

/* The source's clock may be ahead, but no pass is later than the leader's news of it. */
static int check_fresh(const struct md_volume_copy *c, int64_t silent_since, int64_t max_age_ns, struct mesh_err *err)
{
	if (c->seen_at == FAILOVER_AGE_UNKNOWN)
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"the leader's clock was set back, so its files may be older than " MD_LABEL_COPIES_MAX_AGE);

	char age_text[CLOCK_TEXT_MAX], max_text[CLOCK_TEXT_MAX];
	int64_t taken_at = c->seen_at ? MIN(c->taken_at, c->seen_at) : c->taken_at;
	int64_t age = silent_since - taken_at;
	if (age <= max_age_ns)
		return 0;

	int64_t rounded_up = age - age % NS_PER_SEC + NS_PER_SEC;
	return mesh_fail(err, MESH_E_CONFLICT,
	                 "its files are %s older than the silence, and " MD_LABEL_COPIES_MAX_AGE " is %s",
	                 duration_format(rounded_up, age_text), duration_format(max_age_ns, max_text));
}

static int check_standbys(const struct mover *mv, const struct standby_set *set, int64_t silent_since,
                          struct mesh_err *err)
{
	const struct str_list *names = &set->group.volumes;
	const struct md_volume_copy *first = md_volume_standby(volume_get(mv->tx, names->v[0]));

	for (size_t i = 0; i < names->n; i++) {
		const struct md_volume *v = volume_get(mv->tx, names->v[i]);
		const struct md_volume_copy *c = md_volume_standby(v);
		if (!c || c->created_at != md_volume_current(v)->created_at)
			return mesh_fail(err, MESH_E_CONFLICT, "volume %s has no whole one", v->name);
		if (!ID_EQ(c->node, first->node) || c->taken_at != first->taken_at)
			return mesh_fail(err, MESH_E_CONFLICT, "those of %s and %s are not of one moment", names->v[0],
			                 v->name);
		if (check_fresh(c, silent_since, set->max_age_ns, err))
			return MESH_E_CONFLICT;
	}
	return 0;
}

static int check_failover(const struct mover *mv, const struct standby_set *set, int64_t *due, struct mesh_err *err)
{
	int rc = failover_check_setup(mv->tx, set, err);
	if (rc)
		return rc;

	const struct md_node *n = store_tx_get(mv->tx, STORE_NODE, set->group.from.s);
	rc = check_gone(mv, n, due, err);
	if (rc)
		return rc;

	return check_standbys(mv, set, n->fence.silent_since, err);
}

/* A failover gives up writes. So it needs a task that waits, and none that should keep running on the lost node. */
static bool is_needed(const struct mover *mv, const struct standby_set *set)
{
	bool awaited = false;
	for (size_t i = 0; i < set->group.volumes.n; i++) {
		const struct md_volume *v = volume_get(mv->tx, set->group.volumes.v[i]);
		if (volume_wanted_user(mv->s, v->name, set->group.from.s) || generations_awaited(mv->s, v, NULL))
			return false;
		if (!awaited)
			awaited = volume_awaited(mv->s, v->name);
	}
	return awaited;
}

/* ---- a takeover ---- */

/* The standbys that take over together have one node, one group and one generation. */
struct takeover {
	struct str_list volumes;
	node_id node;
	uint64_t generation;
	enum md_takeover state; /* This is the furthest of any of the copies. */
	bool used;              /* One of them has the generation on disk, so a task may have run. */
	bool unused;            /* All have the generation below on disk, so no task has run. */
};

static void takeover_init(struct takeover *t, const struct store_tx *tx, const struct md_volume_copy *heir)
{
	*t = (struct takeover){ .node = heir->node, .generation = heir->generation, .unused = true };
	STORE_EACH(store_tx_base(tx), STORE_VOLUME, struct md_volume, stored) {
		const struct md_volume_copy *c = md_volume_copy_on(volume_get(tx, stored->name), t->node.s);
		if (!c || !c->takeover || c->generation != t->generation || !streq(c->group, heir->group))
			continue;

		strs_add(&t->volumes, stored->name);
		t->state = MAX(t->state, c->takeover);
		if (c->on_disk == t->generation)
			t->used = true;
		if (c->on_disk != t->generation - 1)
			t->unused = false;
	}
}

/* A takeover skips one generation, with which the leader can later ask whether a task has run (failover.h). */
static void takeover_begin(struct store_tx *tx, const struct str_list *names)
{
	node_id node = md_volume_standby(volume_get(tx, names->v[0]))->node;
	uint64_t generation = 0;
	for (size_t i = 0; i < names->n; i++)
		generation = MAX(generation, volume_next_generation(tx, volume_get(tx, names->v[i])) + 1);

	for (size_t i = 0; i < names->n; i++) {
		struct md_volume_copy *c = edit_copy(tx, names->v[i], node.s);
		c->takeover = MD_TAKEOVER_ALLOWED;
		c->generation = generation;
		str_set(&c->group, names->v[0]);
	}
}

/* The volumes of a takeover have one moment, so one notice tells of all. */
static void announce(struct store_tx *tx, const struct takeover *t, const struct md_node *to)
{
	const struct md_volume *v = volume_get(tx, t->volumes.v[0]);
	const struct md_volume_copy *lost = md_volume_current(v);
	const struct md_volume_copy *heir = md_volume_copy_on(v, to->meta.id);
	char taken[CLOCK_TEXT_MAX];
	CLEAN_BUF struct buf names = { 0 };
	strs_put(&names, &t->volumes, ", ");

	notices_announce(tx, "volume", buf_str(&names), "failover",
	                 "it has failed over from %s to its standby on %s, which has the files of %s. Later writes are "
	                 "only in the old copy\nTo do: when that machine is back, save what you need of the old copy, "
	                 "and remove it; meshctl why says how",
	                 lost ? lost->hostname : "a lost node", md_node_name(to),
	                 clock_format(heir->taken_at - heir->taken_at % NS_PER_SEC, taken));
}

static void switch_copies(struct store_tx *tx, const struct takeover *t, const struct md_node *to)
{
	announce(tx, t, to);
	for (size_t i = 0; i < t->volumes.n; i++) {
		const struct md_volume_copy *lost = md_volume_current(volume_get(tx, t->volumes.v[i]));
		node_id from = lost ? lost->node : (node_id){ 0 };
		volume_switch(tx, t->volumes.v[i], from.s, to, COPY_DIVERGED);
	}
}

/* Does the proof still stand that the copies in use are not written? A node that was removed does not come back. */
static bool is_proven(const struct store_tx *tx, const struct takeover *t)
{
	for (size_t i = 0; i < t->volumes.n; i++) {
		const struct md_volume_copy *lost = md_volume_current(volume_get(tx, t->volumes.v[i]));
		if (!lost)
			return false;

		const struct md_node *n = store_tx_get(tx, STORE_NODE, lost->node.s);
		if (n && !n->fence.silent_since)
			return false;
	}
	return true;
}

static bool has_tasks(const struct store *s, const struct takeover *t)
{
	for (size_t i = 0; i < t->volumes.n; i++)
		if (volume_user(s, t->volumes.v[i], t->node.s))
			return true;
	return false;
}

static int next_state(const struct mover *mv, const struct takeover *t)
{
	switch (t->state) {
	case MD_TAKEOVER_ALLOWED:
		return is_proven(mv->tx, t) ? MD_TAKEOVER_ALLOWED : MD_TAKEOVER_NONE;
	case MD_TAKEOVER_TRIED:
		return is_proven(mv->tx, t) ? MD_TAKEOVER_TRIED : MD_TAKEOVER_STOPPING;
	case MD_TAKEOVER_STOPPING:
		return has_tasks(mv->s, t) ? MD_TAKEOVER_STOPPING : MD_TAKEOVER_ASKED;
	default:
		return t->unused ? MD_TAKEOVER_NONE : MD_TAKEOVER_ASKED;
	}
}

static void takeover_follow(struct mover *mv, const struct takeover *t)
{
	const struct md_node *to = store_tx_get(mv->tx, STORE_NODE, t->node.s);
	if (t->used && to) {
		switch_copies(mv->tx, t, to);
		return;
	}

	int state = next_state(mv, t);
	for (size_t i = 0; i < t->volumes.n; i++) {
		const char *name = t->volumes.v[i];
		if (md_volume_copy_on(volume_get(mv->tx, name), t->node.s)->takeover == state)
			continue;

		struct md_volume_copy *c = edit_copy(mv->tx, name, t->node.s);
		c->takeover = state;
		/* A task that was stopped may still be writing its stamp. */
		if (state == MD_TAKEOVER_NONE)
			volume_restamp(mv->tx, volume_edit(mv->tx, name), c);
	}
}

void failover_follow(struct mover *mv)
{
	CLEAN_STRS struct str_list seen = { 0 };
	STORE_EACH(mv->s, STORE_VOLUME, struct md_volume, stored) {
		const struct md_volume *v = store_tx_get(mv->tx, STORE_VOLUME, stored->meta.id);
		const struct md_volume_copy *heir = md_volume_heir(v);
		struct takeover t;
		if (!heir || strs_has(&seen, v->name) || generations_awaited(mv->s, v, NULL))
			continue;

		takeover_init(&t, mv->tx, heir);
		takeover_follow(mv, &t);
		strs_add_all(&seen, &t.volumes);
		strs_clear(&t.volumes);
	}
}

/* ---- a set ---- */

static void note_reason(struct store_tx *tx, const struct standby_set *set, const char *reason)
{
	for (size_t i = 0; i < set->group.volumes.n; i++) {
		const char *name = set->group.volumes.v[i];
		if (!streq(md_volume_current(volume_get(tx, name))->no_failover, reason))
			str_set(&edit_copy(tx, name, set->group.from.s)->no_failover, reason);
	}
}

int64_t failover_decide(struct mover *mv, const struct standby_set *set, bool lost)
{
	const struct str_list *names = &set->group.volumes;
	struct mesh_err err = { 0 };
	int64_t due = INT64_MAX;

	size_t allowed = 0;
	for (size_t i = 0; i < names->n; i++) {
		const struct md_volume_copy *heir = md_volume_heir(volume_get(mv->tx, names->v[i]));
		if (heir && heir->takeover > MD_TAKEOVER_ALLOWED)
			return due;
		if (heir)
			allowed++;
	}

	const char *refusal = NULL;
	bool begins = false;
	if (lost && set->failover) {
		if (check_failover(mv, set, &due, &err))
			refusal = err.msg;
		else
			begins = is_needed(mv, set);
	}

	note_reason(mv->tx, set, refusal);
	if (begins && allowed == names->n)
		return due;

	for (size_t i = 0; i < names->n; i++) {
		const struct md_volume_copy *heir = md_volume_heir(volume_get(mv->tx, names->v[i]));
		if (heir)
			edit_copy(mv->tx, names->v[i], heir->node.s)->takeover = MD_TAKEOVER_NONE;
	}
	if (begins)
		takeover_begin(mv->tx, names);
	return due;
}
