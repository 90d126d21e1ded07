/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/reboots/steps.h"

#include "control/manager/orchestrator/step/state.h"

static bool has_state(const struct md_node *n, int state)
{
	return n && n->reboot && n->reboot->state == state;
}

static struct md_reboot *edit_reboot(struct store_tx *tx, const struct md_node *n)
{
	struct md_node *edited = store_tx_edit(tx, STORE_NODE, n->meta.id);
	return edited->reboot;
}

static void set_state(struct store_tx *tx, const struct md_node *n, int state, const char *message)
{
	const struct md_node *current = store_tx_get(tx, STORE_NODE, n->meta.id);
	if (!current)
		return;
	if (has_state(current, state) && streq(current->reboot->message, message))
		return;

	struct md_reboot *r = edit_reboot(tx, n);
	if (r->state != state)
		r->since = store_tx_now(tx);
	r->state = state;
	str_set(&r->message, message);
	if (md_reboot_ended(r))
		sch_list_clear(&md_reboot_count_schema, &r->counts);
	if (state == MD_REBOOT_WAITING)
		free(TAKE(r->boot));
	if (state == MD_REBOOT_RECOVERING)
		free(TAKE(r->missed));
}

static void note_missed(struct store_tx *tx, const struct md_node *n, const char *why)
{
	if (store_tx_get(tx, STORE_NODE, n->meta.id))
		str_set(&edit_reboot(tx, n)->missed, why);
}

static void wait_for(struct store_tx *tx, const struct md_node *n, int state, const char *what)
{
	CLEAN_FREE char *message = xasprintf("waiting for %.300s", what);
	set_state(tx, n, state, message);
}

static void enqueue(struct store_tx *tx, const struct md_node *n, struct md_reboot reboot)
{
	struct md_node *edited = store_tx_edit(tx, STORE_NODE, n->meta.id);
	if (!edited)
		return;

	reboot.since = store_tx_now(tx);
	if (edited->reboot)
		reboot.missed = TAKE(edited->reboot->missed);
	sch_free(&md_reboot_schema, edited->reboot);
	edited->reboot = sch_new(&md_reboot_schema);
	*edited->reboot = reboot;
}

int reboot_request(struct store_tx *tx, const struct md_node *n, bool if_required, struct mesh_err *err)
{
	bool needed = !if_required || md_node_needs_reboot(n);
	CLEAN_FREE char *why = needed ? reboot_refusal(store_tx_base(tx), n) : NULL;
	if (why)
		return mesh_fail(err, MESH_E_CONFLICT, "node %s cannot be rebooted: %s", md_node_name(n), why);

	if (!md_reboot_under_way(n))
		enqueue(tx, n, (struct md_reboot){ .if_required = if_required });
	return 0;
}

void reboots_cancel_waiting(struct store_tx *tx, const char *why)
{
	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n)
		if (has_state(store_tx_get(tx, STORE_NODE, n->meta.id), MD_REBOOT_WAITING))
			set_state(tx, n, MD_REBOOT_CANCELLED, why);
}

void reboots_clear_failed(struct store_tx *tx)
{
	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n)
		if (has_state(store_tx_get(tx, STORE_NODE, n->meta.id), MD_REBOOT_FAILED))
			set_state(tx, n, MD_REBOOT_CANCELLED, n->reboot->message);
}

void reboots_clear_missed(struct store_tx *tx)
{
	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n)
		if (n->reboot && n->reboot->missed)
			note_missed(tx, n, NULL);
}

static void fail(struct store_tx *tx, const struct md_node *n, const char *why)
{
	CLEAN_FREE char *message = xasprintf("%.400s", why);
	set_state(tx, n, MD_REBOOT_FAILED, message);

	/* A window passes over a machine that is refused. */
	if (n->reboot->by_window && n->reboot->state == MD_REBOOT_WAITING) {
		note_missed(tx, n, message);
		return;
	}

	CLEAN_FREE char *for_others = xasprintf("the reboot of %s has failed", md_node_name(n));
	reboots_cancel_waiting(tx, for_others);
}

/* ---- the node whose turn it is ---- */

static bool is_up(const struct md_node *n)
{
	return n->status.state == MD_NODE_READY && !n->description.leaving;
}

static void record_order(struct store_tx *tx, const struct md_node *n)
{
	if (!n->description.boot || !store_tx_get(tx, STORE_NODE, n->meta.id))
		return;

	set_state(tx, n, MD_REBOOT_REBOOTING, NULL);
	struct md_reboot *r = edit_reboot(tx, n);
	str_set(&r->boot, n->description.boot);
	reboot_note_serving(store_tx_base(tx), n, r);
}

/* answer is NULL unless the node has just answered. Nothing is decided about a node that is up until it has. */
static void begin(struct store_tx *tx, const struct md_node *n, const struct wire_reboot *answer)
{
	const struct store *s = store_tx_base(tx);
	if (!answer && is_up(n))
		return;

	if (answer) {
		if (n->reboot->if_required && !answer->required) {
			set_state(tx, n, MD_REBOOT_SKIPPED, "it needs no reboot");
			return;
		}

		CLEAN_FREE char *refusal = reboot_refusal(s, n);
		if (refusal || answer->refusal) {
			fail(tx, n, refusal ?: answer->refusal);
			return;
		}
	}

	CLEAN_FREE char *obstacle = reboot_obstacle(s, n, store_tx_now(tx));
	if (obstacle)
		wait_for(tx, n, MD_REBOOT_WAITING, obstacle);
	else if (answer && answer->busy)
		wait_for(tx, n, MD_REBOOT_WAITING, answer->busy);
	else
		record_order(tx, n);
}

static void await_boot(struct store_tx *tx, const struct md_node *n, const struct wire_reboot *answer, bool late)
{
	if (is_up(n) && !streq(n->description.boot, n->reboot->boot))
		set_state(tx, n, MD_REBOOT_RECOVERING, NULL);
	else if (answer && answer->refusal)
		fail(tx, n, answer->refusal);
	else if (answer && answer->busy)
		wait_for(tx, n, MD_REBOOT_WAITING, answer->busy);
	else if (late && is_up(n))
		fail(tx, n, "it has not shut down within 15 minutes");
	else if (late)
		fail(tx, n, "it has not come back within 15 minutes");
}

static void await_recovery(struct orch *orch, struct store_tx *tx, const struct md_node *n, bool late)
{
	CLEAN_FREE char *what = reboot_unrecovered(orch, n, store_tx_now(tx));
	if (!what) {
		set_state(tx, n, MD_REBOOT_DONE, NULL);
	} else if (late) {
		CLEAN_FREE char *why = xasprintf("it is back, but has waited 15 minutes for %s", what);
		fail(tx, n, why);
	} else {
		wait_for(tx, n, MD_REBOOT_RECOVERING, what);
	}
}

/* ---- the queue ---- */

/* Workers go first and the leader last, so that leadership changes once. Only a primary goes later, for the same reason. */
enum rank { RANK_WORKER, RANK_FOLLOWER, RANK_LEADER, RANK_PRIMARY };

static enum rank rank_of(const struct store_tx *tx, const struct md_node *n)
{
	if (reboot_stops_primary(tx, n))
		return RANK_PRIMARY;
	if (!n->manager)
		return RANK_WORKER;
	return n->manager->leader ? RANK_LEADER : RANK_FOLLOWER;
}

static const struct md_node *node_under_way(const struct store *s)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (md_reboot_under_way(n))
			return n;
	return NULL;
}

static const struct md_node *earlier(const struct store_tx *tx, const struct md_node *best, const struct md_node *n)
{
	return !best || rank_of(tx, n) < rank_of(tx, best) ? n : best;
}

/* Returns the first waiting node that can go, or else the first that waits. */
static const struct md_node *choose_node(struct store_tx *tx, const struct reboot_input *input)
{
	const struct store *s = store_tx_base(tx);
	const struct md_node *first = NULL;
	const struct md_node *first_free = NULL;

	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		if (!has_state(n, MD_REBOOT_WAITING))
			continue;

		first = earlier(tx, first, n);
		if (strs_has(&input->busy, n->meta.id) || earlier(tx, first_free, n) != n)
			continue;
		CLEAN_FREE char *obstacle = reboot_obstacle(s, n, store_tx_now(tx));
		if (!obstacle)
			first_free = n;
	}
	return first_free ?: first;
}

/* Each waiting node that has an obstacle of its own says so. */
static void tell_obstacles(struct store_tx *tx, const struct md_node *chosen)
{
	const struct store *s = store_tx_base(tx);
	CLEAN_FREE char *common = reboot_obstacle(s, chosen, store_tx_now(tx));

	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		if (n == chosen || !has_state(n, MD_REBOOT_WAITING))
			continue;

		CLEAN_FREE char *obstacle = reboot_obstacle(s, n, store_tx_now(tx));
		if (obstacle && !streq(obstacle, common))
			wait_for(tx, n, MD_REBOOT_WAITING, obstacle);
	}
}

/* ---- the window ---- */

/* A window tries a refused machine once. It also renews libraries once, or a machine that replaces one at its boot would loop. */
static bool window_takes(const struct md_node *n, int64_t opened_at)
{
	if (!md_node_needs_reboot(n) || !is_up(n))
		return false;
	if (!n->reboot)
		return true;
	if (!md_reboot_ended(n->reboot))
		return false;

	bool renewed = has_state(n, MD_REBOOT_DONE) && !n->description.reboot_required;
	return n->reboot->since < opened_at || (!renewed && !reboot_was_refused(n));
}

/* Queues the nodes that need a reboot. After a failed reboot it queues none, until a user has cleared the failure. */
static void enqueue_required(struct store_tx *tx, int64_t opened_at)
{
	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n)
		if (has_state(n, MD_REBOOT_FAILED) && !reboot_was_refused(n))
			return;

	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n)
		if (window_takes(n, opened_at))
			enqueue(tx, n, (struct md_reboot){ .if_required = true, .by_window = true });
}

static char *why_missed(const struct store *s, const struct md_node *n, int64_t now)
{
	CLEAN_FREE char *obstacle = reboot_obstacle(s, n, now);
	if (obstacle)
		return xasprintf("the window has closed while it was waiting for %.300s", obstacle);
	if (n->reboot->message)
		return xasprintf("the window has closed while it was %s", n->reboot->message);
	return xstrdup("the window has closed before its turn");
}

/* Cancels what the window has queued, and returns whether there was any. */
static bool close_window(struct store_tx *tx)
{
	bool any = false;
	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n) {
		if (!has_state(n, MD_REBOOT_WAITING) || !n->reboot->by_window)
			continue;

		CLEAN_FREE char *why = why_missed(store_tx_base(tx), n, store_tx_now(tx));
		set_state(tx, n, MD_REBOOT_CANCELLED, why);
		note_missed(tx, n, why);
		any = true;
	}
	return any;
}

/* A user may have rebooted a missed machine by hand. */
static void forget_needless(struct store_tx *tx)
{
	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n)
		if (n->reboot && n->reboot->missed && !md_node_needs_reboot(n))
			note_missed(tx, n, NULL);
}

/* Returns the node whose turn it is, or NULL. A change of the queue leads to another step. */
static const struct md_node *next_node(struct store_tx *tx, const struct reboot_input *input)
{
	const struct md_node *n = node_under_way(store_tx_base(tx));
	if (n)
		return n;

	forget_needless(tx);
	if (input->window_open)
		enqueue_required(tx, input->opened_at);
	else if (close_window(tx))
		return NULL;

	n = choose_node(tx, input);
	if (n)
		tell_obstacles(tx, n);
	return n;
}

struct reboot_call reboots_step(struct orch *orch, struct store_tx *tx, const struct reboot_input *input)
{
	const struct md_node *n = next_node(tx, input);
	if (!n)
		return (struct reboot_call){ 0 };

	const struct wire_reboot *answer = streq(input->node, n->meta.id) ? &input->answer : NULL;
	int64_t now = store_tx_now(tx);
	bool late = now - n->reboot->since > REBOOT_LIMIT_NS && now - input->leads_since > REBOOT_GRACE_NS;

	int state = n->reboot->state;
	if (state == MD_REBOOT_RECOVERING)
		await_recovery(orch, tx, n, late);
	else if (state == MD_REBOOT_REBOOTING)
		await_boot(tx, n, answer, late);
	else
		begin(tx, n, answer);

	/* An order goes out only when the store has it. */
	bool unchanged = has_state(store_tx_get(tx, STORE_NODE, n->meta.id), state);
	return (struct reboot_call){
		.node = n,
		.asks = unchanged && state != MD_REBOOT_RECOVERING && is_up(n),
		.boot = state == MD_REBOOT_REBOOTING ? n->reboot->boot : NULL,
	};
}
