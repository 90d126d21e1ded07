/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/reboots/steps.h"

#include "control/manager/orchestrator/step/state.h"
#include "control/model/objects/levels.h"

static bool is_in(const struct md_node *n, int state)
{
	return n && n->reboot && n->reboot->state == state;
}

static void set_state(struct store_tx *tx, const struct md_node *n, int state, const char *message)
{
	const struct md_node *is = store_tx_get(tx, STORE_NODE, n->meta.id);
	if (!is || (is_in(is, state) && streq(is->reboot->message, message)))
		return;
	struct md_reboot *r = ((struct md_node *)store_tx_edit(tx, STORE_NODE, n->meta.id))->reboot;
	r->since = r->state == state ? r->since : store_tx_now(tx);
	r->state = state;
	str_set(&r->message, message);
	if (state >= MD_REBOOT_DONE)
		smap_clear(&r->serving);
}

static void wait_for(struct store_tx *tx, const struct md_node *n, int state, const char *what)
{
	CLEAN_FREE char *message = xasprintf("waiting for %.300s", what);
	set_state(tx, n, state, message);
}

static void enqueue(struct store_tx *tx, const struct md_node *n, bool if_required, bool by_window)
{
	struct md_node *e = store_tx_edit(tx, STORE_NODE, n->meta.id);
	if (!e)
		return;
	sch_free(&md_reboot_schema, e->reboot);
	e->reboot = sch_new(&md_reboot_schema);
	*e->reboot =
		(struct md_reboot){ .since = store_tx_now(tx), .if_required = if_required, .by_window = by_window };
}

int reboot_request(struct store_tx *tx, const struct md_node *n, bool if_required, struct mesh_err *err)
{
	/* An older node does not say whether it needs a reboot. */
	bool needed = !if_required || n->description.reboot_required || n->description.level < MD_REBOOT_LEVEL;
	CLEAN_FREE char *why = needed ? reboot_refusal(store_tx_base(tx), n) : NULL;
	if (why)
		return mesh_fail(err, MESH_E_CONFLICT, "node %s cannot be rebooted: %s", md_node_name(n), why);
	if (!md_reboot_under_way(n))
		enqueue(tx, n, if_required, false);
	return 0;
}

void reboots_cancel(struct store_tx *tx, const char *why)
{
	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n)
		if (is_in(store_tx_get(tx, STORE_NODE, n->meta.id), why ? MD_REBOOT_WAITING : MD_REBOOT_FAILED))
			set_state(tx, n, MD_REBOOT_CANCELLED, why ?: n->reboot->message);
}

static void fail(struct store_tx *tx, const struct md_node *n, const char *why)
{
	CLEAN_FREE char *message = xasprintf("%.400s", why),
			*others = xasprintf("the reboot of %s has failed", md_node_name(n));
	set_state(tx, n, MD_REBOOT_FAILED, message);
	reboots_cancel(tx, others);
}

/* ---- the node whose turn it is ---- */

static bool is_up(const struct md_node *n)
{
	return n->status.state == MD_NODE_READY && !n->description.leaving;
}

static void begin(struct store_tx *tx, const struct md_node *n, const struct wire_reboot *answer)
{
	const struct store *s = store_tx_base(tx);
	CLEAN_FREE char *refusal = reboot_refusal(s, n), *obstacle = reboot_obstacle(s, n);
	if (!answer && is_up(n))
		return;
	if (answer && n->reboot->if_required && !answer->required) {
		set_state(tx, n, MD_REBOOT_SKIPPED, "it needs no reboot");
	} else if (answer && (refusal || answer->refusal)) {
		fail(tx, n, refusal ?: answer->refusal);
	} else if (obstacle || (answer && answer->busy)) {
		wait_for(tx, n, MD_REBOOT_WAITING, obstacle ?: answer->busy);
	} else if (n->description.boot && store_tx_get(tx, STORE_NODE, n->meta.id)) {
		set_state(tx, n, MD_REBOOT_REBOOTING, NULL);
		struct md_reboot *r = ((struct md_node *)store_tx_edit(tx, STORE_NODE, n->meta.id))->reboot;
		str_set(&r->boot, n->description.boot);
		reboot_note_serving(s, n, &r->serving);
	}
}

static void await_boot(struct store_tx *tx, const struct md_node *n, const struct wire_reboot *answer, bool late)
{
	if (is_up(n) && !streq(n->description.boot, n->reboot->boot))
		set_state(tx, n, MD_REBOOT_RECOVERING, NULL);
	else if (answer && answer->refusal)
		fail(tx, n, answer->refusal);
	else if (answer && answer->busy)
		wait_for(tx, n, MD_REBOOT_WAITING, answer->busy);
	else if (late)
		fail(tx, n,
		     is_up(n) ? "it has not shut down within 15 minutes" : "it has not come back within 15 minutes");
}

static void await_recovery(struct orch *orch, struct store_tx *tx, const struct md_node *n, bool late)
{
	CLEAN_FREE char *what = reboot_aftermath(orch, n, store_tx_now(tx));
	CLEAN_FREE char *why = what && late ? xasprintf("it is back, but has waited 15 minutes for %s", what) : NULL;
	if (why)
		fail(tx, n, why);
	else if (what)
		wait_for(tx, n, MD_REBOOT_RECOVERING, what);
	else
		set_state(tx, n, MD_REBOOT_DONE, NULL);
}

/* ---- the queue ---- */

/* Workers go first and the leader last, so that leadership changes once. */
static int rank(const struct md_node *n)
{
	return md_reboot_under_way(n) ? 0 : !n->manager ? 1 : 2 + n->manager->leader;
}

static const struct md_node *next_node(const struct store *s)
{
	const struct md_node *next = NULL;
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n->reboot && n->reboot->state < MD_REBOOT_DONE && (!next || rank(n) < rank(next)))
			next = n;
	return next;
}

/* After a failure the window begins nothing, until a user has seen it. */
static void open_window(struct store_tx *tx)
{
	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n)
		if (is_in(n, MD_REBOOT_FAILED))
			return;
	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n)
		if (n->description.reboot_required && is_up(n))
			enqueue(tx, n, true, true);
}

struct reboot_call reboots_step(struct orch *orch, struct store_tx *tx, const struct reboot_news *news)
{
	const struct md_node *n = next_node(orch->s);
	if (!n) {
		if (news->window)
			open_window(tx);
		return (struct reboot_call){ 0 };
	}

	const struct wire_reboot *answer = streq(news->node, n->meta.id) ? &news->answer : NULL;
	int64_t now = store_tx_now(tx);
	bool late = now - n->reboot->since > REBOOT_LIMIT_NS && now - news->leads_since > REBOOT_GRACE_NS;
	int state = n->reboot->state;
	if (state == MD_REBOOT_RECOVERING)
		await_recovery(orch, tx, n, late);
	else if (state == MD_REBOOT_REBOOTING)
		await_boot(tx, n, answer, late);
	else if (n->reboot->by_window && !news->window)
		set_state(tx, n, MD_REBOOT_CANCELLED, "the window has closed");
	else
		begin(tx, n, answer);

	/* An order goes out only when the store has it. */
	bool asks = state != MD_REBOOT_RECOVERING && is_up(n) && is_in(store_tx_get(tx, STORE_NODE, n->meta.id), state);
	return (struct reboot_call){ n, asks, state == MD_REBOOT_REBOOTING ? n->reboot->boot : NULL };
}
