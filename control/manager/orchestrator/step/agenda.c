/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/step/agenda.h"

struct feature_ctx *orch_feature(struct orch *orch, const struct feature *f)
{
	struct feature_ctx *c = orch->features.data;
	while (c->feature != f)
		c++;
	return c;
}

void ids_add(struct map *m, const char *id)
{
	static char present;
	if (!map_has(m, id))
		map_put(m, id, &present);
}

static void restarts_free(struct slot_restarts *s)
{
	vec_fini(&s->restarts);
	free(s);
}

void orch_service_free(struct service_state *v)
{
	map_fini_with(&v->slots, restarts_free);
	map_fini(&v->up);
	map_fini(&v->failed);
	map_fini(&v->unreached);
	free(v->alloc_error);
	free(v);
}

struct service_state *orch_service(struct orch *orch, const char *id)
{
	struct service_state *v = map_get(&orch->services, id);
	if (v)
		return v;
	v = XNEW(struct service_state);
	mesh_id_set(v->id, id);
	v->wake = v->queued = NEVER;
	map_put(&orch->services, id, v);
	return v;
}

void orch_dirty(struct orch *orch, const char *service)
{
	if (*service)
		ids_add(&orch->dirty, service);
}

/* ---- alarms: a binary heap; entries that differ from service_state.queued are skipped ---- */

void orch_alarm(struct orch *orch, struct service_state *m, int64_t at)
{
	m->wake = at;
	if (at >= m->queued)
		return; /* the earlier alarm sets this one when it is due */
	m->queued = at;
	struct alarm a = { .at = at };
	mesh_id_set(a.id, m->id);
	vec_push(&orch->alarms, a);
	struct alarm *h = orch->alarms.data;
	for (size_t i = orch->alarms.len - 1; i && h[i].at < h[(i - 1) / 2].at; i = (i - 1) / 2) {
		a = h[i];
		h[i] = h[(i - 1) / 2];
		h[(i - 1) / 2] = a;
	}
}

struct alarm orch_alarm_pop(struct orch *orch)
{
	struct alarm *h = orch->alarms.data, top = h[0];
	size_t n = --orch->alarms.len, i = 0;
	h[0] = h[n];
	for (;;) {
		size_t best = i;
		for (size_t c = 2 * i + 1; c <= 2 * i + 2 && c < n; c++)
			best = h[c].at < h[best].at ? c : best;
		if (best == i)
			return top;
		struct alarm t = h[i];
		h[i] = h[best];
		h[best] = t;
		i = best;
	}
}

void orch_dirty_node(struct orch *orch, const char *node)
{
	struct store_list tasks = store_tasks_of_node(orch->s, node);
	for (size_t i = 0; i < tasks.n; i++)
		orch_dirty(orch, ((const struct md_task *)tasks.v[i])->service.s);
}
