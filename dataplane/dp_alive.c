/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Probes the nodes that have tasks of services known here, and keeps d->silent (dataplane/alive/liveness.h). Also probes the
 * nodes that the leader misses, and reports whether they answer.
 */
#include <errno.h>
#include <net/if.h>
#include <stdio.h>
#include <sys/epoll.h>

#include "base/log.h"
#include "bpf/abi.h"
#include "dataplane/alive/liveness.h"
#include "dataplane/alive/probe.h"
#include "dataplane/dp_int.h"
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

struct dp_alive {
	struct prober *prober;
	int vxlan_ifindex; /* that the prober reads */
	uint64_t key;      /* hides the fields of tokens, so that other probes' tokens are invalid here */
	struct VEC(struct peer *) slots;
	struct map peers;   /* node id -> struct peer */
	struct map changed; /* ids of nodes that have entered or left d->silent */
	uint64_t passes;    /* d->passes when the peers were last chosen */
	int64_t choose_at, at;
	bool joining;
	bool expects; /* a node that has never answered is silent, too */
	bool failed;  /* to open the prober; it has been logged */
};

static const char *hostname_of(const struct dp *d, const struct peer *p)
{
	const struct dp_node *n = map_get(&d->desired.nodes, p->id.s);
	return n && n->hostname ? n->hostname : p->id.s;
}

static void report(struct dp *d, struct peer *p, bool silent)
{
	struct dp_report r = { .kind = DP_PROBED, .node = p->id };
	if (p->missed && (silent || p->heard))
		r.probed = silent ? DP_ANSWER_NONE : DP_ANSWER_COMES;
	if (r.probed == p->reported)
		return;
	p->reported = r.probed;
	d->report(d->arg, &r);
}

/* Makes d->silent and the last report agree with what is known of the peer. */
static void publish(struct dp *d, struct peer *p)
{
	char addr[IP_ADDR_TEXT_MAX];
	bool silent = p->l.silent && (p->l.answered || p->expected || d->alive->expects);
	enum silence was = silence_of(&d->silent, &p->id), is = SILENCE_NONE;
	if (silent)
		is = p->l.lost ? SILENCE_LONG : SILENCE_SHORT;
	/* The leader replaces tasks, so it hears of the first answer. */
	report(d, p, silent && !p->l.answers_at);
	if (is == was)
		return;
	silence_set(&d->silent, &p->id, is);
	if (was == SILENCE_NONE)
		log_warn("a node does not answer probes, new connections avoid its tasks node=%s address=%s",
		         hostname_of(d, p), ip_addr_format(&p->addr, addr));
	else if (!silent && p->l.back_at)
		log_info("a node answers probes again node=%s", hostname_of(d, p));
	map_put(&d->alive->changed, p->id.s, d);
	d->report(d->arg, &(struct dp_report){ .kind = DP_SILENT,
	                                       .node = p->id,
	                                       .probed = silent ? DP_ANSWER_NONE : DP_ANSWER_COMES,
	                                       .late = is == SILENCE_LONG });
}

/* Plans again what depends on the changed nodes. That looks at every endpoint, once for all of them. */
static void replan(struct dp *d)
{
	if (!d->alive->changed.count)
		return;
	desired_touch_nodes(&d->desired, &d->alive->changed);
	map_fini(&d->alive->changed);
	d->dirty = true;
}

/* ---- whom to probe ------------------------------------------------------------------------------- */

static struct peer *free_slot(struct dp_alive *a)
{
	for (size_t i = 0; a->peers.count < a->slots.len && i < a->slots.len; i++)
		if (ID_EMPTY(a->slots.data[i]->id))
			return a->slots.data[i];
	struct peer *p = XNEW(struct peer);
	p->slot = a->slots.len;
	vec_push(&a->slots, p);
	return p;
}

static bool addr_of(const struct dp *d, const node_id *id, struct ip_addr *out)
{
	const struct dp_node *n = map_get(&d->desired.nodes, id->s);
	return n && ip_addr_parse(n->addr, out, NULL) == 0 && ip_addr_is_v4(out) != dp_is_underlay6(d);
}

static void use_node(struct dp *d, const node_id *id, const struct dp_node *missed, int64_t now)
{
	struct dp_alive *a = d->alive;
	struct peer *p = map_get(&a->peers, id->s);
	struct ip_addr addr;
	if (!p && a->peers.count < 1u << SLOT_BITS && addr_of(d, id, &addr)) {
		p = free_slot(a);
		*p = (struct peer){ .id = *id, .addr = addr, .slot = p->slot, .since = now };
		p->l.phase = (int64_t)(p->slot / GROUP % GROUPS) * LIVENESS_ROUND_NS / GROUPS;
		map_put(&a->peers, id->s, p);
	}
	if (!p)
		return;
	p->used = true;
	p->missed |= missed != NULL;
	p->expected |= missed && missed->answers;
}

/* Forgets the nodes that have left or moved. */
static void drop_gone(struct dp *d)
{
	struct ip_addr addr;
	MAP_FOREACH(&d->alive->peers, e) {
		struct peer *p = e->value;
		p->used = p->missed = p->expected = false;
		if (addr_of(d, &p->id, &addr) && memcmp(&addr, &p->addr, sizeof(addr)) == 0)
			continue;
		liveness_rest(&p->l);
		publish(d, p);
		p->id = (node_id){ 0 };
		map_del(&d->alive->peers, e->key);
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
	return ingress && !dp_wireguard_needed(s);
}

static void choose_peers(struct dp *d, int64_t now)
{
	struct dp_alive *a = d->alive;
	drop_gone(d);
	MAP_FOREACH(&d->desired.endpoints, e) {
		const struct dp_endpoint *ep = e->value;
		/* A node whose tasks only start may not have its tables yet. */
		if (ep->state != DP_STARTING && !ID_EMPTY(ep->service) && !desired_is_here(&d->desired, ep))
			use_node(d, &ep->node, NULL, now);
	}
	MAP_FOREACH(&d->desired.nodes, e) {
		const struct dp_node *n = e->value;
		if (n->missed && !ID_EQ(n->id, d->desired.self))
			use_node(d, &n->id, n, now);
	}
	a->expects = all_answer(&d->desired);
	MAP_FOREACH(&a->peers, e) {
		struct peer *p = e->value;
		p->heard &= p->used;
		if (!p->used)
			liveness_rest(&p->l);
		publish(d, p);
	}
	a->passes = d->passes;
	/* This looks at every endpoint: it gets a fiftieth of the thread's time at most. */
	a->choose_at = now + 50 * (clock_mono_ns() - now);
}

/* ---- probes and answers -------------------------------------------------------------------------- */

/* Also after the VXLAN device was made again. */
static bool open_prober(struct dp *d)
{
	struct dp_alive *a = d->alive;
	struct prober_config c = { d->underlay, d->self, d->vxlan_port, d->vxlan_ifindex, false };
	struct mesh_err err = { 0 };
	if (a->prober && a->vxlan_ifindex == d->vxlan_ifindex)
		return true;
	prober_close(TAKE(a->prober));
	a->vxlan_ifindex = d->vxlan_ifindex;
	int rc = prober_open(&c, &a->prober, &err);
	struct epoll_event ev = { .events = EPOLLIN, .data.fd = rc ? -1 : prober_fd(a->prober) };
	if (!rc && epoll_ctl(d->epfd, EPOLL_CTL_ADD, ev.data.fd, &ev) < 0) {
		rc = mesh_fail(&err, -errno, "event loop");
		prober_close(TAKE(a->prober));
	}
	if (rc && !a->failed)
		log_warn("cannot probe other nodes, only a manager notices silent ones error=%s",
		         mesh_err_text(&err, rc));
	a->failed = rc != 0;
	return !rc;
}

struct prober *dp_alive_prober(struct dp *d)
{
	return open_prober(d) ? d->alive->prober : NULL;
}

int dp_prober_open(const struct dp *d, struct prober **out, struct mesh_err *err)
{
	/* d->vxlan_ifindex belongs to the data plane's thread. */
	struct prober_config c = { d->underlay, d->self, d->vxlan_port, (int)if_nametoindex(d->wire.vxlan_name), true };
	return c.vxlan_ifindex ? prober_open(&c, out, err) : mesh_fail(err, -ENODEV, "link %s", d->wire.vxlan_name);
}

void dp_tunnel_format(const struct dp *d, char out[DP_TUNNEL_TEXT_MAX])
{
	char source[IP_ADDR_TEXT_MAX], self[IP_ADDR_TEXT_MAX];
	snprintf(out, DP_TUNNEL_TEXT_MAX, "%s %s %u %s", ip_addr_format(&d->underlay, source),
	         ip_addr_format(&d->self, self), d->vxlan_port, d->wire.vxlan_name);
}

bool dp_alive_is(const struct dp *d, int fd)
{
	return d->alive && d->alive->prober && prober_fd(d->alive->prober) == fd;
}

void dp_alive_read(struct dp *d)
{
	struct dp_alive *a = d->alive;
	for (struct probe_arrival answer; prober_take(a->prober, &answer);) {
		if (answer.kind != PROBE_PLAIN) {
			dp_shortcuts_hear(d, answer.kind, answer.token);
			continue;
		}
		uint64_t token = answer.token ^ a->key;
		size_t slot = token & ((1u << SLOT_BITS) - 1);
		int64_t now = clock_mono_ns();
		uint64_t rtt_us = (((uint64_t)(now / NS_PER_US) << SLOT_BITS | slot) - token) >> SLOT_BITS;
		struct peer *p = slot < a->slots.len ? a->slots.data[slot] : NULL;
		int64_t rtt = (int64_t)rtt_us * NS_PER_US;
		if (!p || !p->used || rtt > RTT_MAX_NS || now - rtt < p->since)
			continue;
		bool news = p->l.silent || !p->heard;
		p->heard = true;
		liveness_heard(&p->l, now, rtt);
		if (news)
			publish(d, p);
	}
	replan(d);
}

static void probe(struct dp *d, struct peer *p)
{
	uint64_t token = (uint64_t)(clock_mono_ns() / NS_PER_US) << SLOT_BITS | p->slot;
	int rc = prober_send(d->alive->prober, &p->addr, PROBE_SIZE_MIN, token ^ d->alive->key);
	/* Other errors would hit the tunnel's packets too. Programs do not pass the firewall's output chain. */
	bool own_fault = rc == -EAGAIN || rc == -ENOBUFS || rc == -ENOMEM || (rc == -EPERM && !d->drv->routes);
	liveness_sent(&p->l, clock_mono_ns(), !own_fault);
}

/* Returns when the next peer is due. */
static int64_t step_peers(struct dp *d, int64_t now)
{
	struct dp_alive *a = d->alive;
	int64_t at = INT64_MAX;
	dp_alive_read(d);
	for (size_t i = 0; i < a->slots.len; i++) {
		struct peer *p = a->slots.data[i];
		if (p->used && liveness_step(&p->l, now))
			probe(d, p);
		if (p->l.silent)
			publish(d, p);
	}
	dp_alive_read(d);
	for (size_t i = 0; i < a->slots.len; i++) {
		int64_t due = a->slots.data[i]->used ? liveness_due(&a->slots.data[i]->l) : INT64_MAX;
		at = due < at ? due : at;
	}
	return at;
}

/* ---- for the loop -------------------------------------------------------------------------------- */

void dp_alive_open(struct dp *d)
{
	struct mesh_rng rng;
	mesh_rng_seed_random(&rng);
	d->alive = XNEW(struct dp_alive);
	*d->alive = (struct dp_alive){ .key = mesh_rng_next(&rng), .at = INT64_MAX, .joining = !d->desired.whole };
}

void dp_alive_close(struct dp *d)
{
	struct dp_alive *a = TAKE(d->alive);
	if (!a)
		return;
	prober_close(a->prober);
	for (size_t i = 0; i < a->slots.len; i++)
		free(a->slots.data[i]);
	vec_fini(&a->slots);
	map_fini(&a->peers);
	map_fini(&d->silent);
	free(a);
}

int64_t dp_alive_at(const struct dp *d)
{
	const struct dp_alive *a = d->alive;
	return a->passes != d->passes && a->choose_at < a->at ? a->choose_at + 1 : a->at;
}

void dp_alive_step(struct dp *d)
{
	struct dp_alive *a = d->alive;
	int64_t now = clock_mono_ns();
	if (now < dp_alive_at(d))
		return;
	if (a->joining && d->desired.whole) {
		a->joining = false;
		a->choose_at = now + JOIN_NS;
	}
	if (a->passes != d->passes && now >= a->choose_at)
		choose_peers(d, now);
	a->at = !a->peers.count ? INT64_MAX : open_prober(d) ? step_peers(d, now) : now + REOPEN_NS;
	replan(d);
}

void dp_alive_stats(const struct dp *d, struct dp_stats *out)
{
	MAP_FOREACH(&d->alive->peers, e) {
		const struct peer *p = e->value;
		if (p->used)
			*LIST_ADD(&out->peers) = (struct dp_peer_stats){ .node = p->id,
				                                         .hostname = xstrdup(hostname_of(d, p)),
				                                         .silent = map_has(&d->silent, p->id.s),
				                                         .rtt_ns = (uint64_t)p->l.rtt };
	}
}
