/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * New WireGuard keys: which step follows which, and whole clusters in virtual time. Nodes hear of each other late, their
 * daemons stop and crash, machines reboot and links fail. Between nodes that reached each other, no packet may be lost.
 */
#include <stdio.h>
#include <string.h>

#include "base/core/id.h"
#include "dataplane/parts/wireguard/rekey.h"
#include "tests/support/test.h"

#define NODES 5
#define SESSION 180
#define SETTLED 10 /* seconds after a boot, or after a link has healed */

struct said { /* by a node about itself */
	struct rekey_at at;
	int key[2]; /* 0: no such device */
};
struct node {
	bool on, daemon;
	bool news; /* its daemon has heard of the others since its start */
	struct rekey r;
	int key[2];
	struct said says, heard[NODES]; /* heard: of the others, and what its devices have as peers */
	int64_t agreed[NODES][2];
	int64_t lifetime;
	int renewed;
};
struct world {
	struct node n[NODES];
	bool cut[NODES][NODES];
	int64_t met[NODES][NODES]; /* since when packets get through; 0: they do not */
	int keys, size;
	int64_t now;
	struct mesh_rng rng;
	const char *why;
};

static bool knows(const struct world *w, int a, int b, int device)
{
	return w->n[b].key[device] && w->n[a].heard[b].key[device] == w->n[b].key[device];
}

static bool works(const struct world *w, int a, int b, int device)
{
	return w->n[a].key[device] && knows(w, a, b, device) && knows(w, b, a, device);
}

static void send_all(struct world *w)
{
	for (int a = 0; a < w->size; a++)
		for (int b = 0; b < w->size; b++) {
			if (a == b || w->cut[a][b] || !w->n[a].on || !w->n[b].on)
				continue;
			bool ok = works(w, a, b, rekey_by_second(w->n[a].r.at.step));
			if (w->met[a][b] && w->now - w->met[a][b] >= SETTLED && !ok)
				fail_msg("%s: at %d a packet from n%d (step %d) to n%d (step %d) is lost", w->why,
				         (int)w->now, a, w->n[a].r.at.step, b, w->n[b].r.at.step);
			w->met[a][b] = !ok ? 0 : w->met[a][b] ? w->met[a][b] : w->now;
		}
}

static void speak(struct node *n)
{
	n->says = (struct said){ n->r.at, { n->key[0], n->key[1] } };
}

static void start(struct node *n)
{
	n->daemon = true;
	n->news = false;
}

static void boot(struct world *w, int k)
{
	struct node *n = &w->n[k];
	memset(n->heard, 0, sizeof(n->heard));
	memset(n->agreed, 0, sizeof(n->agreed));
	n->on = true;
	start(n);
	n->key[0] = ++w->keys;
	n->key[1] = 0;
	n->r = (struct rekey){ .made = w->now };
	speak(n);
	for (int i = 0; i < w->size; i++)
		w->met[k][i] = w->met[i][k] = 0;
}

static void begin(struct world *w, const char *why, int size, uint64_t seed)
{
	*w = (struct world){ .size = size, .why = why, .now = 1000 };
	mesh_rng_seed(&w->rng, seed);
	for (int k = 0; k < size; k++)
		boot(w, k);
}

static void hear(struct world *w, int k, int of)
{
	struct node *n = &w->n[k];
	const struct said *s = &w->n[of].says;
	for (int i = 0; i < 2; i++)
		if (s->key[i] != n->heard[of].key[i])
			n->agreed[of][i] = 0;
	n->heard[of] = *s;
}

static void greet(struct world *w, int a, int b)
{
	for (int i = 0; i < 2; i++)
		if (!w->cut[a][b] && w->n[a].on && w->n[b].on && works(w, a, b, i))
			w->n[a].agreed[b][i] = w->n[b].agreed[a][i] = w->now;
}

static void take(struct world *w, struct node *n, struct rekey_at next)
{
	if (next.step == REKEY_DONE) {
		n->key[0] = ++w->keys;
		n->r.made = w->now;
		n->renewed++;
		for (int i = 0; i < w->size; i++)
			n->agreed[i][0] = 0;
	}
	if (next.step == REKEY_READY && n->r.at.step == REKEY_REST)
		n->key[1] = ++w->keys;
	if (next.step == REKEY_REST)
		n->key[1] = 0;
	for (int i = 0; i < w->size && !n->key[1]; i++)
		n->agreed[i][1] = 0;
	n->r.at = next;
	n->r.since = w->now;
}

static void look(struct world *w, int k)
{
	struct node *n = &w->n[k];
	struct rekey_peers peers = { 0 };
	for (int i = 0; i < w->size; i++) {
		struct rekey_peer p = { .at = n->heard[i].at };
		for (int d = 0; d < 2; d++)
			p.agreed[d] = n->agreed[i][d] && w->now - n->agreed[i][d] < SESSION;
		if (i != k && n->heard[i].key[0])
			vec_push(&peers, p);
	}
	struct rekey_at next = rekey_next(&n->r, rekey_due(&n->r, n->lifetime, (uint64_t)k, w->now), &peers, w->now);
	vec_fini(&peers);
	if (next.turn != n->r.at.turn || next.step != n->r.at.step)
		take(w, n, next);
}

/* A second: what nodes said arrives at some of the others, and each looks. */
static void second(struct world *w, unsigned late)
{
	w->now++;
	for (int a = 0; a < w->size; a++)
		for (int b = 0; b < w->size; b++) {
			if (a != b && w->n[a].daemon && mesh_rng_below(&w->rng, late) == 0)
				hear(w, a, b);
			send_all(w);
		}
	for (int a = 0; a < w->size; a++)
		for (int b = 0; b < a; b++)
			greet(w, a, b);
	for (int k = 0; k < w->size; k++) {
		if (!w->n[k].daemon)
			continue;
		for (int i = 0; i < w->size && !w->n[k].news; i++)
			if (i != k)
				hear(w, k, i);
		w->n[k].news = true;
		look(w, k);
		send_all(w); /* also before the others hear of it */
		speak(&w->n[k]);
	}
}

static void run(struct world *w, int seconds)
{
	while (seconds--)
		second(w, 3);
}

static void expect_rest(struct world *w, int renewed)
{
	for (int k = 0; k < w->size; k++) {
		if (!w->n[k].on)
			continue;
		if (w->n[k].r.at.step != REKEY_REST || w->n[k].renewed < renewed)
			fail_msg("%s: n%d is at step %d after %d new keys", w->why, k, w->n[k].r.at.step,
			         w->n[k].renewed);
		for (int i = 0; i < w->size; i++)
			if (i != k && w->n[i].on && !w->met[k][i])
				fail_msg("%s: n%d does not reach n%d", w->why, k, i);
	}
}

static void all_get_new_keys_together(void **)
{
	struct world w;
	begin(&w, "one is due", 4, 1);
	run(&w, 20);
	w.n[2].lifetime = 10;
	run(&w, 12);
	w.n[2].lifetime = 0;
	run(&w, 60);
	expect_rest(&w, 1);
}

static void a_stopped_daemon_is_waited_for(void **)
{
	struct world w;
	begin(&w, "a daemon is stopped", 3, 2);
	run(&w, 20);
	w.n[1].daemon = false;
	w.n[0].lifetime = 10;
	run(&w, 5000);
	assert_int_equal(w.n[0].r.at.step, REKEY_READY);
	assert_int_equal(w.n[0].renewed, 0);
	start(&w.n[1]);
	run(&w, 15);
	w.n[0].lifetime = 0;
	run(&w, 60);
	expect_rest(&w, 1);
}

static void a_dead_machine_is_not(void **)
{
	struct world w;
	begin(&w, "a machine is dead", 3, 3);
	run(&w, 20);
	w.n[1].on = w.n[1].daemon = false;
	w.n[0].lifetime = 300;
	run(&w, 600);
	w.n[0].lifetime = 0;
	run(&w, 60);
	expect_rest(&w, 1);
	boot(&w, 1);
	run(&w, 60);
	expect_rest(&w, 0);
}

/* At each of its steps a daemon stops for a while; the devices and their keys stay. */
static void a_crash_at_any_step(void **)
{
	for (int step = REKEY_READY; step < REKEY_STEP_MAX; step++)
		for (int pause = 1; pause < 400; pause += 133) {
			struct world w;
			begin(&w, "a daemon crashes", 3, (uint64_t)(10 * step + pause));
			run(&w, 20);
			w.n[0].lifetime = 15;
			for (int i = 0; (int)w.n[0].r.at.step != step; i++) {
				assert_true(i < 100);
				run(&w, 1);
			}
			w.n[0].daemon = false;
			run(&w, pause);
			start(&w.n[0]);
			w.n[0].lifetime = 0;
			run(&w, 100);
			expect_rest(&w, 0);
		}
}

static void trouble(struct world *w)
{
	int k = (int)mesh_rng_below(&w->rng, (uint32_t)w->size), i = (int)mesh_rng_below(&w->rng, (uint32_t)w->size);
	struct node *n = &w->n[k];
	switch (mesh_rng_below(&w->rng, 12)) {
	case 0:
		n->on = n->daemon = false;
		break;
	case 1:
		boot(w, k);
		break;
	case 2:
		if (i != k) {
			w->cut[i][k] = w->cut[k][i] = !w->cut[i][k];
			w->met[i][k] = w->met[k][i] = 0;
		}
		break;
	default:
		if (n->on && !n->daemon)
			start(n);
		else
			n->daemon = false;
	}
}

static void random_trouble(void **)
{
	for (uint64_t seed = 1; seed <= 200; seed++) {
		struct world w;
		char why[32];
		snprintf(why, sizeof(why), "seed %d", (int)seed);
		begin(&w, why, 2 + (int)(seed % (NODES - 1)), seed);
		run(&w, 20);
		for (int k = 0; k < w.size; k++)
			w.n[k].lifetime = 60 + 40 * k;
		for (int t = 0; t < 2000; t++) {
			if (mesh_rng_below(&w.rng, 60) == 0)
				trouble(&w);
			second(&w, 3);
		}
		memset(w.cut, 0, sizeof(w.cut));
		for (int k = 0; k < w.size; k++) {
			w.n[k].lifetime = 0;
			if (!w.n[k].on)
				boot(&w, k);
			start(&w.n[k]);
		}
		run(&w, 600);
		expect_rest(&w, 0);
	}
}

static void keys_have_a_lifetime(void **)
{
	struct rekey r = { .made = 1000 };
	assert_false(rekey_due(&r, 0, 7, INT64_MAX));
	assert_false(rekey_due(&r, 100, 0, 1099));
	assert_true(rekey_due(&r, 100, 0, 1100));
	assert_false(rekey_due(&r, 100, 9, 1108));
	assert_true(rekey_due(&r, 100, 9, 1109));
	assert_true(rekey_due(&r, 1, UINT64_MAX, 1001));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(keys_have_a_lifetime),
		cmocka_unit_test(all_get_new_keys_together),
		cmocka_unit_test(a_stopped_daemon_is_waited_for),
		cmocka_unit_test(a_dead_machine_is_not),
		cmocka_unit_test(a_crash_at_any_step),
		cmocka_unit_test(random_trouble),
	};
	return cmocka_run_group_tests_name("rekey", tests, NULL, NULL);
}
