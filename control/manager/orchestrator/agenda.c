/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What to decide next: services that changed, and times at which services must be checked again. */
#include "control/manager/orchestrator/brain_impl.h"

struct feature_ctx *brain_feature(struct brain *b, const struct feature *f)
{
	struct feature_ctx *c = b->features.data;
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

static void bslot_free(struct bslot *s)
{
	vec_fini(&s->restarts);
	free(s);
}

void brain_service_free(struct bservice *v)
{
	MAP_FOREACH(&v->slots, e)
		bslot_free(e->value);
	map_fini(&v->slots);
	map_fini(&v->up);
	map_fini(&v->failed);
	free(v->alloc_error);
	free(v);
}

struct bservice *brain_service(struct brain *b, const char *id)
{
	struct bservice *v = map_get(&b->services, id);
	if (v)
		return v;
	v = XNEW(struct bservice);
	mesh_id_set(v->id, id);
	v->wake = v->queued = NEVER;
	map_put(&b->services, id, v);
	return v;
}

void brain_dirty(struct brain *b, const char *service)
{
	if (*service)
		ids_add(&b->dirty, service);
}

/* ---- alarms: a binary heap; entries that differ from bservice.queued are skipped ---- */

void brain_alarm(struct brain *b, struct bservice *m, int64_t at)
{
	m->wake = at;
	if (at >= m->queued)
		return; /* the earlier alarm sets this one when it is due */
	m->queued = at;
	struct balarm a = { .at = at };
	mesh_id_set(a.id, m->id);
	vec_push(&b->alarms, a);
	struct balarm *h = b->alarms.data;
	for (size_t i = b->alarms.len - 1; i && h[i].at < h[(i - 1) / 2].at; i = (i - 1) / 2) {
		a = h[i];
		h[i] = h[(i - 1) / 2];
		h[(i - 1) / 2] = a;
	}
}

struct balarm brain_alarm_pop(struct brain *b)
{
	struct balarm *h = b->alarms.data, top = h[0];
	size_t n = --b->alarms.len, i = 0;
	h[0] = h[n];
	for (;;) {
		size_t best = i;
		for (size_t c = 2 * i + 1; c <= 2 * i + 2 && c < n; c++)
			best = h[c].at < h[best].at ? c : best;
		if (best == i)
			return top;
		struct balarm t = h[i];
		h[i] = h[best];
		h[best] = t;
		i = best;
	}
}
