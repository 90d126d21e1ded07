/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/worker/outcomes.h"

#include "base/os/clock.h"
#include "control/agent/containers.h"
#include "control/agent/limits.h"
#include "control/blocking/work_uv.h"
#include "control/loop/handle_uv.h"
#include "control/meshd/node/meshd.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/seen.h"
#include "control/model/objects/task.h"
#include "control/why/state.h"
#include "dataplane/report/unread.h"

#define PAUSE_MS 5000
#define TASKS_A_PAUSE 100
#define PAUSES_A_SAMPLE 4
#define CLOCK_SLACK_MS 1000 /* The kernel's ages and the times of the samples differ by less. */
#define FIRST_EPHEMERAL_PORT 32768

struct watched {
	int pid;
	bool runs;
	uint64_t started_ms;     /* 0: it has been read before */
	struct proc_limits read; /* belongs to the thread while that works */
	struct task_limits limits;
	bool samples;                 /* The thread is to sample its sockets. */
	struct unread_sockets sample; /* belongs to the thread while that works */
	struct unread_sockets unread;
	uint64_t sampled_ms;
};
struct outcomes {
	struct meshd *m; /* NULL: closed */
	uv_timer_t timer;
	struct work work;
	bool works;
	unsigned ticks;
	struct map tasks; /* id -> struct watched; it does not change while the thread works */
};

static uint64_t now_ms(void)
{
	return (uint64_t)(clock_mono_ns() / NS_PER_MS);
}

static void watched_free(void *arg)
{
	struct watched *w = arg;
	vec_fini(&w->sample);
	vec_fini(&w->unread);
	free(w);
}

/* ---- limits ---- */

static bool on_running(void *arg, const struct agent_container *c)
{
	struct outcomes *o = arg;
	if (!c->pid)
		return true;
	struct watched *w = MAP_ENSURE(&o->tasks, c->task->meta.id, struct watched);
	uint64_t ran_ms = (uint64_t)((clock_wall_ns() - c->started_at) / NS_PER_MS), now = now_ms();
	if (w->pid != c->pid) {
		vec_fini(&w->sample);
		vec_fini(&w->unread);
		*w = (struct watched){ .pid = c->pid, .started_ms = ran_ms < now ? now - ran_ms : 0 };
	}
	w->samples = !ID_EMPTY(c->task->service) && (w->unread.len || o->ticks % PAUSES_A_SAMPLE == 0);
	w->runs = true;
	return true;
}

static void on_work(struct work *work)
{
	struct outcomes *o = CONTAINER_OF(work, struct outcomes, work);
	MAP_FOREACH(&o->tasks, e) {
		struct watched *w = e->value;
		if (work_cancelled(work))
			continue;

		proc_limits_read(w->pid, &w->read);
		vec_fini(&w->sample);
		if (w->samples)
			(void)dp_unread(w->pid, &w->sample); /* Sockets that cannot be read show no failure. */
	}
}

static void release(struct outcomes *o)
{
	map_fini_with(&o->tasks, watched_free);
	handle_close_free(&o->timer, o);
}

static void take_sample(struct watched *w)
{
	uint64_t now = now_ms();
	unread_follow(&w->sample, &w->unread, now - w->sampled_ms);
	vec_fini(&w->unread);

	w->unread = w->sample;
	w->sample = (struct unread_sockets){ 0 };
	w->sampled_ms = now;
}

/* The first reading is dated to the task's start, so that a restart of the daemon does not make old events new. */
static void on_worked(struct work *work, int status)
{
	struct outcomes *o = CONTAINER_OF(work, struct outcomes, work);
	o->works = false;
	if (!o->m) {
		release(o);
		return;
	}
	if (status)
		return;
	MAP_FOREACH(&o->tasks, e) {
		struct watched *w = e->value;
		task_limits_add(&w->limits, &w->read, w->started_ms ? w->started_ms : now_ms());
		w->started_ms = 0;
		if (w->samples)
			take_sample(w);
	}
}

static void forget_ended(struct outcomes *o)
{
	struct map running = { 0 };
	MAP_FOREACH(&o->tasks, e) {
		struct watched *w = e->value;
		if (!w->runs) {
			watched_free(w);
			continue;
		}
		w->runs = false;
		map_put(&running, e->key, w);
	}
	map_fini(&o->tasks);
	o->tasks = running;
}

static void remember(struct meshd *m)
{
	SCH_LOCAL(node_outcomes, all);
	network_outcomes(m->network, &all);
	seen_remember(m, &all);
}

static void on_tick(uv_timer_t *timer)
{
	struct outcomes *o = CONTAINER_OF(timer, struct outcomes, timer);
	if (o->works || !o->m->agent)
		return;
	agent_each_container(o->m->agent, false, on_running, o);
	forget_ended(o);
	if (o->ticks++ % PAUSES_A_SAMPLE == 0 && o->tasks.count)
		remember(o->m);

	uv_timer_set_repeat(timer, PAUSE_MS * (1 + o->tasks.count / (TASKS_A_PAUSE + 1)));
	o->works = o->tasks.count > 0;
	if (o->works)
		work_start(timer->loop, &o->work, WORK_CPU, on_work, on_worked);
}

struct outcomes *outcomes_open(struct meshd *m)
{
	struct outcomes *o = XNEW(struct outcomes);
	o->m = m;
	(void)uv_timer_init(m->loop, &o->timer); /* cannot fail */
	(void)uv_timer_start(&o->timer, on_tick, PAUSE_MS, PAUSE_MS);
	return o;
}

void outcomes_close(struct outcomes *o)
{
	if (!o)
		return;
	o->m = NULL;
	if (o->works)
		work_cancel(&o->work);
	else
		release(o);
}

/* ---- unread data ---- */

/* A program that only sends has an unconnected UDP socket too, at a port that the kernel has chosen. */
static bool takes_clients(const struct md_task *t, const struct unread_socket *s)
{
	if (!s->udp || s->port < FIRST_EPHEMERAL_PORT)
		return true;

	LIST_EACH(&t->endpoint.ports, const struct md_port, p)
		if (p->protocol == MD_PROTO_UDP && p->target == s->port)
			return true;
	return false;
}

struct unread_search {
	const struct outcomes *outcomes;
	struct why_record *out;
};

/* The youngest data that counts is reported, so that an older answer on a connection that has ended does not hide it. */
static bool add_unread(void *arg, const struct agent_container *c)
{
	const struct unread_search *search = arg;
	const struct watched *w = map_get(&search->outcomes->tasks, c->task->meta.id);
	const struct unread_socket *youngest = NULL;
	if (!w || w->pid != c->pid)
		return true;

	uint64_t sample_age_ms = now_ms() - w->sampled_ms;
	VEC_EACH(&w->unread, const struct unread_socket, s) {
		if (s->waited_ms < WHY_UNREAD_NS / NS_PER_MS || s->answered_ms < s->waited_ms - CLOCK_SLACK_MS)
			continue;
		if (takes_clients(c->task, s) && (!youngest || s->waited_ms < youngest->waited_ms))
			youngest = s;
	}
	if (!youngest || search->out->unread.n == WHY_UNREAD_MAX)
		return true;

	struct why_unread *u = LIST_ADD(&search->out->unread);
	*u = (struct why_unread){ .port = youngest->port,
		                  .udp = youngest->udp,
		                  .waited_ns = (int64_t)(youngest->waited_ms + sample_age_ms) * NS_PER_MS };
	mesh_id_set(u->task.s, c->task->meta.id);
	return true;
}

void outcomes_get_unread(const struct meshd *m, struct why_record *out)
{
	struct unread_search search = { m->outcomes, out };
	if (m->outcomes && m->agent)
		agent_each_container(m->agent, false, add_unread, &search);
}

/* ---- all outcomes ---- */

static void add_limits(const struct outcomes *o, struct node_outcomes *out)
{
	MAP_FOREACH(&o->tasks, e) {
		const struct watched *w = e->value;
		for (int i = 0; i < OUTCOME_RESOURCE_MAX; i++) {
			struct task_outcomes *t = w->limits.of[i].count ? outcomes_ensure(out, e->key) : NULL;
			if (t)
				*LIST_ADD(&t->limits) = w->limits.of[i];
		}
	}
}

static bool on_name(void *by_id, const struct agent_container *c)
{
	struct task_outcomes *t = map_get(by_id, c->task->meta.id);
	if (!t)
		return true;
	str_set(&t->name, c->name);
	str_set(&t->service, c->task->service_name);
	if (c->pid)
		t->ended_ms = 0;
	return true;
}

static bool on_caller(void *by_id, const struct agent_container *c)
{
	bool is_task = !ID_EMPTY(c->task->service);
	struct service_lookups *l = map_get(by_id, is_task ? c->task->service.s : c->task->meta.id);
	if (l)
		str_set(&l->name, is_task ? c->task->service_name : c->name);
	return true;
}

static void name_callers(struct agent *a, struct node_lookups *all)
{
	CLEAN_MAP struct map by_id = { 0 };
	LIST_EACH(&all->services, struct service_lookups, l)
		map_put(&by_id, l->id, l);
	agent_each_container(a, true, on_caller, &by_id);
}

void outcomes_get(struct meshd *m, struct node_outcomes *out)
{
	CLEAN_MAP struct map by_id = { 0 };
	network_outcomes(m->network, out);
	if (m->outcomes)
		add_limits(m->outcomes, out);
	/* Names outlast their tasks, so a task counts as ended unless the agent runs it. */
	LIST_EACH(&out->tasks, struct task_outcomes, t) {
		t->now_ms = now_ms();
		t->ended_ms = t->ended_ms ? t->ended_ms : t->now_ms;
		map_put(&by_id, t->task.s, t);
	}
	if (!m->agent)
		return;

	agent_each_container(m->agent, true, on_name, &by_id);
	name_callers(m->agent, &out->lookups);
}
