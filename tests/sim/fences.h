/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The simulated machines probe each other: for their fences, and for the leader, which asks about the nodes that it misses. */
#pragma once

#include "control/features/volumes/node/inventory.h"
#include "tests/sim/clients.h"
#include "tests/support/fence_state.h"

/* A fence outlives the daemon, and ends with the machine's power. */
static struct fence_state fences[HOSTS_MAX];

/* The data plane of d probes the nodes that the leader misses. */
static struct prober_state {
	const struct daemon *d;
	bool missed[HOSTS_MAX];
	enum dp_answer reported[HOSTS_MAX];
} probers[HOSTS_MAX];

/* ---- fences ---- */

/* A machine that has booted runs no such task before its order. */
static bool awaits_fence(const struct program *p)
{
	return p->volume && p->volume->fenced[p->box->mc->host] && !fences[p->box->mc->host].order.generation;
}

static void freeze_tasks(const struct machine *mc)
{
	EACH_PROGRAM(p)
	{
		if (!p->alive || p->frozen || p->box->mc != mc || !p->volume ||
		    !strs_has(&fences[mc->host].order.volumes, p->volume->name))
			continue;

		tell("%s freezes %.6s", mc->name, p->id);
		p->frozen = true;
		reached.freezes++;
	}
}

static void fence_order(const struct machine *mc, const struct wire_fence *order)
{
	MAP_FOREACH(&real.volumes, e)
		((struct volume *)e->value)->fenced[mc->host] = strs_has(&order->volumes, e->key);
	if (!fence_state_follow(&fences[mc->host], order, sim.now))
		return;

	EACH_PROGRAM(p)
	{
		if (!p->alive || !p->frozen || p->box->mc != mc)
			continue;

		if (strs_has(&order->thawed, p->id)) {
			tell("%s thaws %.6s", mc->name, p->id);
			check_thaw(p);
			p->frozen = false;
		} else {
			program_ends(p, 1);
		}
	}
}

static void fence_round(const struct machine *mc)
{
	struct fence_state *f = &fences[mc->host];
	for (size_t i = 0; i < f->order.witnesses.n; i++)
		for (int k = 0; k < n_machines; k++)
			if (streq(machines[k].addr, f->order.witnesses.v[i]) && path_open(mc->host, k))
				f->watch.heard[i] = sim.now;

	(void)fence_state_step(f, sim.now); /* A task that begins during a freeze is frozen too. */
	if (f->frozen)
		freeze_tasks(mc);
	if (session_of(mc))
		inventory_fence(*mc->d->inventory, fence_state_armed(f), f->frozen);
}

static void fence_forget(struct machine *mc)
{
	sch_clear(&wire_fence_schema, &fences[mc->host].order);
	fences[mc->host] = (struct fence_state){ 0 };
}

/* ---- the leader's questions ---- */

static struct prober_state *prober_of(const struct machine *mc)
{
	struct prober_state *s = &probers[mc->host];
	if (s->d != mc->d)
		*s = (struct prober_state){ .d = mc->d };
	return s;
}

static void note_missed(struct machine *mc, const struct dp_node *n)
{
	prober_of(mc)->missed[host_of(n->id.s)] = n->missed;
}

static void probe_missed(const struct machine *mc)
{
	struct session *session = session_of(mc);
	struct prober_state *s = prober_of(mc);

	for (int k = 0; session && k < n_machines; k++) {
		enum dp_answer is = DP_ANSWER_UNKNOWN;
		if (s->missed[k] && k != mc->host)
			is = path_open(mc->host, k) ? DP_ANSWER_COMES : DP_ANSWER_NONE;
		if (is != s->reported[k])
			session_probed(session, machines[k].id.peer.node.s, is);
		s->reported[k] = is;
	}
}

static void on_probes(void *, uint64_t)
{
	if (over)
		return;

	later(NULL, FENCE_ROUND_NS, on_probes, NULL, 0);
	for (int i = 0; i < n_machines; i++) {
		fence_round(&machines[i]);
		probe_missed(&machines[i]);
		sim.running = NULL;
	}
}

static void fences_end(void)
{
	for (int i = 0; i < n_machines; i++)
		fence_forget(&machines[i]);
	memset(probers, 0, sizeof(probers));
}
