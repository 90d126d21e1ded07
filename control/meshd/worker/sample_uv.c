/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/worker/sample.h"

#include "base/os/clock.h"
#include "base/core/map.h"
#include "control/agent/containers.h"
#include "control/agent/procfs.h"
#include "control/blocking/work_uv.h"
#include "control/meshd/node/meshd.h"
#include "control/meshd/worker/disk.h"
#include "control/model/objects/task.h"

struct sampled {
	task_id task;
	int pid;
	bool own_network; /* not the host's, whose traffic is not the task's */
};
struct sample {
	struct work work;
	struct rpc_call *stream; /* NULL: the manager has left */
	struct VEC(struct sampled) tasks;
	struct wire_usage answer;
};

static bool on_container(void *arg, const struct agent_container *c)
{
	struct sample *s = arg;
	const struct md_task *t = c->task;
	struct sampled one = { .pid = c->pid, .own_network = true };
	if (ID_EMPTY(t->service) || c->state != MD_TASK_RUNNING || !c->pid)
		return true;
	for (size_t i = 0; i < t->spec.networks.n; i++)
		one.own_network &= !streq(t->spec.networks.v[i].target, "host");
	mesh_id_set(one.task.s, t->meta.id);
	vec_push(&s->tasks, one);
	return true;
}

static void read_task(const struct sampled *one, struct wire_usage *answer)
{
	struct proc_stats stats;
	struct proc_load load = { 0 };
	if (proc_stats_read(one->pid, &stats) || (one->own_network && proc_load_read(one->pid, &load)))
		return; /* it has just ended */
	/* As in docker stats, files that the kernel can drop do not count. */
	*LIST_ADD(&answer->tasks) = (struct wire_task_usage){
		.task = one->task,
		.memory = stats.memory - (stats.inactive_file < stats.memory ? stats.inactive_file : 0),
		.cpu_ns = stats.cpu_ns,
		.bytes_in = load.bytes_in,
		.bytes_out = load.bytes_out,
		.connections = load.accepted,
		.resets = load.resets,
	};
}

static void on_work(struct work *work)
{
	struct sample *s = CONTAINER_OF(work, struct sample, work);
	struct proc_machine machine;
	proc_machine_read(&machine);
	s->answer.at = clock_mono_ns();
	s->answer.cpus = machine.cpus;
	s->answer.cpu_ns = machine.cpu_ns;
	s->answer.memory = machine.memory;
	s->answer.memory_total = machine.memory_total;
	for (size_t i = 0; i < s->tasks.len; i++)
		read_task(&s->tasks.data[i], &s->answer);
}

static void on_worked(struct work *work, int status)
{
	CLEAN_FREE struct sample *s = CONTAINER_OF(work, struct sample, work);
	if (s->stream && status)
		rpc_end(s->stream, status, NULL);
	else if (s->stream)
		rpc_answer(s->stream, &s->answer);
	sch_clear(&wire_usage_schema, &s->answer);
	vec_fini(&s->tasks);
}

static void cancel(void *arg)
{
	struct sample *s = arg;
	s->stream = NULL;
	work_cancel(&s->work);
}

void sample_serve(struct rpc_call *call)
{
	struct meshd *m = call->context;
	struct disk_usage disk = disk_usage_get(m->disk);
	struct sample *s = XNEW(struct sample);
	s->stream = call;
	rpc_defer(call, cancel, s);
	s->answer.disk = disk.bytes - disk.free;
	s->answer.disk_total = disk.bytes;
	if (m->agent)
		agent_each_container(m->agent, false, on_container, s);
	work_start(m->loop, &s->work, WORK_CPU, on_work, on_worked);
}
