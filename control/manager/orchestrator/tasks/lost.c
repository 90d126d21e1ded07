/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/tasks/lost.h"

#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/budget.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/step/view.h"
#include "control/manager/orchestrator/tasks/restart.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/model/labels/pod.h"
#include "control/manager/orchestrator/gate/stop.h"

/* ---- absent nodes ---- */

struct absence {
	int64_t since;
	int64_t answered_at; /* Its machine counted as answering until then; 0: never. */
	struct md_absence last;
};

/* A node of which the dispatcher has said nothing is silent from now on. */
static struct absence *absence_of(struct orch *orch, const char *node, int64_t now)
{
	struct absence *a = map_get(&orch->absent, node);
	if (!a) {
		a = XNEW(struct absence);
		a->since = now;
		map_put(&orch->absent, node, a);
	}
	return a;
}

void orch_absent(struct orch *orch, const char *node, const struct md_absence *is, int64_t now)
{
	struct absence *a = absence_of(orch, node, now);
	bool news = a->last.unreached != is->unreached || a->last.excused != is->excused || a->last.left != is->left ||
	            a->last.missed != is->missed || a->last.answers != is->answers || a->last.unprobed != is->unprobed;
	orch->verdicts += !a->last.gone_ns != !is->gone_ns;
	if (a->last.answers || is->answers)
		a->answered_at = now;
	a->since = now - is->silent_ns;
	a->last = *is;
	if (news)
		orch_dirty_node(orch, node);
}

const struct md_absence *orch_absence(const struct orch *orch, const char *node)
{
	static const struct md_absence unknown;
	const struct absence *a = map_get(&orch->absent, node);
	return a ? &a->last : &unknown;
}

/* ---- when a service gives a node up ---- */

/* A task on an absent node serves as long as other nodes may reach it. */
static bool any_serves(struct orch *orch, const struct md_service *svc)
{
	struct store_list l = store_tasks_of_service(orch->s, svc->meta.id);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		const struct md_node *n = task_ready(t) ? sched_node(orch->sched, t->node.s) : NULL;
		if (n &&
		    (n->status.state == MD_NODE_READY || (n->status.state == MD_NODE_DISCONNECTED &&
		                                          !absence_of(orch, n->meta.id, orch->now)->last.unreached)))
			return true;
	}
	return false;
}

/* Does waiting cost the service all its clients, and a second task beside the first nothing? */
static bool is_urgent(struct orch *orch, const struct md_service *svc)
{
	return md_service_mode_of(&svc->spec) == MD_MODE_REPLICATED && !md_keeps_data(&svc->spec) &&
	       !service_is(svc, SERVICE_BOUND) && !any_serves(orch, svc);
}

static bool service_gives_up(struct reconcile *rec, const struct md_service *svc, const struct md_node *n)
{
	const struct absence *a = absence_of(rec->orch, n->meta.id, rec->orch->now);
	int64_t after = md_replace_after(&svc->spec.labels);
	bool down = n->status.state == MD_NODE_DOWN;
	int available = after == MD_REPLACE_NEVER ? n->spec.availability : md_node_available(n);
	if (down && (!after || a->last.left || available == MD_AVAIL_DRAIN))
		return true;
	if (a->last.excused || after == MD_REPLACE_NEVER)
		return false;
	if (!after)
		return a->last.unreached && is_urgent(rec->orch, svc);
	if (rec->orch->now - a->since >= after)
		return true;
	wake_at(rec, a->since + after);
	return false;
}

static bool is_mate(const struct reconcile *rec, const struct md_service *other)
{
	return !streq(other->meta.id, rec->svc->meta.id) && md_pod_same(&other->spec.labels, &rec->svc->spec.labels);
}

/* The tasks of a pod leave together, so its most patient service decides. */
static bool gives_up(struct reconcile *rec, const struct md_node *n)
{
	if (!service_gives_up(rec, rec->svc, n))
		return false;
	if (md_pod_name(&rec->svc->spec.labels))
		STORE_EACH(rec->orch->s, STORE_SERVICE, struct md_service, other)
			if (is_mate(rec, other) && !service_gives_up(rec, other, n))
				return false;
	return true;
}

/* The reason may lie in this service alone, such as the end of its last serving task. */
void lost_tell_pod(struct reconcile *rec)
{
	if (md_pod_name(&rec->svc->spec.labels))
		STORE_EACH(rec->orch->s, STORE_SERVICE, struct md_service, other)
			if (is_mate(rec, other))
				orch_dirty(rec->orch, other->meta.id);
}

/* ---- tasks that must not run twice ---- */

/* The node has not heard of a task that is younger than its silence. */
static bool may_have_started(struct orch *orch, const struct md_task *t)
{
	if (t->desired_state < MD_TASK_RUNNING || t->status.state < MD_TASK_ASSIGNED)
		return false;
	return t->status.state > MD_TASK_ASSIGNED ||
	       t->meta.created_at <= absence_of(orch, t->node.s, orch->now)->since;
}

/* Did the task run once when its node fell silent? It stays then, so that the service can be scaled back to it. */
static bool was_single(struct orch *orch, const struct md_service *svc, const struct md_task *t)
{
	if (md_service_mode_of(&svc->spec) != MD_MODE_REPLICATED)
		return false;
	if (t->was_single)
		return true;

	int64_t since = absence_of(orch, t->node.s, orch->now)->since;
	struct store_list all = store_tasks_of_service(orch->s, svc->meta.id);
	for (size_t i = 0; i < all.n; i++) {
		const struct md_task *other = all.v[i];
		if (other->slot != t->slot && other->meta.created_at <= MAX(since, t->meta.created_at))
			return false;
	}

	struct md_service single = *svc;
	single.spec.mode.replicated = &(struct md_replicated){ .replicas = { .set = true, .v = 1 } };
	return md_runs_once(&single);
}

/* The next leader does not know since when the node is silent, so the task keeps the answer of was_single. */
static void note_single(struct reconcile *rec, struct view *v, bool unheard)
{
	bool single = unheard && v->t->was_single;
	if (unheard && md_service_wanted(rec->svc) > 1)
		single = was_single(rec->orch, rec->svc, v->t);
	if (single == v->t->was_single || store_level(rec->orch->s) < STORE_LEVEL_DATA)
		return;
	if (budget_defers(rec->orch, rec->m->id))
		return;

	struct md_task *e = orch_edit_task(rec->orch, v->t->meta.id);
	e->was_single = single;
	v->t = e;
}

static bool runs_once(struct orch *orch, const struct md_service *svc, const struct md_task *t)
{
	return svc && may_have_started(orch, t) &&
	       (md_runs_once(svc) || task_is(orch, svc, t, TASK_BOUND) || was_single(orch, svc, t));
}

/* The tasks of a pod stay together. */
static bool pod_runs_once(struct orch *orch, const struct md_task *t)
{
	if (!md_pod_name(&t->service_labels))
		return false;

	struct store_list here = store_tasks_of_node(orch->s, t->node.s);
	for (size_t i = 0; i < here.n; i++) {
		const struct md_task *mate = here.v[i];
		if (md_pod_mates(t, mate) && md_task_wanted(mate) &&
		    runs_once(orch, store_get(orch->s, STORE_SERVICE, mate->service.s), mate))
			return true;
	}
	return false;
}

/* A task that was given up stays so, also if its machine answers again. */
static bool was_replaced(const struct slot *s, const struct view *v)
{
	if (md_task_wanted(v->t))
		return false;

	for (const struct view *later = v + 1; later < s->v + s->n; later++)
		if (later->t->desired_state == MD_TASK_RUNNING || later->t->known || md_task_exited(later->t))
			return true;
	return false;
}

/* Does the machine of the absent node still count as running? A user who drains it gives its tasks up. */
static bool machine_runs(struct reconcile *rec, const struct md_node *n)
{
	const struct absence *a = absence_of(rec->orch, n->meta.id, rec->orch->now);
	if (a->last.left || md_node_available(n) == MD_AVAIL_DRAIN)
		return false;
	if (a->last.answers || a->last.unprobed)
		return true;

	int64_t after = md_replace_after(&rec->svc->spec.labels);
	if (!a->answered_at || after == MD_REPLACE_NEVER || rec->orch->now - a->answered_at >= after)
		return false;
	wake_at(rec, a->answered_at + after);
	return after > 0;
}

/* decided maps the ids of nodes to the answers of gives_up. */
static void mark_view(struct reconcile *rec, const struct slot *s, struct view *v, struct map *decided)
{
	static char yes, no;
	const char *node = v->t->node.s;

	v->lost = !v->node && *node;
	if (!v->node || md_task_ended(v->t))
		return;

	bool absent = md_node_absent(v->node);
	bool unheard = absent || orch_absence(rec->orch, node)->missed;
	note_single(rec, v, unheard);
	if (!unheard)
		return;
	if (absent && !map_has(decided, node))
		map_put(decided, node, gives_up(rec, v->node) ? &yes : &no);

	bool once = !was_replaced(s, v) && (runs_once(rec->orch, rec->svc, v->t) || pod_runs_once(rec->orch, v->t));
	v->lost = map_get(decided, node) == &yes && !(once && machine_runs(rec, v->node));
	v->held = once && !v->lost && !v->node->description.leaving;
}

void lost_mark(struct reconcile *rec)
{
	CLEAN_MAP struct map decided = { 0 };
	VEC_EACH(&rec->slots, const struct slot, s)
		for (size_t i = 0; i < s->n; i++)
			mark_view(rec, s, &s->v[i], &decided);
}

bool lost_holds(struct reconcile *rec, const struct slot *s)
{
	const struct view *v = s->outdated ?: s->stranded;
	if (!v || !v->held || (s->good && s->good->t->desired_state == MD_TASK_RUNNING))
		return false;

	if (rec->updating && !rec->waits && md_node_absent(v->node)) {
		const char *ref = store_node_ref(rec->orch->s, v->t->node.s, NULL);
		CLEAN_FREE char *why = md_replace_why(rec->svc, v->t, v->node, ref);
		rec->waits = xasprintf("a task whose %s", why);
	}
	return true;
}

bool lost_awaited(const struct view *v)
{
	return v && v->node && md_node_absent(v->node) && !v->lost;
}

/* ---- tasks of removed services ---- */

/* Is the daemon out of reach, while its machine answers or has yet to be probed? */
static bool runs_unheard(const struct md_node *n, const struct md_absence *is)
{
	if (is->left || n->description.leaving || md_node_available(n) == MD_AVAIL_DRAIN)
		return false;
	return md_node_absent(n) ? is->answers || is->unprobed : is->missed;
}

static bool is_namesake(const struct md_service *svc, const struct md_task *t)
{
	return t->status.state >= MD_TASK_ASSIGNED && !md_task_ended(t) && streq(t->service_name, svc->spec.name);
}

static const struct md_task *unheard_namesake(struct orch *orch, const struct md_service *svc)
{
	MAP_FOREACH(&orch->absent, e) {
		const struct md_node *n = sched_node(orch->sched, e->key);
		if (!n || !runs_unheard(n, orch_absence(orch, e->key)))
			continue;

		struct store_list here = store_tasks_of_node(orch->s, e->key);
		for (size_t i = 0; i < here.n; i++)
			if (is_namesake(svc, here.v[i]) && may_have_started(orch, here.v[i]))
				return here.v[i];
	}
	return NULL;
}

/* A daemon that is back needs time to stop the task. */
static const struct md_task *stopping_namesake(struct orch *orch, const struct md_service *svc)
{
	MAP_FOREACH(&orch->services, e) {
		if (store_get(orch->s, STORE_SERVICE, e->key))
			continue;

		struct store_list left = store_tasks_of_service(orch->s, e->key);
		for (size_t i = 0; i < left.n; i++) {
			const struct md_task *t = left.v[i];
			const struct md_node *n = sched_node(orch->sched, t->node.s);
			if (is_namesake(svc, t) && n && !md_node_absent(n))
				return t;
		}
	}
	return NULL;
}

const struct md_task *lost_namesake(struct orch *orch, const struct md_service *svc)
{
	if (!svc || !md_runs_once(svc))
		return NULL;

	bool waited = false;
	struct store_list own = store_tasks_of_service(orch->s, svc->meta.id);
	for (size_t i = 0; i < own.n; i++) {
		const struct md_task *t = own.v[i];
		/* A service that has begun has given the old task up, also if its machine answers again. */
		if (t->status.state >= MD_TASK_ASSIGNED)
			return NULL;
		waited = waited || t->status.cause == CAUSE_AWAITS_NAMESAKE;
	}

	const struct md_task *old = unheard_namesake(orch, svc);
	return !old && waited ? stopping_namesake(orch, svc) : old;
}

/* ---- the restart policy ---- */

static bool is_job(const struct reconcile *rec)
{
	return rec->mode >= MD_MODE_REPLICATED_JOB;
}

/* May the task have run, and does its restart policy allow none after it? */
static bool is_final(struct reconcile *rec, const struct slot *s, const struct md_task *t)
{
	return t->desired_state >= MD_TASK_RUNNING && t->desired_state < MD_TASK_REMOVE &&
	       t->status.state >= MD_TASK_ASSIGNED && orch_task_current(rec->orch, rec->svc, t) &&
	       !restart_follows(rec, s, t);
}

bool lost_keep_history(struct reconcile *rec, struct slot *s, struct view *v)
{
	bool stopped = v->t->desired_state > MD_TASK_RUNNING;
	if (!s->num || v != &s->v[s->n - 1] || (stopped && !is_job(rec)) || !is_final(rec, s, v->t))
		return false;
	struct md_task *e = orch_edit_task(rec->orch, v->t->meta.id);
	e->status.state = MD_TASK_ORPHANED;
	e->status.timestamp = e->meta.updated_at = rec->orch->now;
	str_set(&e->status.message, "node removed");
	e->status.cause = CAUSE_NODE_REMOVED;
	str_set(&e->status.err, "outcome unknown: its node was removed, and its restart policy allows no other task");
	v->t = e;
	view_force(rec, v, MD_STOP_LOST, MD_TASK_SHUTDOWN);
	return true;
}

bool lost_with_node(const struct md_task *t)
{
	return t->status.state == MD_TASK_ORPHANED && t->status.cause == CAUSE_NODE_REMOVED;
}

bool lost_ends_slot(struct reconcile *rec, const struct slot *s)
{
	const struct md_task *t = s->last ? s->last->t : NULL;
	return t && (lost_with_node(t) || (is_job(rec) && !md_task_has_result(t))) && is_final(rec, s, t);
}

enum lost_task lost_decide(struct reconcile *rec, const struct slot *s)
{
	const struct view *v = s->stranded;
	if (!v || !v->node)
		return LOST_REPLACE;
	bool drains = md_node_available(v->node) == MD_AVAIL_DRAIN;
	if (!(is_job(rec) || (v->lost && !drains)) || !is_final(rec, s, v->t))
		return LOST_REPLACE;
	if (!is_job(rec))
		return LOST_KEEP;
	/* A job's next run waits for this task, unless the job says for how long, or the task has a node of its own. */
	return v->lost && !drains && s->num && !md_replace_after(&rec->svc->spec.labels) ? LOST_KEEP : LOST_STOP;
}
