/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Machines that shut down in order and boot again. The stages are the daemon's own (control/meshd/shutdown_stage.h). */
#pragma once

#include "control/meshd/shutdown_stage.h"
#include "control/model/wire/reboot.h"
#include "tests/sim/cluster_faults.h"

static struct going {
	const struct daemon *d; /* that shuts down */
	enum shutdown_stage stage;
	int64_t since, off_ns;
	unsigned boots;
	bool off; /* Its shutdown has ended, and the time for its boot has not come. */
} going[ARRAY_SIZE(machines)];
static uint64_t shutdowns;

static void boot(void *arg, uint64_t n)
{
	struct machine *mc = arg;
	going[mc->host].off = false;
	power_on(mc, n);
}

static struct shutdown_facts facts_of(const struct machine *mc)
{
	int64_t since = going[mc->host].since, heard = (int64_t)uv_now(mc->d->m.loop);
	struct shutdown_facts f = { .stage_ms = (sim.now - since) / MS, .moves = true, .grace_ms = 3000 };
	f.silent_ms = MIN(f.stage_ms, mc->d->m.session ? heard - (int64_t)session_heard(mc->d->m.session) : f.stage_ms);
	MAP_FOREACH(&mc->boxes, e) {
		const struct box *b = e->value;
		f.in_service += tk_running(&b->sm) && b->sm.phase < TK_FLOWS;
		f.containers += tk_has_shim(&b->sm);
	}
	return f;
}

static void go_down(void *arg, uint64_t n)
{
	const struct daemon *d = arg;
	if (d->p.dead)
		return;
	struct machine *mc = d->mc;
	struct going *g = &going[mc->host];
	struct shutdown_facts f = facts_of(mc);
	if (mc->d->m.session && n % 10 == 0)
		session_ping(mc->d->m.session);
	if (shutdown_waits(g->stage, &f)) {
		later(&mc->d->p, 50 * MS, go_down, mc->d, n + 1);
	} else if (g->stage == SHUTDOWN_MOVE) {
		g->stage = SHUTDOWN_STOP;
		g->since = sim.now;
		MAP_FOREACH(&mc->boxes, e)
			box_event(e->value, TK_SHUT_DOWN);
		later(&mc->d->p, 50 * MS, go_down, mc->d, n + 1);
	} else {
		tell("%s is off", mc->name);
		machine_off(mc, true);
		g->boots++;
		g->off = true;
		later(NULL, g->off_ns, boot, mc, 0);
	}
}

static void shut_down(void *arg, uint64_t off_ns)
{
	struct machine *mc = arg;
	struct going *g = &going[mc->host];
	if (!mc->d || g->d == mc->d || !mc->d->m.session || mc->d->p.stopped_until > sim.now)
		return;
	tell("%s shuts down", mc->name);
	*g = (struct going){ mc->d, SHUTDOWN_MOVE, sim.now, (int64_t)off_ns, g->boots };
	sim.running = &mc->d->p;
	mc->d->m.machine_leaves = true;
	session_describe(mc->d->m.session);
	later(&mc->d->p, 50 * MS, go_down, mc->d, 0);
	shutdowns++;
}

/* A fault may end a shutdown, or start the machine early. */
SIM_UNUSED static bool is_rebooting(const struct machine *mc)
{
	const struct going *g = &going[mc->host];
	return mc->d ? mc->d == g->d : g->off;
}

SIM_UNUSED static void on_shutdown(void *, uint64_t)
{
	if (calm)
		return;
	later(NULL, (int64_t)below(15 * SEC), on_shutdown, NULL, 0);
	shut_down(&machines[below((uint64_t)n_machines)], below(9 * SEC));
}

/* ---- in place of control/features/reboots/node ---- */

static void *reboots_open(const struct node_env *env)
{
	return (*env->agent)->mc;
}

static void reboots_close(void *)
{
}

static void reboots_describe(void *self, struct md_node_description *d)
{
	d->boot = xasprintf("%u", going[((struct machine *)self)->host].boots);
}

static void reboots_serve(struct rpc_call *call)
{
	const struct machine *mc = call->context;
	const struct str_list *args = &call->request->args;
	if (args->n && strtoul(args->v[0], NULL, 10) == going[mc->host].boots)
		later(NULL, 10 * MS, shut_down, call->context, SEC + below(40 * SEC));
	rpc_answer(call, &(struct wire_reboot){ .required = true });
}

SIM_UNUSED static void shutdowns_begin(void)
{
	static const struct rpc_method methods[] = { { WIRE_REBOOT, &wire_reboot_schema, reboots_serve }, { 0 } };
	static const struct node_hooks hooks = { reboots_open, reboots_close, .methods = methods,
		                                 .describe = reboots_describe };
	memset(going, 0, sizeof(going));
	more_hooks = &hooks;
}
