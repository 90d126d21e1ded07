/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The clients of the services, and what nodes tell the leader of them: calls for sleeping services, and loads. */
#pragma once

#include "tests/sim/properties.h"

/* Makes the machine's daemon the one that runs; NULL: it is dead, stands still or has no session. */
static struct session *session_of(const struct machine *mc)
{
	if (!mc->d || mc->d->p.stopped_until > sim.now)
		return NULL;
	sim.running = &mc->d->p;
	return mc->d->m.session;
}

static bool serves(const struct program *p)
{
	return p->alive && p->served && !p->signalled && !p->frozen && (p->ready || !p->file->has_check);
}

static bool gets_clients_of(const struct program *p, const struct file *f)
{
	return serves(p) && (p->file == f || p->file == f->split);
}

/* The clients are spread over the tasks that serve. Without any, a node holds their packets and calls the leader. */
static void connect_clients(const struct file *f)
{
	const struct md_service *v = service_of(truth.s, f);
	uint64_t tasks = 0;
	EACH_PROGRAM(p)
	tasks += gets_clients_of(p, f);
	EACH_PROGRAM(p)
	if (gets_clients_of(p, f)) {
		p->open += (f->clients + tasks - 1) / tasks;
		p->heard_at = sim.now;
	}
	struct session *s = session_of(&machines[below((uint64_t)n_machines)]);
	if (!tasks && v && s)
		session_called(s, v->meta.id);
}

static void report_load(const struct machine *mc)
{
	struct wire_loads all = { 0 };
	struct session *s = session_of(mc);
	for (size_t i = 0; s && i < n_files; i++) {
		struct wire_load l = { .quiet_ns = UINT64_MAX };
		EACH_PROGRAM(p)
		{
			if (p->file != &files[i] || !p->alive || p->box->mc != mc ||
			    p->box->sm.desired > MD_TASK_RUNNING)
				continue;
			uint64_t quiet = (uint64_t)(sim.now - p->heard_at) + 1;
			l.quiet_ns = quiet < l.quiet_ns ? quiet : l.quiet_ns;
			l.open += p->open;
			l.tasks++;
		}
		if (!l.tasks)
			continue;
		mesh_id_set(l.service.s, service_of(truth.s, &files[i])->meta.id);
		*LIST_ADD(&all.services) = l;
	}
	if (all.services.n)
		(void)rpc_leader_send(&mc->d->m.leader, WIRE_LOAD, &all);
	sch_clear(&wire_loads_schema, &all);
}

static void on_second(void *, uint64_t)
{
	if (over)
		return;
	later(NULL, SEC, on_second, NULL, 0);
	EACH_PROGRAM(p)
	{
		p->open = 0;
		if (p->alive && p->file->standby)
			program_writes(p);
	}
	for (size_t i = 0; i < n_files; i++) {
		struct file *f = &files[i];
		if (!calm && !is_job(f) && chance(15))
			f->clients = chance(55) ? 0 : 1 + below(4 * CONNECTIONS_EACH);
		if (f->clients)
			connect_clients(f);
	}
	for (int i = 0; i < n_machines; i++)
		report_load(&machines[i]);
}
