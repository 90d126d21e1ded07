/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/tasks/lost.h"
#include "control/manager/orchestrator/tasks/restart.h"
#include "control/model/labels/cron.h"

int64_t orch_task_ended_at(const struct md_task *t)
{
	int64_t said = t->status.timestamp;
	return said >= t->meta.created_at && said <= t->meta.updated_at ? said : t->meta.updated_at;
}

static uint64_t run_of(const struct md_version *iteration)
{
	return iteration ? iteration->index : 0;
}

static struct slot_restarts *restarts_of(struct reconcile *rec, const struct slot *s)
{
	char key[SLOT_KEY_MAX];
	uint64_t run = rec->svc->job_status ? rec->svc->job_status->iteration.index : 0;
	struct slot_restarts *m = map_get(&rec->m->slots, slot_key(s->num, s->node, key));
	if (!m) {
		m = XNEW(struct slot_restarts);
		m->version = rec->svc->spec_version.index;
		m->run = run;
		map_put(&rec->m->slots, key, m);
		/* A new leader takes past restarts from the slot's history. */
		const struct md_task *before = NULL;
		for (size_t i = 0; i < s->n; i++) {
			const struct md_task *t = s->v[i].t;
			if (s->v[i].deleted || t->spec_version.index != m->version || run_of(t->job_iteration) != run)
				continue;
			if (before && (md_task_has_result(before) ||
			               !service_is(rec->svc, SERVICE_SLEEPS))) { /* a wake is no restart */
				struct restart r = { hash64(before->meta.id, MESH_ID_LEN), t->meta.created_at };
				vec_push(&m->restarts, r);
			}
			before = t;
		}
	}
	if (m->version != rec->svc->spec_version.index || m->run != run) { /* attempts of others do not count */
		m->version = rec->svc->spec_version.index;
		m->run = run;
		m->restarts.len = 0;
	}
	return m;
}

/* A job by the clock always has a limit, or a run that fails would take all of its later times. */
uint64_t restart_attempts(const struct md_task *t)
{
	const struct md_restart_policy *p = t->spec.restart;
	if (p && p->max_attempts.set && p->max_attempts.v)
		return p->max_attempts.v;
	return t->job_iteration && smap_get(&t->service_labels, MD_LABEL_CRON) ? MD_CRON_RESTARTS : 0;
}

void restart_note(struct reconcile *rec, const struct slot *s, const struct md_task *replaced)
{
	uint64_t attempts = restart_attempts(replaced);
	if (!attempts)
		return;
	struct slot_restarts *m = restarts_of(rec, s);
	struct restart r = { hash64(replaced->meta.id, MESH_ID_LEN), rec->orch->now };
	for (size_t i = 0; i < m->restarts.len; i++)
		if (m->restarts.data[i].replaced == r.replaced)
			return; /* recorded already, by a step that was refused */
	if (m->restarts.len > 2 * attempts && m->restarts.len > 64)
		vec_remove(&m->restarts, 0);
	vec_push(&m->restarts, r);
}

bool restart_allowed(struct reconcile *rec, const struct slot *s)
{
	return restart_follows(rec, s, s->last->t);
}

bool restart_follows(struct reconcile *rec, const struct slot *s, const struct md_task *t)
{
	const struct md_restart_policy *p = t->spec.restart;
	int condition = p ? p->condition : MD_RESTART_ANY;
	if (condition == MD_RESTART_NONE || (condition == MD_RESTART_ON_FAILURE && t->status.state == MD_TASK_COMPLETE))
		return false;
	uint64_t attempts = restart_attempts(t);
	if (!attempts)
		return true;
	const struct slot_restarts *m = restarts_of(rec, s);
	bool windowed = p && p->max_attempts.v && p->window.set && p->window.v > 0;
	int64_t window = windowed ? p->window.v : INT64_MAX;
	int64_t ended = md_task_ended(t) ? orch_task_ended_at(t) : rec->orch->now;
	uint64_t count = 0;
	/* A restart long after the task's end was timed by a clock that was ahead. */
	for (size_t i = 0; i < m->restarts.len; i++)
		count += llabs(ended - m->restarts.data[i].when) < window;
	return count < attempts;
}

static int64_t delay_of(const struct md_task *t)
{
	const struct md_restart_policy *p = t->spec.restart;
	return p && p->delay.set ? p->delay.v : 5 * NS_PER_SEC;
}

static int64_t patience(const struct md_task *t)
{
	const struct md_container_spec *c = t->spec.container;
	int64_t grace = c && c->stop_grace_period.set ? c->stop_grace_period.v : 10 * NS_PER_SEC;
	return OLD_TASK_PATIENCE + 2 * grace;
}

int64_t restart_time(const struct reconcile *rec, const struct slot *s, const struct view *v)
{
	/* Created before the clock was set back: how long it has waited is unknown, so it waits no longer. */
	if (v->t->meta.created_at > rec->orch->now)
		return rec->orch->now;
	const struct md_task *before = NULL;
	for (const struct view *o = s->v; o < v; o++)
		if (!o->deleted && o->t->desired_state < MD_TASK_REMOVE)
			before = o->t;
	const struct md_node *n = before ? sched_node(rec->orch->sched, before->node.s) : NULL;
	bool restarts = before && md_task_has_result(before) &&
	                before->spec_version.index == v->t->spec_version.index &&
	                !(n && md_node_available(n) == MD_AVAIL_DRAIN);
	return v->t->meta.created_at + (restarts ? delay_of(before) : 0);
}

int64_t release_time(const struct reconcile *rec, const struct slot *s, const struct view *v)
{
	int64_t at = restart_time(rec, s, v);
	for (const struct view *o = s->v; o < v; o++) {
		const struct md_task *t = o->t;
		if (!o->deleted && o->held && !md_task_wanted(t))
			return NEVER; /* a step follows when its node is back or given up */
		if (o->deleted || md_task_ended(t) || t->desired_state <= MD_TASK_RUNNING ||
		    t->desired_state >= MD_TASK_REMOVE || t->status.state < MD_TASK_ASSIGNED)
			continue;
		if (o->lost)
			continue;
		if (lost_awaited(o))
			return NEVER; /* a step follows when its node is back or given up */
		/*
		 * A step follows when the old task ends; this limit is for one that does not. It counts from the task's
		 * last change, because the order to stop may come long after the successor was created.
		 */
		int64_t until = t->meta.updated_at + patience(t);
		at = until > at ? until : at;
	}
	return at;
}
