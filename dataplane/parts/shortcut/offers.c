/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/shortcut/offers.h"

#include <arpa/inet.h>

#include "base/core/map.h"
#include "base/core/schema.h"

#define PORT_MIN 32768
#define NAMED_MAX 4
#define PAUSES_MAX 5

/* An offer for a stream of tasks, or for the test of a node. */
struct entry {
	struct abi_offer offer;
	uint64_t token; /* of the answer that is awaited; 0: none */
	bool offered, accepted;
	bool failed; /* its shortcut; of a test, one to its node */
	int64_t until;
};

struct node {
	uint32_t addr;
	char *name;
	enum way link;        /* as offers_node() was told */
	enum way way;         /* WAY_OFFLOADED lasts until the first stream of answers */
	bool named;           /* since the last step */
	bool fresh;           /* it may not know this node yet, and would count a test as a drop */
	unsigned tries, lost; /* of this test: offers, and segments without an answer */
	unsigned failures;    /* of streams; one that ends well takes one back */
	unsigned pauses;      /* since the failures were last none */
	struct entry test;
};

void offers_init(struct offers *o, const struct offer_ops *ops, void *arg, const struct abi_stream *test,
                 const struct mesh_rng *rng)
{
	*o = (struct offers){ ops,
		              arg,
		              *rng,
		              *test,
		              HSET(struct node, addr),
		              HSET(struct entry, offer.stream),
		              HSET(struct entry, token) };
	o->ports = (uint16_t)mesh_rng_next(&o->rng);
}

static void node_free(struct node *n)
{
	free(n->name);
	free(n);
}

void offers_fini(struct offers *o)
{
	HSET_FOREACH(&o->nodes, struct node, n)
		node_free(n);
	HSET_FOREACH(&o->streams, struct entry, e)
		free(e);
	hset_fini(&o->nodes);
	hset_fini(&o->streams);
	hset_fini(&o->tokens);
}

static void await_nothing(struct offers *o, struct entry *e)
{
	hset_del(&o->tokens, &e->token);
	e->token = 0;
}

/* Each label has another port, so that cards and routers spread the streams. */
static void give_label(struct offers *o, struct entry *e)
{
	e->offer.label.port = htons(PORT_MIN | o->ports++);
	e->offer.label.tag = (uint16_t)(1 + mesh_rng_below(&o->rng, UINT16_MAX));
}

static void offer(struct offers *o, struct entry *e)
{
	await_nothing(o, e);
	e->token = mesh_rng_next(&o->rng) | 1;
	e->offered = true;
	e->accepted = false;
	hset_put(&o->tokens, e);
	o->ops->send_offer(o->arg, &e->offer, e->token);
}

/* ---- nodes ---- */

static bool is_tested(enum way way)
{
	return way != WAY_OFFLOADED && way != WAY_DEVICE && way != WAY_ENCRYPTED;
}

static void end_test(struct offers *o, struct node *n, enum way way, int64_t next)
{
	await_nothing(o, &n->test);
	n->way = way;
	n->tries = n->lost = 0;
	n->test.until = next;
}

void offers_node(struct offers *o, uint32_t node, const char *name, enum way way)
{
	struct node *n = hset_get(&o->nodes, &node);
	if (!n) {
		n = XNEW(struct node);
		*n = (struct node){
			.addr = node, .link = way, .way = way, .fresh = true, .test.offer.stream = o->test
		};
		n->test.offer.stream.node = node;
		give_label(o, &n->test);
		hset_put(&o->nodes, n);
	}
	if (way != n->link)
		end_test(o, n, way, 0);
	n->link = way;
	str_set(&n->name, name);
	n->named = true;
}

/* A node that does not answer through the tunnel either keeps its way. */
static void test_node(struct offers *o, struct node *n, int64_t now)
{
	if (n->fresh || !is_tested(n->way) || now < n->test.until)
		return;
	/* Firewalls track each port, so tests keep theirs until there is a doubt. */
	if (n->test.failed || (n->lost && n->way == WAY_SHORTCUT))
		give_label(o, &n->test);
	n->test.failed = false;
	if (n->tries++ < OFFERS_TRIES)
		offer(o, &n->test);
	else
		end_test(o, n, n->lost == OFFERS_TRIES ? WAY_BLOCKED : n->way, now + OFFERS_TEST_NS);
}

static void hear_test(struct offers *o, struct node *n, enum abi_probe_kind kind, int64_t now)
{
	if (kind != PROBE_ACCEPTED) {
		end_test(o, n,
		         kind == PROBE_PASSED    ? WAY_SHORTCUT
		         : kind == PROBE_REFUSED ? WAY_REFUSED
		                                 : WAY_UNABLE,
		         now + OFFERS_TEST_NS);
	} else if (!n->test.accepted) {
		n->test.accepted = true;
		n->lost++;
		o->ops->send_segment(o->arg, &n->test.offer, n->test.token);
	}
}

static void step_nodes(struct offers *o, int64_t now)
{
	struct VEC(struct node *) gone = { 0 };
	HSET_FOREACH(&o->nodes, struct node, n) {
		if (n->named)
			test_node(o, n, now);
		else
			vec_push(&gone, n);
		n->named = n->fresh = false;
	}
	for (size_t i = 0; i < gone.len; i++) {
		await_nothing(o, &gone.data[i]->test);
		node_free(hset_del(&o->nodes, &gone.data[i]->addr));
	}
	vec_fini(&gone);
}

/* ---- streams ---- */

/* Answers to the clients of another node go to reply_mac (bpf/tunnel/tunnel.h). */
static bool is_answer(const struct abi_stream *stream)
{
	return stream->dmac[0] == 0x02 && stream->dmac[1] == 0x50;
}

/* The node of a stream, if the stream would gain by a shortcut. */
static struct node *wanted(const struct offers *o, const struct abi_stream *stream)
{
	struct node *n = hset_get(&o->nodes, &stream->node);
	return n && (n->link != WAY_OFFLOADED || is_answer(stream)) ? n : NULL;
}

/* The same, if a shortcut reaches that node. */
static struct node *reached(const struct offers *o, const struct abi_stream *stream)
{
	struct node *n = wanted(o, stream);
	return n && n->way == WAY_SHORTCUT ? n : NULL;
}

/* A stream gets its offer once a test of its node has passed. It starts the tests of a node that has none. */
static void offer_or_test(struct offers *o, struct entry *e, int64_t now)
{
	struct node *n = e->offered ? NULL : wanted(o, &e->offer.stream);
	if (n && n->way == WAY_SHORTCUT) {
		e->until = now + OFFERS_KEEP_NS;
		offer(o, e);
	} else if (n && n->way == WAY_OFFLOADED) {
		n->way = WAY_UNTESTED;
		test_node(o, n, now);
	}
}

static void offer_waiting(struct offers *o, int64_t now)
{
	HSET_FOREACH(&o->streams, struct entry, e)
		offer_or_test(o, e, now);
}

/* A closed entry ends the reports of a stream. */
void offers_bulk(struct offers *o, const struct abi_stream *stream, int64_t now)
{
	if (o->streams.count == ABI_SHORTCUTS || hset_get(&o->streams, stream))
		return;
	struct entry *e = XNEW(struct entry);
	*e = (struct entry){ .offer.stream = *stream, .until = now + OFFERS_KEEP_NS };
	give_label(o, e);
	hset_put(&o->streams, e);
	o->ops->set(o->arg, &e->offer, SHORTCUT_CLOSED);
	offer_or_test(o, e, now);
}

void offers_hear(struct offers *o, enum abi_probe_kind kind, uint64_t token, int64_t now)
{
	struct entry *e = hset_get(&o->tokens, &token);
	if (!e)
		return;
	struct node *n = hset_get(&o->nodes, &e->offer.stream.node);
	if (n && e == &n->test) {
		bool first = kind == PROBE_PASSED && n->way != WAY_SHORTCUT;
		hear_test(o, n, kind, now);
		if (first)
			offer_waiting(o, now);
		return;
	}
	await_nothing(o, e);
	e->accepted = kind == PROBE_ACCEPTED && reached(o, &e->offer.stream);
	if (e->accepted)
		o->ops->set(o->arg, &e->offer, SHORTCUT_OPEN);
	else if (n && n->way != WAY_FAILING)
		n->test.until = now;
}

/* A test is one segment, which passes firewalls that stop a stream. Each failure costs a client a timeout. */
static void count_failure(struct offers *o, struct node *n, int64_t now)
{
	n->test.failed = true;
	n->test.until = now;
	if (++n->failures < OFFERS_FAILURES)
		return;

	end_test(o, n, WAY_FAILING, now + (OFFERS_PAUSE_NS << n->pauses));
	n->failures = OFFERS_FAILURES - 1;
	n->pauses += n->pauses < PAUSES_MAX;
}

static void count_success(struct node *n)
{
	if (n->failures && !--n->failures)
		n->pauses = 0;
}

/* Returns whether the entry stays. While the table is over half full, idle shortcuts make room after a second. */
static bool follow(struct offers *o, struct entry *e, int64_t now)
{
	struct node *n = reached(o, &e->offer.stream);
	if (!e->accepted || e->failed) {
		if (n && e->token)
			o->ops->send_offer(o->arg, &e->offer, e->token);
		return now < e->until;
	}
	struct abi_shortcut is = o->ops->get(o->arg, &e->offer.stream);
	if (n && is.state == SHORTCUT_FAILED) {
		e->failed = true;
		e->until = now + OFFERS_KEEP_NS;
		count_failure(o, n, now);
		return true;
	}
	int64_t used = is.sent_ns ? (int64_t)is.sent_ns : e->until - OFFERS_KEEP_NS;
	bool stays = n && now - used < (o->streams.count > ABI_SHORTCUTS / 2 ? NS_PER_SEC : OFFERS_KEEP_NS);
	if (n && !stays && is.sent_ns)
		count_success(n);
	return stays;
}

void offers_step(struct offers *o, int64_t now)
{
	struct VEC(struct entry *) ended = { 0 };
	HSET_FOREACH(&o->streams, struct entry, e)
		if (!follow(o, e, now))
			vec_push(&ended, e);
	for (size_t i = 0; i < ended.len; i++) {
		await_nothing(o, ended.data[i]);
		o->ops->del(o->arg, &ended.data[i]->offer.stream);
		free(hset_del(&o->streams, &ended.data[i]->offer.stream));
	}
	vec_fini(&ended);
	step_nodes(o, now);
	offer_waiting(o, now);
}

enum abi_shortcuts_for offers_scope(const struct offers *o)
{
	enum abi_shortcuts_for scope = SHORTCUTS_FOR_NONE;
	HSET_FOREACH(&o->nodes, const struct node, n) {
		if (n->link != WAY_OFFLOADED && n->way == WAY_SHORTCUT)
			return SHORTCUTS_FOR_ALL;
		if (n->link == WAY_OFFLOADED &&
		    (n->way == WAY_OFFLOADED || n->way == WAY_UNTESTED || n->way == WAY_SHORTCUT))
			scope = SHORTCUTS_FOR_ANSWERS;
	}
	return scope;
}

/* ---- for people ---- */

/* The commonest way names no nodes, and a node that joins then changes no other node's description. */
static void put_way(struct buf *out, enum way way, struct str_list *names, const char *all, unsigned port)
{
	static const char *const reasons[WAY_MAX] = {
		[WAY_SHORTCUT] = "the link does not segment tunnels",
		[WAY_UNTESTED] = "no answer to a probe yet",
		[WAY_BLOCKED] = "a firewall drops or changes TCP to port",
		[WAY_UNABLE] = "the nft driver runs there",
		[WAY_REFUSED] = "--tcp-shortcut is off there, or IPsec is on",
		[WAY_OFFLOADED] = "the link segments tunnels",
		[WAY_DEVICE] = "the route needs the VXLAN device",
		[WAY_ENCRYPTED] = "the traffic is encrypted",
		[WAY_FAILING] =
			"streams keep failing on the shortcut, so it pauses; a firewall may disturb TCP to port",
	};
	buf_printf(out, "%s%s to %s", out->len ? "; " : "", way == WAY_SHORTCUT ? "shortcut" : "tunnel",
	           all ? all : "");
	strs_sort(names);
	for (size_t i = 0; !all && i < names->n && i < NAMED_MAX; i++)
		buf_printf(out, "%s%s", i ? ", " : "", names->v[i]);
	buf_printf(out, "%s: %s", !all && names->n > NAMED_MAX ? " and more" : "", reasons[way]);
	if (way == WAY_BLOCKED || way == WAY_FAILING)
		buf_printf(out, " %u", port);
}

void offers_describe(const struct offers *o, enum way first, unsigned port, struct buf *out)
{
	struct str_list names[WAY_MAX] = { 0 };
	enum way most = first;
	HSET_FOREACH(&o->nodes, const struct node, n) {
		enum way way = n->link == WAY_OFFLOADED ? WAY_OFFLOADED : n->way;
		/* A new node is left out while its first test runs. */
		if (way != WAY_UNTESTED || n->test.until)
			strs_add(&names[way], n->name);
	}
	for (enum way w = 0; w < WAY_MAX; w++)
		most = names[w].n > names[most].n ? w : most;
	for (enum way w = 0; w < WAY_MAX; w++)
		if (w != most && names[w].n)
			put_way(out, w, &names[w], NULL, port);
	put_way(out, most, &names[most], out->len ? "the other nodes" : "all nodes", port);
	for (enum way w = 0; w < WAY_MAX; w++)
		strs_clear(&names[w]);
}
