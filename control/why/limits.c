/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the limits that tasks have reached. */
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"

#define MIB (1LL << 20)

/* The advice multiplies a limit, within these bounds. */
#define ADVISED_MIB_MIN 64
#define ADVISED_CPUS_MIN 1.0
#define FEW_FILES 1024 /* A lower limit gets the same advice as this one. */
#define ADVISED_EXTRA_PIDS 100
#define PIDS_MODULUS 1000000 /* It keeps the double of a huge limit from overflowing. */

struct reached {
	const struct md_task *task;
	const struct task_outcomes *of;
	const struct outcome_limit *limit;
	int64_t age_ns;
};

static const struct md_limit *limits_of(const struct md_task *t)
{
	static const struct md_limit none;
	return t->spec.resources && t->spec.resources->limits ? t->spec.resources->limits : &none;
}

struct finding *why_out_of_memory(struct inquiry *q, int severity, const struct md_task *t)
{
	long long limit = limits_of(t)->memory_bytes / MIB;
	struct finding *f;

	if (limits_of(t)->memory_bytes) {
		f = why_add(q, severity, FOUND_MEMORY,
		            "the program runs out of memory, and is killed at its limit of %lld MiB", limit);
		finding_mend(f, "raise the limit, or make the program use less");
		why_update(q, f, "--limit-memory %lldM", MAX(2 * limit, ADVISED_MIB_MIN));
	} else {
		f = why_add(q, severity, FOUND_MEMORY, "%s ran out of memory, and its kernel killed the program",
		            why_host(q, t->node.s));
		finding_mend(f, "reserve what the program needs, so that it gets a node with room");
		why_update(q, f, "--reserve-memory SIZE");
	}
	return f;
}

bool why_raise_pids(struct inquiry *q, struct finding *f, const struct md_task *t)
{
	long long limit = limits_of(t)->pids;
	if (limit <= 0)
		return false;

	finding_mend(f, "it has reached its limit of %lld processes: raise that", limit);
	why_update(q, f, "--limit-pids %lld", 2 * (limit % PIDS_MODULUS) + ADVISED_EXTRA_PIDS);
	return true;
}

static int severity_of(const struct reached *r)
{
	return why_recurs(why_failures_of(r->of, &r->limit->reached)) ? FINDING_WARNING : FINDING_INFO;
}

static struct finding *tell_memory(struct inquiry *q, const struct reached *r)
{
	struct finding *f = why_out_of_memory(q, severity_of(r), r->task);
	finding_evidence(f, "the task runs on, but the kernel has killed %llu of its processes",
	                 (unsigned long long)r->limit->count);
	return f;
}

static bool has_clients(const struct task_outcomes *o)
{
	LIST_EACH(&o->calls, const struct outcome_call, c)
		if (c->inbound && c->kind != OUTCOME_LOCALHOST)
			return true;
	return false;
}

/* A worker that uses all of its limit keeps nobody waiting. */
static struct finding *tell_cpu(struct inquiry *q, const struct reached *r)
{
	struct why_failures throttled = why_merge_burst(why_failures_of(r->of, &r->limit->reached));
	double cpus = (double)limits_of(r->task)->nano_cpus / 1e9;
	bool harms = why_recurs(throttled) && (has_clients(r->of) || why_is_failing(q));

	struct finding *f = why_add(q, harms ? FINDING_WARNING : FINDING_INFO, FOUND_THROTTLED,
	                            "the program is slowed down by its limit of %g CPUs", cpus);
	finding_evidence(f, "it was throttled in %llu %% of the periods in which it ran",
	                 (unsigned long long)r->limit->value);
	finding_mend(f, "unless that is meant, raise the limit");
	why_update(q, f, "--limit-cpu %g", MAX(2 * cpus, ADVISED_CPUS_MIN));
	return f;
}

static struct finding *tell_pids(struct inquiry *q, const struct reached *r)
{
	struct finding *f = why_add(q, severity_of(r), FOUND_PIDS, "the program could not start a process or thread");
	finding_evidence(f, "the kernel has refused that %llu times", (unsigned long long)r->limit->count);
	if (!why_raise_pids(q, f, r->task))
		finding_mend(f, "the service has no limit of processes: raise pids.max of the cgroups above its tasks");
	return f;
}

static struct finding *tell_files(struct inquiry *q, const struct reached *r)
{
	unsigned long long limit = r->limit->value;
	struct finding *f =
		why_add(q, severity_of(r), FOUND_FILES, "the program has reached its limit of %llu open files", limit);
	finding_mend(f, "raise the limit, unless the program forgets to close files or connections");
	why_update(q, f, "--ulimit-add nofile=%llu", 4 * MAX(limit, FEW_FILES));
	return f;
}

/* Keeps the newest event of each resource, if the outcomes are those of a wanted task of the inquiry. */
static void keep_newest(const struct inquiry *q, const struct why_outcomes *o,
                        struct reached newest[OUTCOME_RESOURCE_MAX])
{
	if (!o->of.limits.n || o->of.ended_ms)
		return;

	const struct md_task *t = why_outcomes_task(q, o);
	if (!t || !streq(t->service.s, q->service->meta.id) || !md_task_wanted(t))
		return;
	if (q->only && t != q->only)
		return;

	LIST_EACH(&o->of.limits, const struct outcome_limit, l) {
		int64_t age_ns = outcome_age_ns(&o->of, l->reached.last_ms);
		if (!l->reached.count || age_ns >= WHY_PAUSE_MAX_NS)
			continue;

		struct reached *kept = &newest[l->resource];
		if (!kept->task || age_ns < kept->age_ns)
			*kept = (struct reached){ .task = t, .of = &o->of, .limit = l, .age_ns = age_ns };
	}
}

void why_assess_limits(struct inquiry *q)
{
	static struct finding *(*const tell[OUTCOME_RESOURCE_MAX])(struct inquiry *q, const struct reached *r) = {
		[OUTCOME_MEMORY] = tell_memory,
		[OUTCOME_CPU] = tell_cpu,
		[OUTCOME_PIDS] = tell_pids,
		[OUTCOME_FILES] = tell_files,
	};
	struct reached newest[OUTCOME_RESOURCE_MAX] = { 0 };

	LIST_EACH(&q->facts->outcomes, const struct why_outcomes, o)
		keep_newest(q, o, newest);

	for (int i = 0; i < OUTCOME_RESOURCE_MAX; i++) {
		const struct reached *r = &newest[i];
		if (!r->task)
			continue;

		struct finding *f = tell[i](q, r);
		finding_evidence(f, "last seen %s ago, in %s", why_span(q, r->age_ns), why_task_name(q, r->task));
	}
}
