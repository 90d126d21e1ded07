/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The readiness checks of the programs, and what must hold for the traffic of a task that fails its check. */
#pragma once

#include "control/agent/task/readiness.h"
#include "tests/sim/clients.h"

#define WARM_UP_MAX (6 * SEC)
#define UNREADY_MAX (12 * SEC)

static void note_verdict(struct program *p, bool ready)
{
	tell("%s.%llu %.6s is %s", SLOT(p), p->id, ready ? "ready" : "not ready");
	reached.late_readiness += ready && !p->was_ready && p->box->status.readiness;
	reached.lost_readiness += !ready && p->ready;
	reached.regained_readiness += ready && p->was_ready;
	p->ready = ready;
	p->was_ready |= ready;
}

/* A program becomes ready some time after its start. During the faults it loses its readiness now and then. */
static void run_check(struct program *p)
{
	struct session *s = session_of(p->box->mc);
	if (!s)
		return;

	if (p->ready && flaky && chance(3))
		p->ready_at = sim.now + (int64_t)below(UNREADY_MAX);
	bool ready = sim.now >= p->ready_at && p->image == GOOD && !p->frozen;
	if (ready != p->ready)
		note_verdict(p, ready);

	char output[] = "";
	const struct agent_probe result = { .end = clock_wall_ns(), .code = !ready, .output = output };
	if (readiness_take(&p->box->status, &(struct readiness_pace){ 0 }, &result))
		session_status(s, p->id, &p->box->status);
}

static void on_check(void *arg, uint64_t n)
{
	struct program *p = arg;
	if (over || !p->alive)
		return;

	later(NULL, MD_READY_INTERVAL_DEFAULT_NS, on_check, p, n);
	if (tk_running(&p->box->sm))
		run_check(p);
}

static void checks_begin(struct program *p)
{
	p->ready_at = sim.now + (int64_t)below(WARM_UP_MAX);
	later(NULL, 500 * MS, on_check, p, 0);
}

/* ---- a task that is not ready gets no traffic ---- */

static void note_session(void *arg, const char *node, bool connected, uint64_t sent, uint64_t acked)
{
	bool *current = arg;
	current[host_of(node)] = connected && sent && sent == acked;
}

/* Sets current for each machine that has acknowledged all that a leader with the latest state has sent. */
static void find_current_machines(bool current[HOSTS_MAX])
{
	const struct machine *leads = leader();
	if (leads && leads->d->p.stopped_until <= sim.now &&
	    store_index(manager_store(leads->d->m.manager)) == truth.index)
		manager_each_session(leads->d->m.manager, note_session, current);
}

/* A verdict needs time to reach a machine, so it counts there once the machine has acknowledged the leader's state. */
static void check_traffic(struct program *p, const bool current[HOSTS_MAX])
{
	const struct md_task *t = store_get(truth.s, STORE_TASK, p->id);
	bool fails = t && t->status.readiness && !t->status.readiness->ready;

	for (int i = 0; i < n_machines; i++) {
		bool knows = fails && p->failed_check && current[i];
		CHECK((p->was_ready && !knows) || !sends_to(&machines[i], p->id),
		      "not ready: %s sends traffic to task %.6s of %s.%llu", machines[i].name, p->id, SLOT(p));
		reached.unready_without_traffic += knows && p->was_ready;
	}
	p->failed_check = fails;
}

static void on_traffic(void *, uint64_t)
{
	bool current[HOSTS_MAX] = { 0 };
	if (over)
		return;

	later(NULL, 500 * MS, on_traffic, NULL, 0);
	find_current_machines(current);
	EACH_PROGRAM(p)
	if (p->alive && p->file->has_check)
		check_traffic(p, current);
}

/* Does each machine send traffic to each task of the service that serves? */
static bool all_get_traffic(const struct file *f)
{
	EACH_PROGRAM(p)
	for (int i = 0; p->file == f && serves(p) && i < n_machines; i++)
		if (!sends_to(&machines[i], p->id))
			return false;
	return true;
}
