/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/worker/busy.h"

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/agent/procfs.h"
#include "control/blocking/work_uv.h"
#include "control/meshd/node/meshd.h"
#include "control/model/objects/task.h"

#define WATCH_MS 100
#define COMPUTES 25 /* percent of a CPU, or of the task's limit */

struct watched {
	task_id task;
	int pid;
	bool own_network; /* not the host's, whose connections are not the task's */
	int64_t nano_cpus;
	struct proc_load first;
	enum md_busy busy;
};

struct busy_probe {
	struct work work;
	struct rpc_call *call; /* NULL: cancelled */
	service_id service;
	struct VEC(struct watched) tasks;
};

static bool on_container(void *arg, const struct agent_container *c)
{
	struct busy_probe *l = arg;
	const struct md_task *t = c->task;
	if (!ID_EQ(t->service, l->service) || c->state != MD_TASK_RUNNING || !c->pid)
		return true;
	const struct md_limit *limit = t->spec.resources ? t->spec.resources->limits : NULL;
	struct watched w = { .pid = c->pid, .own_network = true, .nano_cpus = NS_PER_SEC };
	if (limit && limit->nano_cpus > 0 && limit->nano_cpus < w.nano_cpus)
		w.nano_cpus = limit->nano_cpus;
	for (size_t i = 0; i < t->spec.networks.n; i++)
		w.own_network &= !streq(t->spec.networks.v[i].target, "host");
	mesh_id_set(w.task.s, t->meta.id);
	vec_push(&l->tasks, w);
	return true;
}

/* Connections count if there were some at both looks: a drain ends the short ones without loss. */
static enum md_busy assess(const struct watched *w, int64_t ns)
{
	struct proc_load now;
	struct dp_accepted a;
	if (proc_load_read(w->pid, &now))
		return MD_BUSY_IDLE;
	if (now.cpu_ns > w->first.cpu_ns &&
	    (double)(now.cpu_ns - w->first.cpu_ns) * 100 >= (double)ns * COMPUTES * (double)w->nano_cpus / 1e9)
		return MD_BUSY_WORKS;
	if (!w->own_network || !w->first.open || !now.open || dp_accepted(w->pid, &a) || !a.open || a.given_up)
		return MD_BUSY_IDLE;
	return a.unanswered || a.in_use ? MD_BUSY_WORKS : MD_BUSY_CONNECTED;
}

static void on_work(struct work *work)
{
	struct busy_probe *l = CONTAINER_OF(work, struct busy_probe, work);
	int64_t began = clock_mono_ns();
	for (size_t i = 0; i < l->tasks.len; i++)
		(void)proc_load_read(l->tasks.data[i].pid, &l->tasks.data[i].first); /* assess sees that it has ended */
	uv_sleep(WATCH_MS);
	for (size_t i = 0; i < l->tasks.len; i++)
		l->tasks.data[i].busy = assess(&l->tasks.data[i], clock_mono_ns() - began);
}

static void on_worked(struct work *work, int status)
{
	CLEAN_FREE struct busy_probe *l = CONTAINER_OF(work, struct busy_probe, work);
	SCH_LOCAL(wire_busy, answer);
	(void)status; /* a task that was not watched counts as idle */
	for (size_t i = 0; i < l->tasks.len; i++) {
		if (!l->tasks.data[i].busy)
			continue;
		struct wire_busy_task *x = LIST_ADD(&answer.tasks);
		x->task = l->tasks.data[i].task;
		x->busy = l->tasks.data[i].busy;
	}
	if (l->call && answer.tasks.n)
		rpc_send(l->call, &answer);
	if (l->call)
		rpc_end(l->call, 0, NULL);
	vec_fini(&l->tasks);
}

static void cancel(void *job)
{
	struct busy_probe *l = job;
	l->call = NULL;
	work_cancel(&l->work);
}

void busy_serve(struct rpc_call *call)
{
	struct meshd *m = call->context;
	const char *service = call->request->args.n ? call->request->args.v[0] : "";
	struct busy_probe *l = XNEW(struct busy_probe);
	*l = (struct busy_probe){ .call = call };
	if (m->agent && mesh_id_valid(service)) {
		mesh_id_set(l->service.s, service);
		agent_each_container(m->agent, false, on_container, l);
	}
	if (!l->tasks.len) {
		free(l);
		rpc_end(call, 0, NULL);
		return;
	}
	work_start(m->loop, &l->work, WORK_CPU, on_work, on_worked);
	rpc_defer(call, cancel, l);
}
