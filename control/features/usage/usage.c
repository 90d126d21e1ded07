/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/usage/usage.h"

#include <math.h>

#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

/* A counter that went down began again. */
static double rate(uint64_t before, uint64_t now, double seconds)
{
	return now > before ? (double)(now - before) / seconds : 0;
}

/* before: NULL at the first look. */
static void set_figures(struct usage_task *t, const struct wire_task_usage *before, double seconds)
{
	const struct wire_task_usage *now = &t->counted;
	t->v[USAGE_TASKS] = 1;
	t->v[USAGE_MEMORY] = (double)now->memory;
	if (!before)
		return;
	t->v[USAGE_CPU] = rate(before->cpu_ns, now->cpu_ns, seconds) / NS_PER_SEC;
	t->v[USAGE_BYTES_IN] = rate(before->bytes_in, now->bytes_in, seconds);
	t->v[USAGE_BYTES_OUT] = rate(before->bytes_out, now->bytes_out, seconds);
	t->v[USAGE_CONNECTIONS] = rate(before->connections, now->connections, seconds);
	t->v[USAGE_RESETS] = rate(before->resets, now->resets, seconds);
}

/* seconds: since the last answer; 0: there is none to compare with. */
static void note_tasks(struct usage_node *n, const struct store *s, const char *node, const struct wire_usage *answer,
                       double seconds)
{
	struct usage_task *old = TAKE(n->tasks.data);
	CLEAN_MAP struct map before = { 0 }, seen = { 0 };
	for (size_t i = 0; seconds > 0 && i < n->tasks.len; i++)
		map_put(&before, old[i].counted.task.s, &old[i].counted);
	n->tasks.len = n->tasks.cap = 0;
	for (size_t i = 0; i < answer->tasks.n; i++) {
		const char *id = answer->tasks.v[i].task.s;
		const struct md_task *stored = store_get(s, STORE_TASK, id);
		if (!stored || !streq(stored->node.s, node) || map_put(&seen, id, n))
			continue;
		struct usage_task t = { .counted = answer->tasks.v[i], .service = stored->service };
		set_figures(&t, map_get(&before, id), seconds);
		vec_push(&n->tasks, t);
	}
	free(old);
}

void usage_heard(struct usage *u, const struct store *s, const char *node, const struct wire_usage *answer, int64_t now)
{
	struct usage_node *n = MAP_ENSURE(&u->nodes, node, struct usage_node);
	double seconds = n->counted.at ? ((double)answer->at - (double)n->counted.at) / NS_PER_SEC : 0;
	n->v[USAGE_CPU] = seconds > 0 ? rate(n->counted.cpu_ns, answer->cpu_ns, seconds) / NS_PER_SEC : NAN;
	if (n->v[USAGE_CPU] > (double)answer->cpus) /* the kernel counts in ticks */
		n->v[USAGE_CPU] = (double)answer->cpus;
	n->v[USAGE_MEMORY] = (double)answer->memory;
	n->v[USAGE_DISK] = (double)answer->disk;
	note_tasks(n, s, node, answer, seconds);
	n->counted = *answer;
	n->counted.tasks.v = NULL;
	n->counted.tasks.n = 0;
	n->heard_at = now;
	n->fresh = true;
}

static void node_free(struct usage_node *n)
{
	vec_fini(&n->tasks);
	series_fini(&n->hour);
	free(n);
}

static void service_free(struct usage_service *sv)
{
	series_fini(&sv->hour);
	free(sv);
}

static void follow_store(struct usage *u, const struct store *s)
{
	MAP_FOREACH(&u->nodes, e)
		if (!store_get(s, STORE_NODE, e->key))
			node_free(map_del(&u->nodes, e->key));
	MAP_FOREACH(&u->services, e)
		if (!store_get(s, STORE_SERVICE, e->key))
			service_free(map_del(&u->services, e->key));
	STORE_EACH(s, STORE_SERVICE, struct md_service, stored) {
		struct usage_service *sv = MAP_ENSURE(&u->services, stored->meta.id, struct usage_service);
		memset(sv->v, 0, sizeof(sv->v));
	}
}

static void add_to_services(struct usage *u, const struct usage_node *n)
{
	for (size_t i = 0; i < n->tasks.len; i++) {
		struct usage_service *sv = map_get(&u->services, n->tasks.data[i].service.s);
		for (size_t k = 0; sv && k < USAGE_MAX; k++)
			sv->v[k] += n->tasks.data[i].v[k];
	}
}

void usage_record(struct usage *u, const struct store *s, int64_t now, int64_t period)
{
	size_t nodes = 0, services = 0, fresh = 0;
	follow_store(u, s);
	MAP_FOREACH(&u->nodes, e) {
		struct usage_node *n = e->value;
		n->hour.width = ++nodes <= USAGE_SERIES_MAX ? USAGE_NODE_MAX : 0;
		n->fresh = now - n->heard_at <= 2 * period;
		if (!n->fresh)
			continue;
		fresh++;
		add_to_services(u, n);
		if (n->hour.width)
			series_add(&n->hour, now, period, n->v);
	}
	MAP_FOREACH(&u->services, e) {
		struct usage_service *sv = e->value;
		sv->hour.width = ++services <= USAGE_SERIES_MAX ? USAGE_MAX : 0;
		if (sv->hour.width && fresh)
			series_add(&sv->hour, now, period, sv->v);
	}
}

void usage_fini(struct usage *u)
{
	MAP_FOREACH(&u->nodes, e)
		node_free(e->value);
	MAP_FOREACH(&u->services, e)
		service_free(e->value);
	map_fini(&u->nodes);
	map_fini(&u->services);
}
