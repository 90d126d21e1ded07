// SPDX-License-Identifier: GPL-2.0-or-later
#include "control/meshd/worker/seen.h"

#include "base/os/clock.h"
#include "base/os/fs.h"
#include "control/agent/containers.h"
#include "control/meshd/node/meshd.h"
#include "control/model/objects/task.h"

#define FILE_NAME "seen-answered"
#define FILE_MAX (1 << 20)

void seen_free(struct seen_before *s)
{
	if (!s)
		return;

	history_fini(&s->history);
	for (size_t i = 0; i < PROBED_WAY_MAX; i++) {
		free(s->ways[i].text);
		free(s->ways[i].mend);
	}
	free(s);
}

/* Without the file the node judges by what it sees from now on, so neither function reports an error. */
static void load(struct seen_before *s, const char *path)
{
	CLEAN_BUF struct buf text = { 0 };
	if (!s->loaded && !fs_read(path, FILE_MAX, &text, NULL))
		history_read(&s->history, buf_str(&text));
	s->loaded = true;
}

static void save(struct seen_before *s, const char *path)
{
	CLEAN_BUF struct buf text = { 0 };
	if (!s->history.changed)
		return;

	history_text(&s->history, &text);
	(void)fs_write(path, text.data, text.len, 0600, FS_CACHED, NULL);
}

struct look {
	struct history *history;
	void (*take)(struct history *h, const char *service, const struct task_outcomes *o);
	struct map outcomes; /* This maps a task id to its struct task_outcomes. */
};

static bool take_task(void *arg, const struct agent_container *c)
{
	struct look *l = arg;
	const struct task_outcomes *o = map_get(&l->outcomes, c->task->meta.id);
	if (o && !ID_EMPTY(c->task->service))
		l->take(l->history, c->task->service.s, o);
	return true;
}

static void take_tasks(struct meshd *m, const struct node_outcomes *outcomes, struct look *l)
{
	LIST_EACH(&outcomes->tasks, struct task_outcomes, t)
		map_put(&l->outcomes, t->task.s, t);
	if (m->agent)
		agent_each_container(m->agent, true, take_task, l);
	map_fini(&l->outcomes);
}

/* A service has a counter on each of its networks. */
static void take_refusals(struct history *h, const struct dp_stats *stats, uint64_t now_ms)
{
	struct map sums = { 0 };
	LIST_EACH(&stats->services, const struct dp_service_stats, s)
		*MAP_ENSURE(&sums, s->id.s, uint64_t) += s->refused;

	MAP_FOREACH(&sums, e)
		history_take_refusals(h, e->key, *(const uint64_t *)e->value, now_ms);
	map_fini_with(&sums, free);
}

void seen_take_open(struct meshd *m, const service_id *service, const uint16_t answering[DP_ANSWERING_MAX])
{
	CLEAN_FREE char *path = xasprintf("%s/" FILE_NAME, m->opt->state);
	load(m->seen, path);
	for (size_t i = 0; i < DP_ANSWERING_MAX && answering[i] && !ID_EMPTY(*service); i++)
		history_take_open(&m->seen->history, service->s, answering[i]);
}

void seen_remember(struct meshd *m, const struct node_outcomes *outcomes)
{
	CLEAN_FREE char *path = xasprintf("%s/" FILE_NAME, m->opt->state);
	struct look l = { .history = &m->seen->history, .take = history_remember };

	load(m->seen, path);
	take_tasks(m, outcomes, &l);
	l.history->looks++;
	save(m->seen, path);
}

void seen_report(struct meshd *m, const struct node_outcomes *outcomes, const struct dp_stats *stats,
                 struct why_record *out)
{
	CLEAN_FREE char *path = xasprintf("%s/" FILE_NAME, m->opt->state);
	struct look l = { .history = &m->seen->history, .take = history_take_outcomes };
	uint64_t now_ms = (uint64_t)(clock_mono_ns() / NS_PER_MS);

	load(m->seen, path);
	take_tasks(m, outcomes, &l);
	take_refusals(l.history, stats, now_ms);
	history_report(l.history, now_ms, out);
	save(m->seen, path);
}
