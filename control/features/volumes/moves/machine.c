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
#include "control/features/volumes/copies/plan.h"
#include "control/features/volumes/moves/mover.h"
#include "control/features/volumes/moves/requests.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/model/objects/levels.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"

#define SHORT_PASS_BYTES (4u << 20)
#define ROUNDS_MAX 8                /* passes, after which the tasks stop however much they write */
#define FRESH_NS (2 * NS_PER_SEC)   /* after a pass, within which the tasks may stop without another */
#define SILENT_NS (60 * NS_PER_SEC) /* without a report, after which a pass has failed */
#define SILENT_LAST_NS (15 * NS_PER_SEC)
#define STOPS_MAX 3      /* in vain, after which the move pauses */
#define PASSES_AT_ONCE 2 /* from one node */
#define RETRY_MAX_NS (64 * NS_PER_SEC)
#define START_NS (300 * NS_PER_SEC)
#define KEEP_NS (3600 * NS_PER_SEC) /* for which a move that has ended is listed */

struct run {
	struct mover *mv;
	const struct md_move *m;
	const struct md_node *from, *to;               /* NULL: removed */
	struct VEC(const struct md_task *) users;      /* on the source, and not ended */
	struct VEC(const struct md_task *) successors; /* with the move's mark, and not to be removed */
	char waits[2 * SCHED_TEXT_MAX];                /* the first thing that it waits for in this step */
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
	m->retry_at = r->mv->now + (NS_PER_SEC << (m->failures < 6 ? m->failures : 6));
	m->failures++;
}

static void pass_begin(struct run *r)
{
	struct md_move *m = edit(r);
	m->pass++;
	for (size_t i = 0; i < m->volumes.n; i++)
		m->generation = MAX(m->generation + !!m->generation,
		                    volume_next_generation(r->mv->tx, volume_get(r->mv->tx, m->volumes.v[i])));
	m->passed = false;
	m->since = r->mv->now;
	m->sent_before = m->sent_bytes;
	m->done_bytes = m->sent_bytes = 0;
}

static const struct md_task *current(const struct run *r, const void *task)
{
	return store_tx_get(r->mv->tx, STORE_TASK, ((const struct md_meta *)task)->id);
}

static void find_tasks(struct run *r)
{
	struct store_list l = store_tasks_of_node(r->mv->s, r->m->to.s);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t =
			streq(((const struct md_task *)l.v[i])->move, r->m->meta.id) ? current(r, l.v[i]) : NULL;
		if (t && t->desired_state < MD_TASK_REMOVE)
			vec_push(&r->successors, t);
	}
	l = md_move_open(r->m) ? store_tasks_of_node(r->mv->s, r->m->from.s) : (struct store_list){ 0 };
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = current(r, l.v[i]);
		if (t && !md_task_ended(t) && t->status.state >= MD_TASK_ASSIGNED && !*t->move &&
		    move_takes(r->mv->s, r->m, t))
			vec_push(&r->users, t);
	}
}

static void drop_successors(struct run *r)
{
	for (size_t i = 0; i < r->successors.len; i++)
		orch_stop_task(r->mv->orch, r->successors.data[i]->meta.id, MD_TASK_REMOVE);
	r->successors.len = 0;
}

static bool is_there(const struct md_node *n)
{
	return n->status.state == MD_NODE_READY && !n->description.leaving;
}

/* The node that cannot take part now, or NULL. */
static const struct md_node *absent_node(const struct run *r)
{
	return !is_there(r->from) ? r->from : !is_there(r->to) ? r->to : NULL;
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

/* Stores the target's report about the pass that runs. A leader counts silence from when it first looked. */
static enum outcome pass_follow(struct run *r, int64_t silent_ns)
{
	struct mover *mv = r->mv;
	struct mover_heard *h = map_get(&mv->heard, r->m->meta.id);
	if (!h) {
		h = XNEW(struct mover_heard);
		h->at = mv->now;
		map_put(&mv->heard, r->m->meta.id, h);
	}
	if (h->at > mv->now || (absent_node(r) && r->m->state == MD_MOVE_COPYING))
		h->at = mv->now;
	const struct wire_moved *said = h->last.pass == r->m->pass ? &h->last : NULL;
	if (said && (said->total_bytes != r->m->total_bytes || said->done_bytes != r->m->done_bytes ||
	             said->sent_bytes != r->m->sent_bytes)) {
		struct md_move *m = edit(r);
		m->total_bytes = said->total_bytes;
		m->done_bytes = said->done_bytes;
		m->sent_bytes = said->sent_bytes;
	}
	bool ended = said && (said->error || (said->done && (r->m->state != MD_MOVE_FINISHING || has_arrived(r))));
	if (!ended && !is_due(r, (h->at > r->m->since ? h->at : r->m->since) + silent_ns))
		return PASS_RUNS;
	struct md_move *m = edit(r);
	m->passed = true;
	m->since = mv->now;
	if (ended && !said->error) {
		m->rounds++;
		/* Why the tasks were stopped in vain stays on show until they have moved. */
		if (!m->stops) {
			str_set(&m->error, NULL);
			m->failures = 0;
		}
		return PASS_DONE;
	}
	CLEAN_FREE char *silent = xasprintf("node %s has not reported on the copy for %d s",
	                                    r->to->description.hostname, (int)(silent_ns / NS_PER_SEC));
	m->rounds = 0;
	fail(r, ended ? said->error : silent);
	return PASS_FAILED;
}

/* Would another pass leave the last one much less to do? */
static bool passes_converged(const struct run *r)
{
	const struct md_move *m = r->m;
	if (!m->rounds || r->mv->now - m->since > FRESH_NS)
		return false;
	return m->sent_bytes <= SHORT_PASS_BYTES || m->rounds >= ROUNDS_MAX ||
	       (m->rounds > 1 && m->sent_bytes > m->sent_before / 2);
}

/* The other moves from the same node: those that hold their tasks, or those whose pass runs. */
static size_t others(const struct run *r, bool holding)
{
	size_t n = 0;
	for (size_t i = 0; i < r->mv->ids.len; i++) {
		const struct md_move *o = mover_move(r->mv, i);
		if (!o || streq(o->meta.id, r->m->meta.id) || !ID_EQ(o->from, r->m->from))
			continue;
		const struct md_node *to = store_get(r->mv->s, STORE_NODE, o->to.s);
		n += holding ? md_move_holds(o)
		             : o->state == MD_MOVE_COPYING && o->pass && !o->passed && to && is_there(to);
	}
	return n;
}

/* ---- successors ---- */

/* The service of a task that needs a successor, else NULL. A job's run ends by itself, and a global task stays. */
static const struct md_service *service_to_follow(const struct run *r, const struct md_task *t)
{
	const struct md_service *s = store_tx_get(r->mv->tx, STORE_SERVICE, t->service.s);
	return s && md_task_wanted(t) && md_service_mode_of(&s->spec) == MD_MODE_REPLICATED ? s : NULL;
}

static bool same_slot(const struct md_task *a, const struct md_task *b)
{
	return ID_EQ(a->service, b->service) && a->slot == b->slot;
}

/* A successor has to be the newest task of its slot, and to have the service's spec. */
static bool is_of_use(const struct run *r, const struct md_task *next)
{
	bool follows = false;
	for (size_t i = 0; i < r->users.len; i++) {
		const struct md_task *t = r->users.data[i];
		const struct md_service *s = same_slot(t, next) ? service_to_follow(r, t) : NULL;
		if (s && (next->spec_version.index != s->spec_version.index ||
		          (t->meta.created_at > next->meta.created_at && t->meta.created_at <= r->mv->now)))
			return false;
		follows = follows || s;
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

static void sort_out_successors(struct run *r)
{
	for (size_t i = r->successors.len; i-- > 0;) {
		const struct md_task *t = r->successors.data[i];
		/* One that has no node's room is made again, so that the attempts count as failures. */
		bool no_room = t->status.state < MD_TASK_ASSIGNED && t->status.err && *t->status.err &&
		               is_there(r->to) && is_due(r, t->meta.created_at + 10 * NS_PER_SEC);
		if (is_of_use(r, t) && !no_room)
			continue;
		if (no_room || (md_task_ended(t) && t->desired_state <= MD_TASK_RUNNING))
			successor_failed(r, t);
		orch_stop_task(r->mv->orch, t->meta.id, MD_TASK_REMOVE);
		vec_remove(&r->successors, i);
	}
}

/* Gives each task a successor, and notes for which one the move waits. */
static void prepare_successors(struct run *r)
{
	const char *host = r->to->description.hostname;
	for (size_t i = 0; i < r->users.len; i++) {
		const struct md_task *t = r->users.data[i], *next = successor_of(r, t);
		const struct md_service *s = service_to_follow(r, t);
		if (!s && t->job_iteration && t->desired_state == MD_TASK_RUNNING)
			wait_for(r, "the run of job %s to end", t->service_name);
		if (s && !next && is_due(r, r->m->retry_at)) {
			struct md_task *made = orch_new_task(r->mv->orch, s, t->slot, r->m->to.s, MD_TASK_READY);
			mesh_id_set(made->move, r->m->meta.id);
			for (size_t k = 0; k < r->m->volumes.n && store_level(r->mv->s) >= MD_STAMPS_LEVEL; k++)
				LIST_ADD(&made->copies)->name = xstrdup(r->m->volumes.v[k]);
			vec_push(&r->successors, next = made);
		}
		if (!s || (next && next->status.state >= MD_TASK_READY))
			continue;
		const char *why = next ? next->status.err : r->m->error;
		wait_for(r, "%s.%llu to be prepared on %s%s%s", t->service_name, (unsigned long long)t->slot, host,
		         why && *why ? ": " : "", why ? why : "");
	}
}

/* ---- the states ---- */

/* Services may have changed since the move began. False: it has more volumes now, or the target does not suit them. */
static bool group_is_whole(struct run *r)
{
	struct move_group g;
	struct mesh_err err = { 0 };
	move_group_init(&g, r->mv->tx, r->m->from.s, &r->m->volumes);
	int rc = move_group_check(&g, r->mv->tx, &err);
	if (!rc)
		rc = move_group_fits(&g, r->mv->tx, r->to, &err);
	for (size_t i = r->m->volumes.n; i < g.volumes.n && !rc; i++)
		if (move_of(r->mv->s, g.volumes.v[i], NULL))
			rc = mesh_fail(&err, MESH_E_CONFLICT, "its tasks also need %s, which is in another move",
			               g.volumes.v[i]);
	bool grown = g.volumes.n > r->m->volumes.n;
	if (rc) {
		fail(r, err.msg);
	} else if (grown) {
		for (size_t i = r->m->volumes.n; i < g.volumes.n; i++)
			strs_add(&edit(r)->volumes, g.volumes.v[i]);
		edit(r)->rounds = 0;
		drop_successors(r); /* they do not know that these volumes arrive */
	}
	move_group_fini(&g);
	return !rc && !grown;
}

/* Was the copy to be the empty one that the user has allowed in place of all others? */
static bool follows_forget(const struct md_volume *v, const struct md_volume_copy *unmade)
{
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (c != unmade && (!c->old || c->moved))
			return false;
	return v->chosen && !unmade->created_at;
}

/*
 * A service is bound to a node when a task is sent there, and that task may end before it has made the volume. Such a
 * volume fails every pass, so it leaves the move, and its services are free. False: no volume is left.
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
		v->forgotten |= follows_forget(v, md_volume_copy_on(v, r->m->from.s));
		volume_copy_drop(mv->tx, v, r->m->from.s);
		if (r->m->volumes.n == 1) {
			move_cancel(mv->tx, r->m->meta.id,
			            "no task has made the volume yet, so there is nothing to move");
			return false;
		}
		struct str_list *names = &edit(r)->volumes;
		free(names->v[i]);
		memmove(names->v + i, names->v + i + 1, (--names->n - i) * sizeof(*names->v));
	}
	return true;
}

/* An update limits how many tasks are down, so the move lets it finish the slot that it is replacing. */
static void mind_update(struct run *r, const struct md_task *t)
{
	const struct md_service *s = service_to_follow(r, t);
	int state = s && s->update_status ? s->update_status->state : MD_UPDATE_NONE;
	if (state != MD_UPDATE_UPDATING && state != MD_UPDATE_ROLLBACK_STARTED)
		return;
	struct store_list l = store_tasks_of_service(r->mv->s, s->meta.id);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *o = current(r, l.v[i]);
		const struct md_node *n = o ? store_get(r->mv->s, STORE_NODE, o->node.s) : NULL;
		bool up = o && o->desired_state == MD_TASK_RUNNING && o->status.state == MD_TASK_RUNNING;
		if (n && is_there(n) && o->slot != t->slot && !*o->move && !md_task_ended(o) && !up)
			wait_for(r, "the update of %s.%llu", o->service_name, (unsigned long long)o->slot);
	}
}

static void stop_tasks(struct run *r)
{
	enter(r, MD_MOVE_STOPPING);
	edit(r)->stopped_at = r->successors.len ? r->mv->now : 0;
	for (size_t i = 0; i < r->users.len; i++)
		if (md_task_wanted(r->users.data[i]))
			orch_stop_task(r->mv->orch, r->users.data[i]->meta.id, MD_TASK_SHUTDOWN);
}

static void copying(struct run *r)
{
	const struct md_node *absent = absent_node(r);
	bool runs = r->m->pass && !r->m->passed && pass_follow(r, SILENT_NS) == PASS_RUNS;
	sort_out_successors(r);
	if (absent) {
		wait_for(r, "node %s, which is %s", absent->description.hostname,
		         absent->description.leaving ? "shutting down"
		                                     : md_node_state_names.names[absent->status.state]);
		return;
	}
	if (!runs && r->m->failures && !drop_unmade(r))
		return;
	prepare_successors(r);
	for (size_t i = 0; i < r->users.len; i++)
		mind_update(r, r->users.data[i]);
	if (others(r, true))
		wait_for(r, "another move from %s to end", r->from->description.hostname);
	/* The first pass does not wait for successors. Later ones would only be out of date when these are prepared. */
	if (runs || !r->m->rounds)
		*r->waits = '\0';
	if (runs || *r->waits || !is_due(r, r->m->retry_at))
		return;
	bool converged = passes_converged(r);
	if (!converged && others(r, false) >= PASSES_AT_ONCE)
		wait_for(r, "other copies from %s to end", r->from->description.hostname);
	else if (!group_is_whole(r))
		return;
	else if (converged)
		stop_tasks(r);
	else
		pass_begin(r);
}

/* The tasks were stopped in vain. A new pass takes back the order of the last one. */
static void go_back(struct run *r)
{
	struct md_move *m = edit(r);
	drop_successors(r);
	m->stops++;
	m->rounds = 0;
	m->retry_at = r->mv->now + 5 * NS_PER_SEC * m->stops;
	enter(r, m->stops < STOPS_MAX ? MD_MOVE_COPYING : MD_MOVE_PAUSED);
	pass_begin(r);
}

static bool node_went(struct run *r)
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
	if (node_went(r))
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
	if (node_went(r))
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
	struct store_list l = store_tasks_of_node(r->mv->s, r->m->to.s);
	const struct md_task *late = NULL, *failed = NULL;
	for (size_t i = 0; i < l.n && r->m->stopped_at; i++) {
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
		                  t->status.err && *t->status.err ? t->status.err : "see meshctl service ps");
	else if (r->m->stopped_at)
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

/* Why an open move has lost its sense, or NULL. Caller frees. */
static char *obstacle(const struct run *r)
{
	if (!r->from || !r->to)
		return xasprintf("node %s was removed", r->from ? r->m->to.s : r->m->from.s);
	for (size_t i = 0; i < r->m->volumes.n; i++) {
		const struct md_volume *v = volume_get(r->mv->tx, r->m->volumes.v[i]);
		const struct md_volume_copy *from = md_volume_copy_on(v, r->m->from.s),
					    *to = md_volume_copy_on(v, r->m->to.s);
		if (!from || from->old)
			return xasprintf("the copy of %s on %s is not the one in use any more", r->m->volumes.v[i],
			                 r->from->description.hostname);
		if (to && to->services.n)
			return xasprintf("service %s has begun to use the volume %s on %s", to->services.v[0],
			                 r->m->volumes.v[i], r->to->description.hostname);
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
	m->stopped_at = m->stopped_at > now ? now : m->stopped_at;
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
	CLEAN_FREE char *why = md_move_open(m) ? obstacle(&r) : NULL;
	if (why) {
		move_cancel(mv->tx, id, why);
		r.m = store_tx_get(mv->tx, STORE_MOVE, id);
	}
	check_times(&r);
	find_tasks(&r);
	states[r.m->state](&r);
	r.m = store_tx_get(mv->tx, STORE_MOVE, id);
	if (r.m && !streq(r.m->waits ? r.m->waits : "", r.waits))
		str_set(&edit(&r)->waits, *r.waits ? r.waits : NULL);
	vec_fini(&r.users);
	vec_fini(&r.successors);
}
