/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/liveness/part.h"

#include <errno.h>

#include "base/os/log.h"
#include "bpf/abi.h"
#include "dataplane/probe/liveness.h"
#include "dataplane/state/silence.h"

#define JOIN_NS (1 * NS_PER_SEC) /* for the others to learn of a new node; they count a stranger's probes as drops */
#define REOPEN_NS (1 * NS_PER_SEC)
#define RTT_MAX_NS (10 * NS_PER_SEC)
#define GROUP 100 /* peers that are probed together; the groups are spread over a round */
#define GROUPS 10
#define SLOT_BITS 16 /* of a token; the others are the time of sending, in microseconds */

struct peer {
	node_id id; /* empty: a free slot */
	struct ip_addr addr;
	size_t slot;
	int64_t since; /* older answers are of the slot's last owner */
	bool used;     /* it is probed */
	bool missed;   /* by the leader */
	bool expected; /* it is missed, and would answer if it were there */
	bool heard;    /* since it is used */
	enum dp_answer reported;
	struct liveness l;
};

struct liveness_part {
	struct node *node;
	void (*hear)(void *arg, uint32_t kind, uint64_t token); /* may be NULL */
	void *arg;
	struct prober *prober;
	int vxlan_ifindex; /* that the prober reads */
	uint64_t key;      /* hides the fields of tokens, so that other probes' tokens are invalid here */
	struct VEC(struct peer *) slots;
	struct map peers;   /* node id -> struct peer */
	struct map changed; /* ids of nodes that have entered or left node->silent */
	uint64_t passes;    /* node->passes when the peers were last chosen */
	int64_t choose_at, at;
	bool joining;
	bool expects; /* a node that has never answered is silent, too */
	bool failed;  /* to open the prober; it has been logged */
};

static const char *hostname_of(const struct node *node, const struct peer *p)
{
	const struct dp_node *n = map_get(&node->desired.nodes, p->id.s);
	return n && n->hostname ? n->hostname : p->id.s;
}

static void report(struct node *node, struct peer *p, bool silent)
{
	struct dp_report r = { .kind = DP_PROBED, .node = p->id };
	if (p->missed && (silent || p->heard))
		r.probed = silent ? DP_ANSWER_NONE : DP_ANSWER_COMES;
	if (r.probed == p->reported)
		return;
	p->reported = r.probed;
	node_report(node, &r);
}

/* Makes node->silent and the last report agree with what is known of the peer. */
static void publish(struct liveness_part *self, struct peer *p)
{
	struct node *node = self->node;
	char addr[IP_ADDR_TEXT_MAX];
	bool silent = p->l.silent && (p->l.answered || p->expected || self->expects);
	enum silence was = silence_of(&node->silent, &p->id), is = SILENCE_NONE;

	if (silent)
		is = p->l.lost ? SILENCE_LONG : SILENCE_SHORT;
	/* The leader replaces tasks, so it hears of the first answer. */
	report(node, p, silent && !p->l.answers_at);
	if (is == was)
		return;

	silence_set(&node->silent, &p->id, is);
	if (was == SILENCE_NONE)
		log_warn("a node does not answer probes, new connections avoid its tasks node=%s address=%s",
		         hostname_of(node, p), ip_addr_format(&p->addr, addr));
	else if (!silent && p->l.back_at)
		log_info("a node answers probes again node=%s", hostname_of(node, p));
	map_put(&self->changed, p->id.s, node);
	node_report(node, &(struct dp_report){ .kind = DP_SILENT,
	                                       .node = p->id,
	                                       .probed = silent ? DP_ANSWER_NONE : DP_ANSWER_COMES,
	                                       .late = is == SILENCE_LONG });
}

/* Plans again what depends on the changed nodes. That looks at every endpoint, once for all of them. */
static void replan(struct liveness_part *self)
{
	if (!self->changed.count)
		return;
	desired_touch_nodes(&self->node->desired, &self->changed);
	map_fini(&self->changed);
	self->node->dirty = true;
}

/* ---- whom to probe -------------------------------------------------------------------------------- */

static struct peer *free_slot(struct liveness_part *a)
{
	for (size_t i = 0; a->peers.count < a->slots.len && i < a->slots.len; i++)
		if (ID_EMPTY(a->slots.data[i]->id))
			return a->slots.data[i];
	struct peer *p = XNEW(struct peer);
	p->slot = a->slots.len;
	vec_push(&a->slots, p);
	return p;
}

static bool addr_of(const struct node *node, const node_id *id, struct ip_addr *out)
{
	const struct dp_node *n = map_get(&node->desired.nodes, id->s);
	return n && ip_addr_parse(n->addr, out, NULL) == 0 && ip_addr_is_v4(out) != node_is_underlay6(node);
}

static void use_node(struct liveness_part *self, const node_id *id, const struct dp_node *missed, int64_t now)
{
	struct peer *p = map_get(&self->peers, id->s);
	struct ip_addr addr;

	if (!p && self->peers.count < 1u << SLOT_BITS && addr_of(self->node, id, &addr)) {
		p = free_slot(self);
		*p = (struct peer){ .id = *id, .addr = addr, .slot = p->slot, .since = now };
		p->l.phase = (int64_t)(p->slot / GROUP % GROUPS) * LIVENESS_ROUND_NS / GROUPS;
		map_put(&self->peers, id->s, p);
	}
	if (!p)
		return;

	p->used = true;
	p->missed |= missed != NULL;
	p->expected |= missed && missed->answers;
}

/* Forgets the nodes that have left or moved. */
static void drop_gone(struct liveness_part *self)
{
	struct ip_addr addr;
	MAP_FOREACH(&self->peers, e) {
		struct peer *p = e->value;
		p->used = p->missed = p->expected = false;
		if (addr_of(self->node, &p->id, &addr) && memcmp(&addr, &p->addr, sizeof(addr)) == 0)
			continue;
		liveness_rest(&p->l);
		publish(self, p);
		p->id = (node_id){ 0 };
		map_del(&self->peers, e->key);
	}
}

/*
 * Must every node that works answer? Beside encrypted networks the plain tunnel's port may be closed. The nft driver of
 * release 0.2 returns probes by the ingress network.
 */
static bool all_answer(const struct desired *s)
{
	bool ingress = false;
	MAP_FOREACH(&s->networks, e)
		ingress |= ((const struct dp_network *)e->value)->ingress;
	return ingress && !node_has_encrypted_network(s);
}

static void choose_peers(struct liveness_part *self, int64_t now)
{
	struct node *node = self->node;
	drop_gone(self);
	DESIRED_EACH_ENDPOINT(&node->desired, ep) {
		/* A node whose tasks only start may not have its tables yet. */
		if (ep->state != DP_STARTING && !ID_EMPTY(ep->service) && !desired_is_here(&node->desired, ep))
			use_node(self, &ep->node, NULL, now);
	}

	MAP_FOREACH(&node->desired.nodes, e) {
		const struct dp_node *n = e->value;
		if (n->missed && !ID_EQ(n->id, node->desired.self))
			use_node(self, &n->id, n, now);
	}

	self->expects = all_answer(&node->desired);
	MAP_FOREACH(&self->peers, e) {
		struct peer *p = e->value;
		p->heard &= p->used;
		if (!p->used)
			liveness_rest(&p->l);
		publish(self, p);
	}

	self->passes = node->passes;
	/* This looks at every endpoint: it gets a fiftieth of the thread's time at most. */
	self->choose_at = now + 50 * (clock_mono_ns() - now);
}

/* ---- probes and answers --------------------------------------------------------------------------- */

/* Also after the VXLAN device was made again. */
static bool open_prober(struct liveness_part *self)
{
	struct node *node = self->node;
	struct prober_config c = { node->underlay, node->self, node->config.vxlan_port, node->vxlan_ifindex, false };
	struct mesh_err err = { 0 };
	if (self->prober && self->vxlan_ifindex == node->vxlan_ifindex)
		return true;

	prober_close(TAKE(self->prober));
	self->vxlan_ifindex = node->vxlan_ifindex;
	int rc = prober_open(&c, &self->prober, &err);
	if (!rc && (rc = node_watch_fd(node, prober_fd(self->prober)))) {
		(void)mesh_fail(&err, rc, "event loop");
		prober_close(TAKE(self->prober));
	}
	if (rc && !self->failed)
		log_warn("cannot probe other nodes, only a manager notices silent ones error=%s",
		         mesh_err_text(&err, rc));
	self->failed = rc != 0;
	return !rc;
}

struct prober *liveness_prober(struct liveness_part *self)
{
	return open_prober(self) ? self->prober : NULL;
}

static void read_answers(struct liveness_part *self)
{
	for (struct probe_arrival answer; prober_take(self->prober, &answer);) {
		if (answer.kind != PROBE_PLAIN) {
			if (self->hear)
				self->hear(self->arg, answer.kind, answer.token);
			continue;
		}
		uint64_t token = answer.token ^ self->key;
		size_t slot = token & ((1u << SLOT_BITS) - 1);
		int64_t now = clock_mono_ns();
		uint64_t rtt_us = (((uint64_t)(now / NS_PER_US) << SLOT_BITS | slot) - token) >> SLOT_BITS;
		struct peer *p = slot < self->slots.len ? self->slots.data[slot] : NULL;
		int64_t rtt = (int64_t)rtt_us * NS_PER_US;
		if (!p || !p->used || rtt > RTT_MAX_NS || now - rtt < p->since)
			continue;
		bool news = p->l.silent || !p->heard;
		p->heard = true;
		liveness_heard(&p->l, now, rtt);
		if (news)
			publish(self, p);
	}
	replan(self);
}

static void probe(struct liveness_part *self, struct peer *p)
{
	uint64_t token = (uint64_t)(clock_mono_ns() / NS_PER_US) << SLOT_BITS | p->slot;
	int rc = prober_send(self->prober, &p->addr, PROBE_SIZE_MIN, token ^ self->key);
	/* Other errors would hit the tunnel's packets too. Programs do not pass the firewall's output chain. */
	bool own_fault =
		rc == -EAGAIN || rc == -ENOBUFS || rc == -ENOMEM || (rc == -EPERM && !self->node->driver->routes);
	liveness_sent(&p->l, clock_mono_ns(), !own_fault);
}

/* Returns when the next peer is due. */
static int64_t step_peers(struct liveness_part *self, int64_t now)
{
	int64_t at = INT64_MAX;
	read_answers(self);
	for (size_t i = 0; i < self->slots.len; i++) {
		struct peer *p = self->slots.data[i];
		if (p->used && liveness_step(&p->l, now))
			probe(self, p);
		if (p->l.silent)
			publish(self, p);
	}

	read_answers(self);
	for (size_t i = 0; i < self->slots.len; i++) {
		int64_t due = self->slots.data[i]->used ? liveness_due(&self->slots.data[i]->l) : INT64_MAX;
		at = due < at ? due : at;
	}
	return at;
}

void liveness_listen(struct liveness_part *self, void (*hear)(void *arg, uint32_t kind, uint64_t token), void *arg)
{
	self->hear = hear;
	self->arg = arg;
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *, struct mesh_err *)
{
	struct liveness_part *self = arg;
	struct mesh_rng rng;

	mesh_rng_seed_random(&rng);
	self->key = mesh_rng_next(&rng);
	self->at = INT64_MAX;
	self->joining = !self->node->desired.whole;
	return 0;
}

static int64_t on_due(void *arg)
{
	struct liveness_part *self = arg;
	return self->passes != self->node->passes && self->choose_at < self->at ? self->choose_at + 1 : self->at;
}

static void on_poll(void *arg, const struct turn *turn)
{
	struct liveness_part *self = arg;
	struct node *node = self->node;
	if (self->prober && turn_has(turn, prober_fd(self->prober)))
		read_answers(self);
	int64_t now = clock_mono_ns();
	if (now < on_due(self))
		return;

	if (self->joining && node->desired.whole) {
		self->joining = false;
		self->choose_at = now + JOIN_NS;
	}
	if (self->passes != node->passes && now >= self->choose_at)
		choose_peers(self, now);

	if (!self->peers.count)
		self->at = INT64_MAX;
	else
		self->at = open_prober(self) ? step_peers(self, now) : now + REOPEN_NS;
	replan(self);
}

static void on_report(void *arg, struct dp_stats *out)
{
	struct liveness_part *self = arg;
	struct node *node = self->node;

	MAP_FOREACH(&self->peers, e) {
		const struct peer *p = e->value;
		if (p->used)
			*LIST_ADD(&out->peers) = (struct dp_peer_stats){ .node = p->id,
				                                         .hostname = xstrdup(hostname_of(node, p)),
				                                         .silent = map_has(&node->silent, p->id.s),
				                                         .rtt_ns = (uint64_t)p->l.rtt };
	}
}

static void on_close(void *arg)
{
	struct liveness_part *self = arg;
	prober_close(self->prober);
	for (size_t i = 0; i < self->slots.len; i++)
		free(self->slots.data[i]);
	vec_fini(&self->slots);
	map_fini(&self->peers);
	map_fini(&self->node->silent);
}

const struct part liveness_part = {
	.size = sizeof(struct liveness_part),
	.open = on_open,
	.due = on_due,
	.poll = on_poll,
	.report = on_report,
	.close = on_close,
};
