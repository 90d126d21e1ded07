/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/copies/plan.h"

#include <sys/param.h>

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "control/features/volumes/copies/advice.h"
#include "control/features/volumes/copies/generations.h"
#include "control/features/volumes/copies/replicas.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/model/nodes/reboot.h"
#include "control/model/objects/cluster.h"
#include "control/model/volumes/plugins.h"
#include "control/model/volumes/stamp.h"
#include "control/features/volumes/copies/members.h"

#define HOSTS_NAMED_MAX 3

void volume_plan_wait(struct volume_plan *p, struct volume_wait why)
{
	if (p->why.text.len)
		buf_fini(&why.text);
	else
		p->why = why;
}

/* ---- volumes that bind ---- */

static bool several_in_use(const struct claimed_volume *cv)
{
	size_t n = 0;
	for (size_t i = 0; i < claim_copies(cv); i++)
		if (md_volume_copy_in_use(&cv->v->copies.v[i]))
			n++;
	return n > 1;
}

static void require(struct volume_plan *p, const struct claimed_volume *cv, const char *node)
{
	const char *host = claim_hostname(cv->tx, cv->v, node);
	const struct md_volume_copy *c = md_volume_copy_on(cv->v, node);
	if (c && c->missing)
		volume_plan_wait(p, advice_missing(cv->tx, cv->name, host));

	/* A node that is away may have made a pass after its last report. */
	bool compares = claim_can_check(claim_node(cv->tx, node)) && !p->takeover;
	const struct md_volume_copy *ahead = compares ? md_volume_ahead(cv->v, c) : NULL;
	if (ahead)
		volume_plan_wait(p, advice_behind(volume_word(cv->tx, cv->name), host, ahead));

	if (!ID_EMPTY(p->node) && !streq(p->node.s, node)) {
		volume_plan_wait(p, advice_apart(p, cv, node));
		return;
	}

	mesh_id_set(p->node.s, node);
	str_set(&p->hostname, host);
	strs_add_once(&p->volumes, cv->name);
	if (c && strs_has(&c->services, cv->claim->service->spec.name))
		p->bound = true;
	if (cv->together)
		p->replicas_of = cv->claim->service->spec.name;
	if (several_in_use(cv))
		str_set(&p->from, store_node_ref(store_tx_base(cv->tx), node, host));
}

/* A node with an old or missing copy would refuse the task. */
static void avoid_old_copies(struct volume_plan *p, const struct claimed_volume *cv)
{
	for (size_t i = 0; i < claim_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		if ((c->role == COPY_CURRENT && !c->missing) || !claim_node(cv->tx, c->node.s))
			continue;

		strs_add_once(&p->avoid, c->node.s);
		if (!p->old)
			p->old = xstrdup(cv->name);
	}
}

/* Lists the empty copies that their nodes have to check again, because a report is up to ten seconds old. */
static void list_unchecked_copies(struct volume_plan *p, const struct claimed_volume *cv)
{
	const struct md_stamp *asked = md_stamp_named(&cv->claim->task->copies, cv->name);
	for (size_t i = 0; i < claim_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		if (c->role != COPY_CURRENT || !c->empty || !claim_can_check(claim_node(cv->tx, c->node.s)))
			continue;
		/* A copy that another service uses counts as filled, until tasks keep failing on it. */
		if (claim_used_by_another(cv, c) && !claim_never_filled(cv, c))
			continue;
		if (asked && c->on_disk >= asked->generation)
			continue;

		strs_add_once(&p->unchecked, cv->name);
		strs_add_once(&p->unchecked_on, c->node.s);
	}
}

/* The slot's last task may have written the folder just now, so its node has to look again. */
static void list_unchecked_folder(struct volume_plan *p, const struct claimed_volume *cv)
{
	const struct md_task *last = claim_last_started(cv);
	const struct md_stamp *asked = md_stamp_named(&cv->claim->task->copies, cv->name);

	for (size_t i = 0; i < claim_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		/* The last task may have been deleted. */
		bool may_be_last = last ? ID_EQ(last->node, c->node) : c->reported;
		if (!may_be_last || c->role != COPY_CURRENT || c->missing ||
		    !claim_can_check(claim_node(cv->tx, c->node.s)))
			continue;
		if (asked && c->on_disk >= asked->generation)
			continue;

		strs_add_once(&p->unchecked, cv->name);
		strs_add_once(&p->unchecked_on, c->node.s);
	}
}

/* A task may save its data when it stops, so its node is asked after that. */
static bool has_stopping_user(const struct store_tx *tx, const char *name, const char *node)
{
	struct store_list here = store_tasks_of_node(store_tx_base(tx), node);
	for (size_t i = 0; i < here.n; i++) {
		const struct md_task *t = store_tx_get(tx, STORE_TASK, ((const struct md_meta *)here.v[i])->id);
		bool stops = t && t->desired_state > MD_TASK_RUNNING && !md_task_ended(t);
		if (stops && t->status.state >= MD_TASK_STARTING && md_task_mounts(t, name, MD_MOUNTS_WRITABLE))
			return true;
	}
	return false;
}

void volume_plan_check(const struct volume_plan *p, struct store_tx *tx, struct md_task *t)
{
	for (size_t i = 0; i < p->unchecked.n; i++) {
		if (folder_is_name(p->unchecked.v[i]) && has_stopping_user(tx, p->unchecked.v[i], p->unchecked_on.v[0]))
			continue;

		struct md_volume *v = volume_edit(tx, p->unchecked.v[i]);
		if (!md_stamp_named(&t->copies, v->name))
			*LIST_ADD(&t->copies) =
				(struct md_stamp){ xstrdup(v->name), .generation = volume_next_generation(tx, v) };

		LIST_EACH(&v->copies, struct md_volume_copy, c)
			if (c->role == COPY_CURRENT && strs_has(&p->unchecked_on, c->node.s))
				c->generation = MAX(c->generation, md_stamp_named(&t->copies, v->name)->generation);
	}
}

static bool is_later(const struct md_volume_copy *a, const struct md_volume_copy *b)
{
	if ((a->role == COPY_STANDBY) != (b->role == COPY_STANDBY))
		return a->role == COPY_STANDBY;
	if (a->role == COPY_STANDBY)
		return a->taken_at > b->taken_at;
	return a->generation > b->generation;
}

/* Returns NULL if no node has an old copy with data. */
static const struct md_volume_copy *latest_old_copy(const struct claimed_volume *cv)
{
	const struct md_volume_copy *best = NULL;
	for (size_t i = 0; i < claim_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		if (c->role == COPY_CURRENT || !md_volume_copy_has_data(c) || !claim_node(cv->tx, c->node.s))
			continue;
		if (!best || is_later(c, best))
			best = c;
	}
	return best;
}

/* No copy is in use. An old one with data must not be passed over without the user's word. */
static void check_old_copies(struct volume_plan *p, const struct claimed_volume *cv)
{
	/* A service that is bound to a copy that was never made has been allowed an empty one already. */
	if (md_volume_copy_of(cv->v, cv->claim->service->spec.name))
		return;
	for (size_t i = 0; i < claim_copies(cv); i++)
		if (cv->v->copies.v[i].role == COPY_CURRENT && claim_used_by_another(cv, &cv->v->copies.v[i]))
			return;

	const struct md_volume_copy *c = latest_old_copy(cv);
	if (c && !cv->v->forgotten)
		volume_plan_wait(p, advice_gone(cv, c));
}

/* Nothing says which of several copies with data is the service's, so the user has to. */
static void check_rivals(struct volume_plan *p, const struct claimed_volume *cv)
{
	CLEAN_VEC struct advice_holders holders = { 0 };
	for (size_t i = 0; i < claim_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		if (claim_is_candidate(cv, c))
			vec_push(&holders, ((struct advice_holder){ c->node.s, c->size, c->written_at }));
	}

	if (holders.len > 1)
		volume_plan_wait(p, advice_several(cv->tx, cv->v, cv->claim->service->spec.name, &holders));
}

static bool slot_was_assigned(const struct volume_claim *c)
{
	for (size_t i = 0; i < c->earlier.n; i++) {
		const struct md_task *t = c->earlier.v[i];
		if (t->slot == c->task->slot && t->status.state >= MD_TASK_ASSIGNED)
			return true;
	}
	return false;
}

/* A service from before the upgrade may have left its data on a node that has not reported since. */
static void check_unknown_nodes(struct volume_plan *p, const struct claimed_volume *cv)
{
	const struct store *s = store_tx_base(cv->tx);
	bool new_service = cv->claim->service->meta.created_at >= store_cluster(s)->volumes_since;
	bool user_decided = cv->v && (cv->v->forgotten || cv->v->chosen);
	if (new_service || user_decided || slot_was_assigned(cv->claim))
		return;

	CLEAN_STRS struct str_list hosts = { 0 };
	const char *node = NULL;
	STORE_EACH(s, STORE_NODE, struct md_node, stored) {
		const struct md_node *n = claim_node(cv->tx, stored->meta.id);
		if (!claim_node_is_unknown(cv, n))
			continue;

		node = n->meta.id;
		if (hosts.n < HOSTS_NAMED_MAX)
			strs_add(&hosts, claim_hostname(cv->tx, NULL, node));
		else if (hosts.n == HOSTS_NAMED_MAX)
			strs_add(&hosts, "...");
	}

	if (hosts.n == 1 && !claim_best_copy(cv))
		require(p, cv, node);
	else if (hosts.n)
		volume_plan_wait(p, advice_unknown(cv->name, &hosts));
}

/* ---- volumes that give a preference ---- */

static int by_preference(const void *x, const void *y)
{
	const struct md_volume_copy *a = *(const struct md_volume_copy *const *)x;
	const struct md_volume_copy *b = *(const struct md_volume_copy *const *)y;
	bool a_bound = a->services.n > 0;
	bool b_bound = b->services.n > 0;

	if (a_bound != b_bound)
		return a_bound ? -1 : 1;
	if (a->empty != b->empty)
		return a->empty ? 1 : -1;
	if (a->written_at != b->written_at)
		return a->written_at > b->written_at ? -1 : 1;
	if (a != b)
		return a < b ? -1 : 1;
	return 0;
}

static void prefer_copies(struct volume_plan *p, const struct claimed_volume *cv)
{
	if (p->prefer.n)
		return; /* The first volume with copies decides. */

	CLEAN_FREE const struct md_volume_copy **v = xcalloc(claim_copies(cv) + 1, sizeof(*v));
	size_t n = 0;
	for (size_t i = 0; i < claim_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		/* A folder is not reported yet if a task that shares it has just got its node. */
		bool exists = c->reported || folder_is_name(cv->name);
		if (c->role == COPY_CURRENT && exists && claim_failures_on(cv, c->node.s) < CLAIM_FAILURES_MAX)
			v[n++] = c;
	}

	qsort(v, n, sizeof(*v), by_preference);
	for (size_t i = 0; i < n; i++)
		strs_add(&p->prefer, v[i]->node.s);
}

static void prefer_last(struct volume_plan *p, const struct claimed_volume *cv)
{
	const struct md_task *t = claim_last_started(cv);
	if (!t || !ID_EMPTY(p->last))
		return;

	const struct md_volume_copy *c = md_volume_copy_on(cv->v, t->node.s);
	if (c && c->role != COPY_CURRENT)
		return;
	if (claim_failures_on(cv, t->node.s) < CLAIM_FAILURES_MAX)
		p->last = t->node;
}

/* Replicas that leave an empty copy go where those of another service have gone. */
static void follow_others(struct volume_plan *p, const struct claimed_volume *cv)
{
	for (size_t i = 0; i < claim_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		const struct md_node *n = claim_node(cv->tx, c->node.s);
		if (strs_has(&c->services, cv->claim->service->spec.name) || !claim_used_by_another(cv, c))
			continue;

		if (claim_can_check(n) && sched_node_matches(&cv->claim->task->spec, n)) {
			require(p, cv, c->node.s);
			return;
		}
	}
}

/* ---- a claim ---- */

static void add_required(struct volume_plan *p, const struct claimed_volume *cv)
{
	const struct md_node *late = generations_awaited(store_tx_base(cv->tx), cv->v, &cv->claim->task->spec);
	const char *home = claim_home(cv);
	if (late)
		volume_plan_wait(p, advice_restored(cv, late, home));

	const struct md_volume_copy *heir = md_volume_heir(cv->v);
	const struct md_volume_copy *lost = heir ? md_volume_current(cv->v) : NULL;
	if (heir && heir->takeover > MD_TAKEOVER_TRIED)
		volume_plan_wait(p, advice_recalled(cv->name, lost ? lost->hostname : "NODE", heir));

	if (lost && streq(home, lost->node.s)) {
		p->takeover = true;
		require(p, cv, heir->node.s);
	} else if (home) {
		require(p, cv, home);
		if (claim_leaves_own_copy(cv))
			list_unchecked_copies(p, cv);
	} else {
		avoid_old_copies(p, cv);
		check_old_copies(p, cv);
		list_unchecked_copies(p, cv);
		prefer_copies(p, cv);
	}

	/* A copy that the service is not known to have used may be an earlier state of what another node has. */
	const struct md_volume_copy *c = home ? md_volume_copy_on(cv->v, home) : NULL;
	if ((!c || !c->services.n) && !folder_is_name(cv->name))
		check_unknown_nodes(p, cv);
	check_rivals(p, cv);
}

static void add_use(struct volume_plan *p, const struct claimed_volume *cv, enum md_affinity affinity)
{
	switch (affinity) {
	case MD_AFFINITY_REQUIRED:
		add_required(p, cv);
		break;
	case MD_AFFINITY_PREFERRED:
		avoid_old_copies(p, cv);
		if (cv->together)
			follow_others(p, cv);
		prefer_last(p, cv);
		prefer_copies(p, cv);
		break;
	case MD_AFFINITY_NONE:
		avoid_old_copies(p, cv);
		break;
	}
}

/* Do several members have this one name for a copy each? That lasts when the service is scaled to one. */
static bool is_copy_for_each(const struct claimed_volume *cv, const struct md_volume_use *use)
{
	if (!use->of_member)
		return false;

	for (size_t i = 0; i < claim_copies(cv); i++)
		if (member_other_owns(cv, &cv->v->copies.v[i]))
			return true;
	return !use->own;
}

static void add_copy_of_member(struct volume_plan *p, const struct claimed_volume *cv)
{
	const struct md_volume_copy *own = member_own_copy(cv);
	if (own) {
		require(p, cv, own->node.s);
		p->bound = true;
		return;
	}

	CLEAN_VEC struct former_copies former = { 0 };
	member_former_copies(cv, &former);
	if (former.len > 1)
		volume_plan_wait(p, advice_former_members(cv, &former));
	if (former.len) {
		require(p, cv, former.data[0].copy->node.s);
		p->bound = true;
		return;
	}

	for (size_t i = 0; i < claim_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		if (member_slot_has(cv, c))
			strs_add_once(&p->prefer, c->node.s);
		if (!member_other_owns(cv, c))
			continue;

		strs_add_once(&p->avoid, c->node.s);
		str_set(&p->taken, cv->name);
	}
	add_use(p, cv, MD_AFFINITY_PREFERRED);
}

void volume_plan_add(struct volume_plan *p, const struct store_tx *tx, const struct volume_claim *c)
{
	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_task_volume_uses(c->service, c->task, &uses);
	replicas_settle(tx, c->service, &uses);

	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		const struct claimed_volume cv = { tx, c, use->name, volume_get(tx, use->name), use->together };
		/* The scheduler knows which nodes have a plugin's volume. */
		if (md_volume_plugin(cv.v, c->service->spec.name))
			continue;

		if (is_copy_for_each(&cv, use))
			add_copy_of_member(p, &cv);
		else
			add_use(p, &cv, use->affinity);
	}
}

/* Has one of the plan's named volumes failed over or moved from this node, or does it now? */
static bool has_left(const struct volume_plan *p, const struct store_tx *tx, const char *node)
{
	for (size_t i = 0; i < p->volumes.n; i++) {
		const struct md_volume *v = volume_get(tx, p->volumes.v[i]);
		if (!v || folder_is_name(v->name))
			continue;

		const struct md_volume_copy *c = md_volume_copy_on(v, node);
		if (c && p->takeover && c == md_volume_current(v))
			return true;
		if (c && (copy_role_follows(c->role) || c->role == COPY_DIVERGED))
			return true;
	}
	return false;
}

static bool is_file_on(const struct md_volume *v, const char *node)
{
	const struct md_volume_copy *c = md_volume_copy_on(v, node);
	return c && c->file;
}

void volume_plan_add_folders(struct volume_plan *p, const struct store_tx *tx, const struct volume_claim *c)
{
	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	volume_add_task_folders(tx, c->service, c->task, &uses);
	replicas_settle(tx, c->service, &uses);

	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		const struct claimed_volume cv = { tx, c, use->name, volume_get(tx, use->name), use->together };
		const char *home = claim_home(&cv);

		/* A path without data does not hold a task back whose volumes are elsewhere. */
		if (use->binds_if_written && !use->shipped && !ID_EMPTY(p->node))
			continue;
		if (use->binds_if_written && ID_EMPTY(p->node))
			list_unchecked_folder(p, &cv);

		/* A folder has no standby, and a move may have gone without it. So it stays behind when a volume goes. */
		bool stays_behind = home && !streq(home, p->node.s) && has_left(p, tx, home);
		if (is_copy_for_each(&cv, use))
			add_copy_of_member(p, &cv);
		else if (!stays_behind)
			add_use(p, &cv, use->affinity);
		else if (use->writes && !is_file_on(cv.v, home))
			strs_add_once(&p->left_behind, use->path);
	}
}

void volume_plan_fini(struct volume_plan *p)
{
	strs_clear(&p->volumes);
	strs_clear(&p->avoid);
	strs_clear(&p->prefer);
	strs_clear(&p->left_behind);
	free(p->from);
	free(p->hostname);
	free(p->old);
	free(p->taken);
	strs_clear(&p->unchecked);
	strs_clear(&p->unchecked_on);
	buf_fini(&p->why.text);
	*p = (struct volume_plan){ 0 };
}
