/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The states of one move.
 *
 *   COPYING    passes, until one is short and the successors are prepared  -> STOPPING
 *   STOPPING   until no task has the volumes                               -> FINISHING
 *   FINISHING  the last pass; the transaction that ends it also switches   -> STARTING
 *              the copy in use and hands the successors to the orchestrator
 *   STARTING   until they run                                              -> DONE
 *
 * Before the switch the source's copy is the one in use, and nothing changes it but its tasks. So any trouble in STOPPING or
 * FINISHING leads back to COPYING, where the orchestrator starts the tasks on the source again. The number of the pass grows
 * with that, so a late report of the last pass counts for nothing.
 */
#include <stdarg.h>
#include <stdio.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/features/volumes/copies/binding.h"
#include "control/features/volumes/copies/plan.h"
#include "control/features/volumes/moves/mover.h"
#include "control/features/volumes/moves/requests.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/manager/orchestrator/gate/stop.h"

#define SHORT_PASS_BYTES (4u << 20)
#define ROUNDS_MAX 8                /* After so many passes the tasks stop, however much they write. */
#define FRESH_NS (2 * NS_PER_SEC)   /* For so long after a pass, the tasks may stop without another. */
#define SILENT_NS (60 * NS_PER_SEC) /* A pass has failed after so long without a report. */
#define SILENT_LAST_NS (15 * NS_PER_SEC)
#define STOPS_MAX 3      /* A move pauses when it has stopped its tasks in vain so often. */
#define PASSES_AT_ONCE 2 /* The limit is for each source node. */
#define RETRY_DOUBLINGS 6
#define RETRY_MAX_NS (NS_PER_SEC << RETRY_DOUBLINGS)
#define RETRY_PER_STOP_NS (5 * NS_PER_SEC)
#define NO_ROOM_NS (10 * NS_PER_SEC) /* A successor waits so long for room on the target. */
#define START_NS (300 * NS_PER_SEC)
#define KEEP_NS (3600 * NS_PER_SEC) /* A move that has ended stays listed for so long. */

struct run {
	struct mover *mv;
	const struct md_move *m;
	const struct md_node *from, *to;               /* A node that was removed is NULL. */
	struct VEC(const struct md_task *) users;      /* These tasks are on the source, and have not ended. */
	struct VEC(const struct md_task *) successors; /* These have the move's mark, and are not to be removed. */
	char waits[2 * SCHED_TEXT_MAX]; /* This is the first thing that the move waits for in this step. */
};

/* ---- small steps ---- */

static struct md_move *edit(struct run *r)
{
	struct md_move *m = store_tx_edit(r->mv->tx, STORE_MOVE, r->m->meta.id);
	r->m = m;
	return m;
}

static void enter(struct run *r, enum md_move_state state)
{
	struct md_move *m = edit(r);
	m->state = state;
	m->since = r->mv->now;
}

/* Has the time come? If not, a step follows then. */
static bool is_due(struct run *r, int64_t at)
{
	if (at > r->mv->now && at < r->mv->wake)
		r->mv->wake = at;
	return at <= r->mv->now;
}

MESH_PRINTF(2, 3) static void wait_for(struct run *r, const char *format, ...)
{
	va_list ap;
	va_start(ap, format);
	if (!*r->waits)
		vsnprintf(r->waits, sizeof(r->waits), format, ap);
	va_end(ap);
}

/* The next attempt follows after 1 s, 2 s, 4 s and so on, up to about a minute. */
static void fail(struct run *r, const char *why)
{
	struct md_move *m = edit(r);
	str_set(&m->error, why);
	m->retry_at = r->mv->now + (NS_PER_SEC << MIN(m->failures, RETRY_DOUBLINGS));
	m->failures++;
}

static void pass_begin(struct run *r)
{
	struct md_move *m = edit(r);
	m->pass++;

	for (size_t i = 0; i < m->volumes.n; i++) {
		uint64_t next = volume_next_generation(r->mv->tx, volume_get(r->mv->tx, m->volumes.v[i]));
		m->generation = MAX(m->generation + 1, next);
	}

	m->passed = false;
	m->since = r->mv->now;
	m->sent_before = m->sent_bytes;
	m->done_bytes = m->sent_bytes = 0;
}

/* Returns the task with the changes of this step, or NULL if that has deleted it. */
static const struct md_task *current(const struct run *r, const struct md_task *stored)
{
	return store_tx_get(r->mv->tx, STORE_TASK, stored->meta.id);
}

static void find_successors(struct run *r)
{
	struct store_list l = store_tasks_of_node(r->mv->s, r->m->to.s);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *stored = l.v[i];
		if (!streq(stored->move, r->m->meta.id))
			continue;

		const struct md_task *t = current(r, stored);
		if (t && t->desired_state < MD_TASK_REMOVE)
			vec_push(&r->successors, t);
	}
}

static void find_users(struct run *r)
{
	struct store_list l = store_tasks_of_node(r->mv->s, r->m->from.s);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = current(r, l.v[i]);
		if (!t || md_task_ended(t) || t->status.state < MD_TASK_ASSIGNED)
			continue;
		if (!*t->move && move_takes(r->mv->s, r->m, t))
			vec_push(&r->users, t);
	}
}

static bool has_error(const struct md_task *t)
{
	return t->status.err && *t->status.err;
}

static void drop_successor(struct run *r, const struct md_task *t)
{
	(void)gate_stop_together(r->mv->orch, &(struct stop){ MD_STOP_SPARE, t }, 1, MD_TASK_REMOVE);
}

static void drop_successors(struct run *r)
{
	for (size_t i = 0; i < r->successors.len; i++)
		drop_successor(r, r->successors.data[i]);
	r->successors.len = 0;
}

static bool is_present(const struct md_node *n)
{
	return n->status.state == MD_NODE_READY && !n->description.leaving;
}

/* Returns the node that cannot take part now, or NULL. */
static const struct md_node *absent_node(const struct run *r)
{
	if (!is_present(r->from))
		return r->from;
	if (!is_present(r->to))
		return r->to;
	return NULL;
}

/* ---- passes ---- */

enum outcome { PASS_RUNS, PASS_FAILED, PASS_DONE };

/* Has the target found the copies of the last pass on its disk? */
static bool has_arrived(const struct run *r)
{
	for (size_t i = 0; i < r->m->volumes.n; i++) {
		const struct md_volume_copy *c =
			md_volume_copy_on(volume_get(r->mv->tx, r->m->volumes.v[i]), r->m->to.s);
		if (!c || c->missing || !c->on_disk || c->on_disk != r->m->generation)
			return false;
	}
	return true;
}

/* Returns what the target has said last, and when. A leader counts silence from its own first step with the move. */
static const struct mover_heard *last_heard(struct run *r)
{
	struct mover *mv = r->mv;
	struct mover_heard *h = map_get(&mv->heard, r->m->meta.id);
	if (!h) {
		h = XNEW(struct mover_heard);
		h->at = mv->now;
		map_put(&mv->heard, r->m->meta.id, h);
	}

	bool awaits_node = absent_node(r) && r->m->state == MD_MOVE_COPYING;
	if (h->at > mv->now || awaits_node)
		h->at = mv->now;
	return h;
}

static void store_progress(struct run *r, const struct wire_moved *report)
{
	if (report->total_bytes == r->m->total_bytes && report->done_bytes == r->m->done_bytes &&
	    report->sent_bytes == r->m->sent_bytes)
		return;

	struct md_move *m = edit(r);
	m->total_bytes = report->total_bytes;
	m->done_bytes = report->done_bytes;
	m->sent_bytes = report->sent_bytes;
}

static enum outcome pass_done(struct run *r)
{
	struct md_move *m = edit(r);
	m->passed = true;
	m->since = r->mv->now;
	m->rounds++;

	/* If the tasks were stopped in vain, the reason stays visible until they have moved. */
	if (!m->stops) {
		str_set(&m->error, NULL);
		m->failures = 0;
	}
	return PASS_DONE;
}

static enum outcome pass_failed(struct run *r, const char *why)
{
	struct md_move *m = edit(r);
	m->passed = true;
	m->since = r->mv->now;
	m->rounds = 0;

	fail(r, why);
	return PASS_FAILED;
}

/* Stores the target's report about the pass that runs. The pass fails after silent_ns without a report. */
static enum outcome pass_follow(struct run *r, int64_t silent_ns)
{
	const struct mover_heard *heard = last_heard(r);
	const struct wire_moved *report = &heard->last;

	if (report->pass == r->m->pass) {
		store_progress(r, report);
		if (report->error)
			return pass_failed(r, report->error);
		if (report->done && (r->m->state != MD_MOVE_FINISHING || has_arrived(r)))
			return pass_done(r);
	}

	if (!is_due(r, MAX(heard->at, r->m->since) + silent_ns))
		return PASS_RUNS;

	CLEAN_FREE char *why = xasprintf("node %s has not reported on the copy for %d s", r->to->description.hostname,
	                                 (int)(silent_ns / NS_PER_SEC));
	return pass_failed(r, why);
}

/* Is it time to stop the tasks, because another pass would not shorten the last one much? */
static bool passes_converged(const struct run *r)
{
	const struct md_move *m = r->m;
	if (!m->rounds || r->mv->now - m->since > FRESH_NS)
		return false;

	bool stalled = m->rounds > 1 && m->sent_bytes > m->sent_before / 2;
	return m->sent_bytes <= SHORT_PASS_BYTES || m->rounds >= ROUNDS_MAX || stalled;
}

/* Is o, which may be NULL, another move from the same node? */
static bool is_sibling(const struct run *r, const struct md_move *o)
{
	return o && !streq(o->meta.id, r->m->meta.id) && ID_EQ(o->from, r->m->from);
}

static bool sibling_holds_tasks(const struct run *r)
{
	for (size_t i = 0; i < r->mv->ids.len; i++) {
		const struct md_move *o = mover_move(r->mv, i);
		if (is_sibling(r, o) && md_move_holds(o))
			return true;
	}
	return false;
}

static bool has_open_pass(const struct md_move *m)
{
	return m->pass && !m->passed;
}

static size_t siblings_copying(const struct run *r)
{
	size_t n = 0;
	for (size_t i = 0; i < r->mv->ids.len; i++) {
		const struct md_move *o = mover_move(r->mv, i);
		if (!is_sibling(r, o) || o->state != MD_MOVE_COPYING || !has_open_pass(o))
			continue;

		const struct md_node *to = store_get(r->mv->s, STORE_NODE, o->to.s);
		if (to && is_present(to))
			n++;
	}
	return n;
}

/* ---- successors ---- */

/* Returns the service of a task that needs a successor, or NULL. A job's run ends by itself, and a global task stays. */
static const struct md_service *service_to_follow(const struct run *r, const struct md_task *t)
{
	const struct md_service *s = store_tx_get(r->mv->tx, STORE_SERVICE, t->service.s);
	if (!s || !md_task_wanted(t) || md_service_mode_of(&s->spec) != MD_MODE_REPLICATED)
		return NULL;
	return s;
}

static bool same_slot(const struct md_task *a, const struct md_task *b)
{
	return ID_EQ(a->service, b->service) && a->slot == b->slot;
}

/* A successor has to be the newest task of its slot, and to have the service's spec. */
static bool is_valid_successor(const struct run *r, const struct md_task *next)
{
	bool follows = false;
	for (size_t i = 0; i < r->users.len; i++) {
		const struct md_task *t = r->users.data[i];
		const struct md_service *s = same_slot(t, next) ? service_to_follow(r, t) : NULL;
		if (!s)
			continue;

		bool overtaken = t->meta.created_at > next->meta.created_at && t->meta.created_at <= r->mv->now;
		if (overtaken || next->spec_version.index != s->spec_version.index)
			return false;
		follows = true;
	}
	return follows && md_task_wanted(next);
}

static void successor_failed(struct run *r, const struct md_task *t)
{
	CLEAN_FREE char *why =
		xasprintf("%s.%llu cannot run on %s: %s", t->service_name, (unsigned long long)t->slot,
	                  store_node_name(r->mv->s, t->node.s), t->status.err ? t->status.err : "it has ended");
	fail(r, why);
}

static const struct md_task *successor_of(const struct run *r, const struct md_task *t)
{
	for (size_t i = 0; i < r->successors.len; i++)
		if (same_slot(r->successors.data[i], t))
			return r->successors.data[i];
	return NULL;
}

/* Has the successor waited too long for room on the target? If it still waits, a step follows at the end of that time. */
static bool found_no_room(struct run *r, const struct md_task *t)
{
	if (t->status.state >= MD_TASK_ASSIGNED || !has_error(t) || !is_present(r->to))
		return false;
	return is_due(r, t->meta.created_at + NO_ROOM_NS);
}

static void drop_stale_successors(struct run *r)
{
	for (size_t i = r->successors.len; i-- > 0;) {
		const struct md_task *t = r->successors.data[i];
		/* A successor that finds no room is made again, so that the attempts count as failures. */
		bool no_room = found_no_room(r, t);
		if (is_valid_successor(r, t) && !no_room)
			continue;

		if (no_room || (md_task_ended(t) && t->desired_state <= MD_TASK_RUNNING))
			successor_failed(r, t);
		drop_successor(r, t);
		vec_remove(&r->successors, i);
	}
}

static const struct md_task *add_successor(struct run *r, const struct md_service *s, uint64_t slot)
{
	struct md_task *t = orch_new_task(r->mv->orch, s, slot, r->m->to.s, MD_TASK_READY);
	mesh_id_set(t->move, r->m->meta.id);
	for (size_t i = 0; i < r->m->volumes.n; i++)
		LIST_ADD(&t->copies)->name = xstrdup(r->m->volumes.v[i]);

	vec_push(&r->successors, t);
	return t;
}

/* Gives the task a successor, and has the move wait until that is prepared. */
static void prepare_successor(struct run *r, const struct md_task *t)
{
	const struct md_service *s = service_to_follow(r, t);
	if (!s) {
		if (t->job_iteration && t->desired_state == MD_TASK_RUNNING)
			wait_for(r, "the run of job %s to end", t->service_name);
		return;
	}

	const struct md_task *next = successor_of(r, t);
	if (!next && is_due(r, r->m->retry_at))
		next = add_successor(r, s, t->slot);
	if (next && next->status.state >= MD_TASK_READY)
		return;

	const char *why = next ? next->status.err : r->m->error;
	const char *colon = why && *why ? ": " : "";
	wait_for(r, "%s.%llu to be prepared on %s%s%s", t->service_name, (unsigned long long)t->slot,
	         r->to->description.hostname, colon, why ?: "");
}

/* ---- the states ---- */

/* The volumes of g begin with those of the move. */
static int check_group(const struct run *r, const struct move_group *g, struct mesh_err *err)
{
	int rc = move_group_check(g, r->mv->tx, err);
	if (rc)
		return rc;
	rc = move_group_fits(g, r->mv->tx, r->to, err);
	if (rc)
		return rc;

	for (size_t i = r->m->volumes.n; i < g->volumes.n; i++)
		if (move_of(r->mv->s, g->volumes.v[i]))
			return mesh_fail(err, MESH_E_CONFLICT, "its tasks also need %s, which is in another move",
			                 volume_word(r->mv->tx, g->volumes.v[i]));
	return 0;
}

/*
 * Finds the group again, because services may have changed since the move began. Returns false if the move has got more
 * volumes, or if the group cannot go to the target.
 */
static bool update_group(struct run *r)
{
	struct move_group g;
	move_group_init(&g, r->mv->tx, r->m->from.s, &r->m->volumes);
	bool grown = g.volumes.n > r->m->volumes.n;

	struct mesh_err err = { 0 };
	int rc = check_group(r, &g, &err);
	if (rc) {
		fail(r, err.msg);
	} else if (grown) {
		for (size_t i = r->m->volumes.n; i < g.volumes.n; i++)
			strs_add(&edit(r)->volumes, g.volumes.v[i]);
		edit(r)->rounds = 0;
		/* The successors do not know that these volumes arrive. */
		drop_successors(r);
	}

	move_group_fini(&g);
	return !rc && !grown;
}

/* Was the copy to be the empty one that the user has allowed in place of all others? */
static bool follows_forget(const struct md_volume *v, const struct md_volume_copy *unmade)
{
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (c != unmade && (c->role == COPY_CURRENT || c->role == COPY_MOVED))
			return false;
	return v->chosen && !unmade->created_at;
}

/*
 * A service is bound to a node when a task is sent there, and that task may end before it has made the volume. Such a
 * volume fails every pass, so it leaves the move, and its services are free. Returns false if no volume is left.
 */
static bool drop_unmade(struct run *r)
{
	struct mover *mv = r->mv;
	for (size_t i = r->m->volumes.n; i-- > 0;) {
		const char *name = r->m->volumes.v[i];
		if (md_volume_copy_on(volume_get(mv->tx, name), r->m->from.s)->reported ||
		    volume_user(mv->s, name, r->m->from.s))
			continue;

		struct md_volume *v = volume_edit(mv->tx, name);
		if (follows_forget(v, md_volume_copy_on(v, r->m->from.s)))
			v->forgotten = true;
		volume_copy_drop(mv->tx, v, r->m->from.s);

		if (r->m->volumes.n == 1) {
			move_cancel(mv->tx, r->m->meta.id,
			            "no task has made the volume yet, so there is nothing to move");
			return false;
		}

		struct str_list *names = &edit(r)->volumes;
		free(names->v[i]);
		names->n--;
		memmove(names->v + i, names->v + i + 1, (names->n - i) * sizeof(*names->v));
	}
	return true;
}

/* Does another move, which has met no trouble, take this task? */
static bool moves_too(const struct run *r, const struct md_task *t)
{
	for (size_t i = 0; i < r->mv->ids.len; i++) {
		const struct md_move *o = mover_move(r->mv, i);
		if (!o || streq(o->meta.id, r->m->meta.id) || o->state != MD_MOVE_COPYING || o->failures)
			continue;

		const struct md_node *to = store_get(r->mv->s, STORE_NODE, o->to.s);
		if (to && is_present(to) && ID_EQ(o->from, t->node) && move_takes(r->mv->s, o, t))
			return true;
	}
	return false;
}

/* A move that has a task which goes first waits for no other one, so no two wait for each other. */
static const struct md_task *first_of_other_moves(const struct run *r, const struct md_task *t)
{
	for (size_t i = 0; i < r->users.len; i++)
		if (gate_goes_first(r->mv->s, r->users.data[i]))
			return NULL;

	struct store_list l = store_tasks_of_service(r->mv->s, t->service.s);
	for (size_t i = 0; i < l.n; i++)
		if (gate_goes_first(r->mv->s, l.v[i]) && moves_too(r, l.v[i]))
			return l.v[i];
	return NULL;
}

struct stops VEC(struct stop);

static struct stops stops_of(const struct run *r)
{
	struct stops stops = { 0 };
	for (size_t i = 0; i < r->users.len; i++) {
		const struct md_task *t = r->users.data[i];
		if (md_task_wanted(t))
			vec_push(&stops, ((struct stop){ MD_STOP_MOVE, t, .first = first_of_other_moves(r, t) }));
	}
	return stops;
}

static void wait_for_gate(struct run *r)
{
	CLEAN_VEC struct stops stops = stops_of(r);
	VEC_EACH(&stops, const struct stop, stop) {
		const struct verdict verdict = gate_ask(r->mv->tx, stop);
		CLEAN_FREE char *what = gate_text(r->mv->s, stop->cause, &verdict);
		if (what)
			wait_for(r, "%s", what);
		if (verdict.until)
			(void)is_due(r, verdict.until);
	}
}

static void stop_tasks(struct run *r)
{
	CLEAN_VEC struct stops stops = stops_of(r);
	if (!gate_stop_together(r->mv->orch, stops.data, stops.len, MD_TASK_SHUTDOWN))
		return;

	enter(r, MD_MOVE_STOPPING);
	edit(r)->stopped_at = r->successors.len ? r->mv->now : 0;
}

/* Begins another pass, or stops the tasks for the last one. */
static void next_pass(struct run *r)
{
	bool converged = passes_converged(r);
	if (!converged && siblings_copying(r) >= PASSES_AT_ONCE) {
		wait_for(r, "other copies from %s to end", r->from->description.hostname);
		return;
	}
	if (!update_group(r))
		return;

	if (converged)
		stop_tasks(r);
	else
		pass_begin(r);
}

static void copying(struct run *r)
{
	const struct md_node *absent = absent_node(r);
	bool pass_runs = false;
	if (has_open_pass(r->m))
		pass_runs = pass_follow(r, SILENT_NS) == PASS_RUNS;
	drop_stale_successors(r);

	if (absent) {
		const char *state =
			absent->description.leaving ? "shutting down" : md_node_state_names.names[absent->status.state];
		wait_for(r, "node %s, which is %s", absent->description.hostname, state);
		return;
	}

	if (!pass_runs && r->m->failures) {
		bool volumes_left = drop_unmade(r);
		if (!volumes_left)
			return;
	}

	for (size_t i = 0; i < r->users.len; i++)
		prepare_successor(r, r->users.data[i]);
	wait_for_gate(r);
	if (sibling_holds_tasks(r))
		wait_for(r, "another move from %s to end", r->from->description.hostname);

	/* The first pass does not wait for successors. Later ones would only be out of date when these are prepared. */
	if (pass_runs || !r->m->rounds)
		*r->waits = '\0';
	if (pass_runs || *r->waits)
		return;

	if (is_due(r, r->m->retry_at))
		next_pass(r);
}

/* The tasks were stopped in vain. A new pass takes back the order of the last one. */
static void go_back(struct run *r)
{
	struct md_move *m = edit(r);
	drop_successors(r);
	m->stops++;
	m->rounds = 0;
	m->retry_at = r->mv->now + RETRY_PER_STOP_NS * m->stops;

	enter(r, m->stops < STOPS_MAX ? MD_MOVE_COPYING : MD_MOVE_PAUSED);
	pass_begin(r);
}

static bool go_back_if_absent(struct run *r)
{
	const struct md_node *absent = absent_node(r);
	if (!absent)
		return false;

	CLEAN_FREE char *why =
		xasprintf("node %s went away while the tasks were stopped", absent->description.hostname);
	fail(r, why);
	go_back(r);
	return true;
}

static void stopping(struct run *r)
{
	if (go_back_if_absent(r))
		return;
	if (r->users.len) {
		wait_for(r, "%s.%llu to end", r->users.data[0]->service_name,
		         (unsigned long long)r->users.data[0]->slot);
		return;
	}

	enter(r, MD_MOVE_FINISHING);
	pass_begin(r);
}

static void switch_copies(struct run *r)
{
	struct mover *mv = r->mv;
	for (size_t i = 0; i < r->m->volumes.n; i++)
		volume_switch(mv->tx, r->m->volumes.v[i], r->m->from.s, r->to, COPY_MOVED);

	for (size_t i = 0; i < r->successors.len; i++) {
		struct md_task *t = orch_edit_task(mv->orch, r->successors.data[i]->meta.id);
		*t->move = '\0';
		volume_plan_expect(mv->tx, t);
	}

	enter(r, MD_MOVE_STARTING);
	str_set(&edit(r)->error, NULL);
	edit(r)->failures = 0;
}

static void finishing(struct run *r)
{
	if (go_back_if_absent(r))
		return;

	enum outcome o = pass_follow(r, SILENT_LAST_NS);
	if (o == PASS_DONE)
		switch_copies(r);
	else if (o == PASS_FAILED)
		go_back(r);
}

/* The move only watches: the orchestrator starts the successors, and restarts those that fail. */
static void starting(struct run *r)
{
	/* A move without successors has nothing to wait for. */
	if (!r->m->stopped_at) {
		enter(r, MD_MOVE_DONE);
		return;
	}

	struct store_list l = store_tasks_of_node(r->mv->s, r->m->to.s);
	const struct md_task *late = NULL;
	const struct md_task *failed = NULL;
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (*t->move || t->job_iteration || !move_takes(r->mv->s, r->m, t))
			continue;

		if (md_task_wanted(t) && t->status.state < MD_TASK_RUNNING)
			late = t;
		if ((t->status.state == MD_TASK_FAILED || t->status.state == MD_TASK_REJECTED) &&
		    t->meta.created_at >= r->m->meta.created_at)
			failed = t;
	}

	if (late && !failed && !is_due(r, r->m->since + START_NS)) {
		wait_for(r, "%s.%llu to run", late->service_name, (unsigned long long)late->slot);
		return;
	}

	const struct md_task *t = failed ? failed : late;
	if (t)
		edit(r)->error =
			xasprintf("%s.%llu has not started there: %s", t->service_name, (unsigned long long)t->slot,
		                  has_error(t) ? t->status.err : "see meshctl service ps");
	else
		edit(r)->away_ns = r->mv->now - r->m->stopped_at;
	enter(r, MD_MOVE_DONE);
}

static void ended(struct run *r)
{
	if (r->successors.len)
		drop_successors(r);
	else if (is_due(r, r->m->since + KEEP_NS))
		store_tx_delete(r->mv->tx, STORE_MOVE, r->m->meta.id);
}

/* ---- a step ---- */

/* Returns why an open move has to be cancelled, or NULL. The caller frees it. */
static char *reason_to_cancel(const struct run *r)
{
	if (!r->from || !r->to)
		return xasprintf("node %s was removed", r->from ? r->m->to.s : r->m->from.s);

	for (size_t i = 0; i < r->m->volumes.n; i++) {
		const struct md_volume *v = volume_get(r->mv->tx, r->m->volumes.v[i]);
		const struct md_volume_copy *from = md_volume_copy_on(v, r->m->from.s);
		const struct md_volume_copy *to = md_volume_copy_on(v, r->m->to.s);
		if (!from || from->role != COPY_CURRENT)
			return xasprintf("the copy of %s on %s is not the one in use any more",
			                 volume_word(r->mv->tx, r->m->volumes.v[i]), r->from->description.hostname);
		if (to && to->members.n && !to->services.n)
			return xasprintf("service %s has begun to use the volume %s on %s", to->members.v->service,
			                 volume_word(r->mv->tx, r->m->volumes.v[i]), r->to->description.hostname);
		if (to && to->services.n)
			return xasprintf("service %s has begun to use the volume %s on %s", to->services.v[0],
			                 volume_word(r->mv->tx, r->m->volumes.v[i]), r->to->description.hostname);
	}
	return NULL;
}

/* After the clock was set back, times in the future would hold the move for as long. */
static void check_times(struct run *r)
{
	int64_t now = r->mv->now;
	if (r->m->since <= now && r->m->retry_at <= now + RETRY_MAX_NS)
		return;

	struct md_move *m = edit(r);
	m->since = m->retry_at = now;
	m->stopped_at = MIN(m->stopped_at, now);
}

void machine_decide(struct mover *mv, const struct md_move *m)
{
	static void (*const states[MD_MOVE_STATE_MAX])(struct run *) = {
		[MD_MOVE_COPYING] = copying,     [MD_MOVE_PAUSED] = drop_successors, [MD_MOVE_STOPPING] = stopping,
		[MD_MOVE_FINISHING] = finishing, [MD_MOVE_STARTING] = starting,      [MD_MOVE_DONE] = ended,
		[MD_MOVE_CANCELLED] = ended,
	};
	struct run r = { .mv = mv,
		         .m = m,
		         .from = store_tx_get(mv->tx, STORE_NODE, m->from.s),
		         .to = store_tx_get(mv->tx, STORE_NODE, m->to.s) };
	char id[MESH_ID_LEN + 1];
	mesh_id_set(id, m->meta.id);

	CLEAN_FREE char *why = md_move_open(m) ? reason_to_cancel(&r) : NULL;
	if (why) {
		move_cancel(mv->tx, id, why);
		r.m = store_tx_get(mv->tx, STORE_MOVE, id);
	}

	check_times(&r);
	find_successors(&r);
	if (md_move_open(r.m))
		find_users(&r);
	states[r.m->state](&r);

	r.m = store_tx_get(mv->tx, STORE_MOVE, id);
	if (r.m && !streq(r.m->waits, r.waits))
		str_set(&edit(&r)->waits, *r.waits ? r.waits : NULL);

	vec_fini(&r.users);
	vec_fini(&r.successors);
}
