/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/pools/state.h"

#include <stdio.h>

#include "control/manager/swarm/members.h"

static const char *key_of(uint64_t number, char out[24])
{
	snprintf(out, 24, "%llu", (unsigned long long)number);
	return out;
}

/* ---- jobs ---- */

const struct pool_result *pool_await(struct pool *p, struct pool_job **slot, enum pool_verb verb,
                                     const struct md_machine *m)
{
	if (*slot)
		return (*slot)->result;
	struct pool_job *job = *slot = XNEW(struct pool_job);
	*job = (struct pool_job){ .verb = verb, .began = p->all->clock };
	mesh_id_set(job->pool, p->md->meta.id);
	if (m) {
		sch_copy(&md_instance_schema, &job->machine, &m->instance);
		job->node = m->node;
	}
	map_put(&p->all->jobs, key_of(++p->all->last_job, job->key), job);
	return NULL;
}

void pool_drop_job(struct pool *p, struct pool_job **slot)
{
	CLEAN_FREE struct pool_job *job = TAKE(*slot);
	if (!job)
		return;
	map_del(&p->all->jobs, job->key);
	sch_clear(&md_instance_schema, &job->machine);
	sch_free(&pool_result_schema, job->result);
}

/* ---- memory ---- */

static void forget_machines(struct pool *p)
{
	MAP_FOREACH(&p->machines, e) {
		struct machine_memory *mem = e->value;
		pool_drop_job(p, &mem->job);
		free(mem->found);
	}
	map_free_values(&p->machines);
}

void pool_free(struct pool *p)
{
	forget_machines(p);
	pool_drop_job(p, &p->list);
	free(p);
}

void pool_begin_step(struct pool *p, const char *id)
{
	struct map kept = { 0 };
	char key[24];
	p->md = store_tx_edit(p->all->orch->tx, STORE_POOL, id);
	LIST_EACH(&p->md->machines, const struct md_machine, m) {
		struct machine_memory *mem = map_del(&p->machines, key_of(m->turn, key));
		if (!mem) {
			mem = XNEW(struct machine_memory);
			mem->since = mem->needed = p->all->clock;
		}
		map_put(&kept, key, mem);
	}
	forget_machines(p);
	p->machines = kept;
}

struct machine_memory *pool_memory(const struct pool *p, const struct md_machine *m)
{
	char key[24];
	return map_get(&p->machines, key_of(m->turn, key));
}

/* ---- machines ---- */

const struct md_node *pool_node(const struct pool *p, const struct md_machine *m)
{
	return store_tx_get(p->all->orch->tx, STORE_NODE, m->node.s);
}

size_t pool_count(const struct pool *p, enum md_machine_state state)
{
	size_t n = 0;
	LIST_EACH(&p->md->machines, const struct md_machine, m)
		n += m->state == (int)state;
	return n;
}

void pool_enter(struct pool *p, struct md_machine *m, enum md_machine_state state, const char *reason)
{
	CLEAN_FREE char *before = m->reason;
	m->failures = m->turn && m->state == (int)state ? m->failures + 1 : 0;
	if (!m->failures)
		m->since = p->all->orch->now;
	m->state = state;
	m->turn = ++p->md->turns;
	m->reason = xstrdup(reason);
}

struct md_machine *pool_add(struct pool *p, enum md_machine_state state, const char *reason)
{
	struct md_machine *m = LIST_ADD(&p->md->machines);
	m->created_at = p->all->orch->now;
	pool_enter(p, m, state, reason);
	return m;
}

void pool_give_back(struct pool *p, struct md_machine *m, const char *reason)
{
	const struct md_node *n = store_get(p->all->orch->s, STORE_NODE, m->node.s);
	if (n)
		members_remove_node(p->all->orch->tx, n);
	pool_enter(p, m, MD_MACHINE_REMOVING, reason);
}

struct md_node *pool_set_node(struct pool *p, const struct md_machine *m, enum md_availability availability)
{
	struct md_node *n = store_tx_edit(p->all->orch->tx, STORE_NODE, m->node.s);
	n->spec.availability = availability;
	store_tx_touch_version(p->all->orch->tx, n);
	return n;
}
