/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Counts the open connections of this node's tasks that are balanced by load, and reports them once a second. */
#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/agent/procfs.h"
#include "control/blocking/work_uv.h"
#include "control/effects/node.h"
#include "control/model/objects/task.h"
#include "control/model/wire/tasks.h"

#define COUNT_EVERY (3 * NS_PER_SEC) /* at most */

struct meter {
	struct wire_task_load sums;
	int pid;
	bool wanted, read;
	uint64_t accepted; /* at the last look */
	uint64_t own[2];   /* connections that the task has opened itself, at the last two counts */
	int64_t count_at;
};
struct meters {
	const struct node_env *env;
	uv_timer_t timer;
	struct work work;
	bool working, closed;
	struct map weighed; /* "TASK NETWORK" of the endpoints that have a weight */
	struct map tasks;   /* id -> struct meter; the work owns them while it runs */
	unsigned looks;
};

/* ---- a look --------------------------------------------------------------------------------------- */

/* A count walks all sockets of the machine, so it gets a hundredth of the time at most. */
static void count_own(struct meter *m)
{
	struct dp_accepted a;
	int64_t now = clock_mono_ns(), began = clock_thread_ns();
	if (now < m->count_at || dp_accepted(m->pid, &a))
		return;

	m->own[1] = m->count_at ? m->own[0] : a.others;
	m->own[0] = a.others;
	m->count_at = now + MAX(COUNT_EVERY, 100 * (clock_thread_ns() - began));
}

/* The lesser of two counts leaves out the task's pools, and keeps the connections that it opens for a request. */
static void look(struct meter *m)
{
	struct proc_load now;
	if (proc_connections_read(m->pid, &now))
		return;
	if (now.dialled)
		count_own(m);

	if (m->read && now.accepted >= m->accepted) {
		m->sums.looks++;
		m->sums.open += now.open - MIN(now.open, MIN(m->own[0], m->own[1]));
		m->sums.arrived += now.accepted - m->accepted;
	}
	m->accepted = now.accepted;
	m->read = true;
}

static void on_work(struct work *w)
{
	struct meters *all = CONTAINER_OF(w, struct meters, work);
	MAP_FOREACH(&all->tasks, e)
		look(e->value);
}

/* ---- once a second -------------------------------------------------------------------------------- */

static void report(struct meters *all)
{
	SCH_LOCAL(wire_loads, news);
	MAP_FOREACH(&all->tasks, e) {
		struct meter *m = e->value;
		*LIST_ADD(&news.tasks) = m->sums;
		m->sums = (struct wire_task_load){ .task = m->sums.task };
	}
	if (news.tasks.n)
		(void)rpc_leader_send(all->env->leader, WIRE_LOAD, &news); /* the next leader gets the next one */
}

static bool on_container(void *arg, const struct agent_container *c)
{
	struct meters *all = arg;
	bool weighed = false;
	LIST_EACH(&c->task->attachments, const struct md_attachment, on) {
		CLEAN_FREE char *key = xasprintf("%s %s", c->task->meta.id, on->network.s);
		weighed |= map_has(&all->weighed, key);
	}
	if (!weighed || c->state != MD_TASK_RUNNING || !c->pid)
		return true;

	struct meter *m = MAP_ENSURE(&all->tasks, c->task->meta.id, struct meter);
	mesh_id_set(m->sums.task.s, c->task->meta.id);
	m->pid = c->pid;
	m->wanted = true;
	return true;
}

static void choose_tasks(struct meters *all)
{
	if (*all->env->agent)
		agent_each_container(*all->env->agent, false, on_container, all);
	MAP_FOREACH(&all->tasks, e) {
		struct meter *m = e->value;
		if (m->wanted)
			m->wanted = false;
		else
			free(map_del(&all->tasks, e->key));
	}
}

/* ---- the loop ------------------------------------------------------------------------------------- */

static void free_when_done(struct meters *all)
{
	if (!all->closed || all->working)
		return;
	map_fini(&all->weighed);
	map_free_values(&all->tasks);
	free(all);
}

static void on_worked(struct work *w, int)
{
	struct meters *all = CONTAINER_OF(w, struct meters, work);
	all->working = false;
	free_when_done(all);
}

static void on_timer(uv_timer_t *t)
{
	struct meters *all = CONTAINER_OF(t, struct meters, timer);
	if (all->working)
		return;

	if (all->looks++ % WIRE_TASK_LOOKS == 0) {
		report(all);
		choose_tasks(all);
	}
	all->working = all->tasks.count;
	if (all->working)
		work_start(t->loop, &all->work, WORK_CPU, on_work, on_worked);
	else if (!all->weighed.count)
		uv_timer_stop(t);
}

static void on_follow(void *self, const struct wire_assign *a)
{
	struct meters *all = self;
	if (a->snapshot)
		map_fini(&all->weighed);
	LIST_EACH(&a->net.changes, const struct dp_change, c) {
		if (c->kind != DP_ENDPOINT || (!c->endpoint->weight && !all->weighed.count))
			continue;
		CLEAN_FREE char *key = xasprintf("%s %s", c->endpoint->task.s, c->endpoint->network.s);
		if (c->del || !c->endpoint->weight)
			map_del(&all->weighed, key);
		else
			map_put(&all->weighed, key, all);
	}

	if (all->weighed.count && !uv_is_active((uv_handle_t *)&all->timer))
		uv_timer_start(&all->timer, on_timer, 0, 1000 / WIRE_TASK_LOOKS);
}

static void *on_open(const struct node_env *env)
{
	struct meters *all = XNEW(struct meters);
	all->env = env;
	uv_timer_init(env->loop, &all->timer);
	return all;
}

static void on_closed(uv_handle_t *h)
{
	struct meters *all = CONTAINER_OF((uv_timer_t *)h, struct meters, timer);
	all->closed = true;
	free_when_done(all);
}

static void on_close(void *self)
{
	struct meters *all = self;
	work_cancel(&all->work);
	uv_close((uv_handle_t *)&all->timer, on_closed);
}

const struct node_hooks balance_session = { on_open, on_close, .follow = on_follow };
