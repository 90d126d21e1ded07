/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The leader's calls and clock for reboots (steps.h). */
#include "base/os/log.h"
#include "control/effects/jobs.h"
#include "control/features/reboots/steps.h"
#include "control/features/reboots/window.h"
#include "control/model/calendar/zone.h"
#include "control/model/objects/cluster.h"

#define POLL_NS NS_PER_SEC
#define WINDOW_POLL_NS (20 * NS_PER_SEC)
#define BUSY_NS (10 * NS_PER_SEC)
#define ANSWER_MS 30000

struct state {
	int64_t leads_since, ask_at;
	struct job *call;
	node_id called;
	struct str_list busy; /* Other nodes go before these until busy_until. */
	int64_t busy_until;
};

/* If the cluster has a window, this also schedules the next pass. */
static bool window_is_open(struct runner *r, int64_t *opened_at)
{
	const struct md_cluster *c = store_cluster(r->env->store);
	const char *text = c ? smap_get(&c->spec.labels, MD_LABEL_REBOOT_WINDOW) : NULL;
	struct reboot_window w;
	if (!text || reboot_window_parse(text, &w, NULL))
		return false;

	struct zone *z = NULL;
	if (zone_load(w.zone, &z, NULL))
		return false;
	int64_t now = r->now / NS_PER_SEC;
	int64_t local = now + zone_offset(z, now);
	zone_free(z);

	runner_due(r, r->now + WINDOW_POLL_NS);
	*opened_at = (now - reboot_window_age(&w, local)) * NS_PER_SEC;
	return reboot_window_open(&w, local);
}

static void take_answer(struct state *s, struct reboot_input *input)
{
	const struct buf *record = s->call->error ? NULL : map_get(&s->call->records, s->called.s);
	if (record && !sch_decode(&wire_reboot_schema, &input->answer, record->data, record->len))
		input->node = s->called.s;
	job_free(TAKE(s->call));
}

/* The step that takes a busy node's answer is still about that node, so the node joins the list after it. */
static void note_busy(struct runner *r)
{
	struct state *s = r->data;
	if (strs_has(&s->busy, s->called.s))
		return;

	strs_add(&s->busy, s->called.s);
	s->busy_until = r->now + BUSY_NS;
}

static void call(struct runner *r, const struct reboot_call *c)
{
	struct state *s = r->data;
	CLEAN_STRS struct str_list args = { 0 };
	if (c->boot)
		strs_add(&args, c->boot);

	mesh_id_set(s->called.s, c->node->meta.id);
	s->ask_at = r->now + POLL_NS;
	s->call = job_ask(r, &(struct rpc_question){ WIRE_REBOOT, args, ANSWER_MS, s->called.s });
}

static void pass(struct runner *r, struct store_tx *tx)
{
	struct state *s = r->data;
	if (!s->leads_since || r->set_back)
		s->leads_since = s->ask_at = r->now;

	if (r->now >= s->busy_until || r->set_back)
		strs_clear(&s->busy);

	struct reboot_input input = { .leads_since = s->leads_since, .busy = s->busy };
	input.window_open = window_is_open(r, &input.opened_at);
	bool call_ended = s->call && s->call->ended;
	if (call_ended)
		take_answer(s, &input);

	struct reboot_call next = reboots_step(r->env->orch, tx, &input);
	if (call_ended && (!input.node || input.answer.busy))
		note_busy(r);
	sch_clear(&wire_reboot_schema, &input.answer);

	if (next.asks && !s->call && r->now >= s->ask_at)
		call(r, &next);
	if (next.node)
		runner_due(r, r->now + POLL_NS);
}

static void on_event(struct runner *r, const struct store_event *ev)
{
	const struct md_node *old = ev->old;
	const struct md_node *n = ev->new;
	if (ev->object == STORE_CLUSTER)
		runner_wake(r);
	if (ev->object != STORE_NODE || !old || !n)
		return;

	bool changed = n->reboot && (!old->reboot || old->reboot->state != n->reboot->state);
	if (changed)
		log_info("a reboot has a new state hostname=%s state=%s reason=\"%s\"", md_node_name(n),
		         md_reboot_state_names.names[n->reboot->state], n->reboot->message ?: "");

	bool newly_required = md_node_needs_reboot(n) && !md_node_needs_reboot(old);
	if (changed || newly_required)
		runner_wake(r);
}

static void close_all(struct runner *r)
{
	struct state *s = r->data;
	job_free(s->call);
	strs_clear(&s->busy);
}

const struct feature_jobs reboots_jobs = {
	.size = sizeof(struct state),
	.pass = pass,
	.close = close_all,
	.on_event = on_event,
};
