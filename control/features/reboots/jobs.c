/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The leader's calls and clock for reboots (steps.h). */
#include "base/os/log.h"
#include "control/effects/jobs.h"
#include "control/features/reboots/steps.h"
#include "control/features/reboots/window.h"
#include "control/model/calendar/zone.h"
#include "control/model/objects/cluster.h"

#define LOOK_NS NS_PER_SEC
#define WINDOW_LOOK_NS (20 * NS_PER_SEC)
#define ANSWER_MS 30000

struct state {
	int64_t leads_since, ask_at;
	struct job *call;
	node_id called;
};

/* Sets the time of the next look too. */
static bool window_is_open(struct runner *r)
{
	const struct md_cluster *c = store_cluster(r->env->store);
	const char *text = c ? smap_get(&c->spec.labels, MD_LABEL_REBOOT_WINDOW) : NULL;
	struct reboot_window w;
	struct zone *z = NULL;
	if (!text || reboot_window_parse(text, &w, NULL) || zone_load(w.zone, &z, NULL))
		return false;
	int64_t now = r->now / NS_PER_SEC, local = now + zone_offset(z, now);
	zone_free(z);
	runner_due(r, r->now + WINDOW_LOOK_NS);
	return reboot_window_open(&w, local);
}

static void take_answer(struct state *s, struct reboot_news *news)
{
	const struct buf *record = s->call->error ? NULL : map_get(&s->call->records, s->called.s);
	if (record && !sch_decode(&wire_reboot_schema, &news->answer, record->data, record->len))
		news->node = s->called.s;
	job_free(TAKE(s->call));
}

static void call(struct runner *r, const struct reboot_call *c)
{
	struct state *s = r->data;
	CLEAN_STRS struct str_list args = { 0 };
	if (c->boot)
		strs_add(&args, c->boot);
	mesh_id_set(s->called.s, c->node->meta.id);
	s->ask_at = r->now + LOOK_NS;
	s->call = job_ask(r, &(struct rpc_question){ WIRE_REBOOT, args, ANSWER_MS, s->called.s });
}

static void pass(struct runner *r, struct store_tx *tx)
{
	struct state *s = r->data;
	if (!s->leads_since || r->set_back)
		s->leads_since = s->ask_at = r->now;
	struct reboot_news news = { window_is_open(r), s->leads_since };
	if (s->call && s->call->ended)
		take_answer(s, &news);
	struct reboot_call next = reboots_step(r->env->orch, tx, &news);
	sch_clear(&wire_reboot_schema, &news.answer);
	if (next.asks && !s->call && r->now >= s->ask_at)
		call(r, &next);
	if (next.node)
		runner_due(r, r->now + LOOK_NS);
}

static void on_event(struct runner *r, const struct store_event *ev)
{
	const struct md_node *was = ev->old, *n = ev->new;
	if (ev->object == STORE_CLUSTER)
		runner_wake(r);
	if (ev->object != STORE_NODE || !was || !n)
		return;
	bool changed = n->reboot && (!was->reboot || was->reboot->state != n->reboot->state);
	if (changed)
		log_info("a reboot has a new state hostname=%s state=%s reason=\"%s\"", md_node_name(n),
		         md_reboot_state_names.names[n->reboot->state], n->reboot->message ?: "");
	if (changed || n->description.reboot_required > was->description.reboot_required)
		runner_wake(r);
}

static void close_all(struct runner *r)
{
	job_free(((struct state *)r->data)->call);
}

const struct feature_jobs reboots_jobs = { sizeof(struct state), .pass = pass, .close = close_all,
	                                   .on_event = on_event };
