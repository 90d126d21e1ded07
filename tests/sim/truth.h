/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What is true of the simulated cluster: a store that applies each committed command when the first manager does. Every manager
 * must apply the same commands with the same outcome, and every node must do only what this store says, or said.
 */
#pragma once

#include "tests/support/task_moves.h"
#include "tests/sim/holdings.h"
#include "tests/sim/machine.h"

struct command {
	uint64_t hash;
	int rc;
};
static struct {
	struct store *s;
	struct holdings holdings;
	struct raft_rules rules;
	struct VEC(struct command) commands; /* by index */
	uint64_t index;
	struct map born;    /* ids of all objects there ever were */
	struct map started; /* tasks whose container was started */
	struct map behind;  /* drained task -> machines that were given up then, a bit each */
	size_t drained, restored;
} truth;

#define RULE(rule)                                                                                                     \
	do {                                                                                                           \
		const char *wrong_ = (rule);                                                                           \
		CHECK(!wrong_, "%s", wrong_);                                                                          \
	} while (0)

/* ---- traffic ---- */

static bool is_ingress(const char *network)
{
	const struct md_network *n = store_get(truth.s, STORE_NETWORK, network);
	return n && n->spec.ingress;
}

/* On a network of its own containers, or from outside. */
static bool has_clients(const struct machine *mc, const char *network)
{
	if (is_ingress(network))
		return true;
	MAP_FOREACH(&mc->boxes, e) {
		const struct box *b = e->value;
		for (size_t i = 0; b->runs && i < ARRAY_SIZE(b->keys); i++)
			if (b->keys[i][0] && streq(b->keys[i] + MESH_ID_LEN + 1, network))
				return true;
	}
	return false;
}

static bool sends_to(const struct machine *mc, const char *task)
{
	MAP_FOREACH(&mc->routes, e)
		if (!strncmp(e->key, task, MESH_ID_LEN) && (uintptr_t)e->value == DP_SERVING + 1 &&
		    has_clients(mc, e->key + MESH_ID_LEN + 1))
			return true;
	return false;
}

/* Every node that is not given up has taken it out of its traffic. */
static void check_drained(const struct md_task *t)
{
	uintptr_t behind = 0;
	truth.drained++;
	for (int i = 0; i < n_machines; i++) {
		const struct md_node *n = store_get(truth.s, STORE_NODE, machines[i].id.peer.node.s);
		if (!n || n->status.state != MD_NODE_READY)
			behind |= (uintptr_t)1 << i;
		else
			CHECK(!sends_to(&machines[i], t->meta.id),
			      "task %s (%s) is drained, and %s sends traffic to it", t->meta.id,
			      md_task_state_names.names[t->status.state], machines[i].name);
	}
	(void)map_put(&truth.behind, t->meta.id, (void *)behind);
}

/* ---- what nodes do ---- */

static void on_started(struct box *b)
{
	const struct md_task *t = store_get(truth.s, STORE_TASK, b->id);
	CHECK(map_has(&truth.born, b->id), "task %s is started and was never committed", b->id);
	CHECK(!b->mc->clone, "task %s is started on a clone", b->id);
	CHECK(!map_put(&truth.started, b->id, b), "task %s is started twice", b->id);
	CHECK(!t || streq(t->node.s, b->mc->id.peer.node.s), "task %s is started on %s and belongs to node %s", b->id,
	      b->mc->name, t->node.s);
}

static void on_stops(struct box *b)
{
	const struct md_task *t = store_get(truth.s, STORE_TASK, b->id);
	uintptr_t behind = (uintptr_t)map_get(&truth.behind, b->id);
	if (b->mc->clone)
		return;
	for (int i = 0; t && !md_task_ended(t) && b->sm.ordered && !b->sm.halted && i < n_machines; i++)
		CHECK(behind >> i & 1 || !sends_to(&machines[i], b->id), "task %s stops while %s sends traffic to it",
		      b->id, machines[i].name);
}

static void on_removal(struct box *b)
{
	const struct md_task *t = store_get(truth.s, STORE_TASK, b->id);
	CHECK(b->mc->clone || !t || !md_task_wanted(t) || !tk_has_shim(&b->sm),
	      "%s is told to forget task %s, which is to run there", b->mc->name, b->id);
}

/* ---- what is committed ---- */

static void on_change(void *, const struct store_event *ev)
{
	const struct md_meta *is = ev->new;
	const struct md_task *was = ev->old, *t = ev->new;
	struct mesh_err err = { 0 };
	RULE(holdings_follow(&truth.holdings, ev));
	/* A volume's id follows from its name, a member's from its slot, and former addresses have that of their task. */
	if (ev->kind == STORE_CREATED && ev->object != STORE_MEMBER && ev->object != STORE_VOLUME &&
	    ev->object != STORE_FORMER)
		CHECK(!map_put(&truth.born, is->id, &truth), "%s %s is created twice", store_kind_name(ev->object),
		      is->id);
	if (ev->object != STORE_TASK || !t)
		return;
	CHECK(!task_check(was, t, &err), "%s", err.msg);
	if (t->drained && !(was && was->drained))
		check_drained(t);
}

static int on_applied(struct daemon *d, void *arg, uint64_t index, const void *p, size_t n, struct mesh_err *err)
{
	struct command c = { .hash = hash64(p, n) };
	if (index > truth.index) {
		while (truth.commands.len < index)
			vec_push(&truth.commands, (struct command){ 0 });
		c.rc = store_apply(truth.s, truth.index = index, p, n, NULL);
		vec_push(&truth.commands, c);
	}
	CHECK(truth.commands.data[index].hash == c.hash, "another command is applied at %llu",
	      (unsigned long long)index);
	int rc = d->apply(arg, index, p, n, err);
	CHECK(truth.commands.data[index].rc == rc, "command %llu ends with %d here, with %d elsewhere",
	      (unsigned long long)index, rc, truth.commands.data[index].rc);
	return rc;
}

/* ---- Raft, after each event of a daemon ---- */

static void check_raft(void)
{
	struct daemon *d = sim.running ? daemon_of(sim.running) : NULL;
	if (!d || d->p.dead || !d->core)
		return;
	while (d->applied < raft_applied(d->core)) {
		uint64_t term = raft_term_at(d->core, ++d->applied);
		if (term)
			RULE(rules_applied(&truth.rules, d->core, d->applied, term));
	}
	RULE(rules_leader(&truth.rules, d->core));
	for (int i = 0; sim.events % 4096 == 0 && i < n_machines; i++)
		if (machines[i].d && machines[i].d->core && machines[i].d != d)
			RULE(rules_match(&truth.rules, d->core, machines[i].d->core));
}

static void run_until(int64_t end)
{
	while (sim_turn(end))
		check_raft();
	sim.running = NULL;
}

static void truth_begin(void)
{
	memset(&truth, 0, sizeof(truth));
	truth.s = store_new();
	truth.holdings.s = truth.s;
	store_watch(truth.s, on_change, NULL);
}

static void truth_end(void)
{
	store_unwatch(truth.s, on_change, NULL);
	store_free(truth.s);
	holdings_fini(&truth.holdings);
	rules_fini(&truth.rules);
	vec_fini(&truth.commands);
	map_fini(&truth.born);
	map_fini(&truth.started);
	map_fini(&truth.behind);
}
