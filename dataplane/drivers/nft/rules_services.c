/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which backend a new connection gets, and how a packet goes there. */
#include <stdio.h>

#include "bpf/abi.h"
#include "dataplane/drivers/nft/rules_int.h"
#include "dataplane/drivers/nft/slots.h"
#include "dataplane/plan/hold.h"
#include "dataplane/plan/turns.h"

static void serving(const struct rules_in *in, const struct item *svc, struct choice *out)
{
	for (size_t i = 0; svc && i < svc->backends.len; i++) {
		const struct ebpf_backend *b = &svc->backends.data[i];
		if (b->state == DP_SERVING && !b->spare && rules_has(in, &b->ip))
			vec_push(out, b);
	}
}

static bool is_ejected(const struct ebpf_backend *b, uint16_t port)
{
	for (size_t i = 0; i < ARRAY_SIZE(b->ejected); i++)
		if (b->ejected[i] == port)
			return true;
	return false;
}

/* The next port above this one at which some of c are ejected and others are not; 0: none. left gets those others. */
static uint16_t next_ejecting(const struct choice *c, uint16_t port, struct choice *left)
{
	do {
		uint16_t next = 0;
		for (size_t i = 0; i < c->len; i++)
			for (const uint16_t *p = c->data[i]->ejected; p < c->data[i]->ejected + DP_PORT_STATES_MAX; p++)
				next = *p > port && (!next || *p < next) ? *p : next;
		port = next;
		left->len = 0;
		for (size_t i = 0; port && i < c->len; i++)
			if (!is_ejected(c->data[i], port))
				vec_push(left, c->data[i]);
	} while (port && !left->len);
	return port;
}

/* Writes the rules that send a new flow to one of c, which is not empty. arg: of the caller. */
typedef void (*choose_fn)(struct buf *b, const struct item *svc, const struct choice *c, const void *arg);

/* Appends rules, each of which also needs this match. */
static void put_with_match(struct buf *b, const char *match, const char *rules)
{
	for (const char *line = rules; *line; line += strcspn(line, "\n") + 1)
		buf_printf(b, "%s %.*s\n", match, (int)strcspn(line, "\n"), line);
}

/* Writes them once for each port at which some of c are ejected, without those, and then for all other ports. */
static void choose_by_port(struct buf *b, const struct item *svc, const struct choice *c, choose_fn choose,
                           const void *arg)
{
	CLEAN_VEC struct choice left = { 0 };
	for (uint16_t port = 0; (port = next_ejecting(c, port, &left));) {
		CLEAN_BUF struct buf rules = { 0 };
		CLEAN_FREE char *match = xasprintf("tcp dport %u", port);
		choose(&rules, svc, &left, arg);
		put_with_match(b, match, buf_str(&rules));
	}
	choose(b, svc, c, arg);
}

static const char *backend_chain(const struct ebpf_backend *b, char out[16])
{
	snprintf(out, 16, "%s_%08x", b->local ? "l" : "r", rules_v4(&b->ip));
	return out;
}

/*
 * Stored flows keep their task as long as it exists. Of UDP, only sessions stay with one that stops:
 * a client port that another socket uses now looks like the old flow.
 */
static void live(struct rules *r, const struct ebpf_backend *b, const char *chain)
{
	CLEAN_FREE char *verdict = xasprintf("goto %s", chain);
	rules_elem(r, verdict, "live\n0x%08x", rules_task_mark(&b->ip));
	if (b->state == DP_SERVING || b->suspected)
		rules_elem(r, verdict, "serving\n0x%08x", rules_task_mark(&b->ip));
	if (b->state == DP_SERVING || b->suspected || b->stops)
		rules_elem(r, verdict, "keeping\n0x%08x", rules_task_mark(&b->ip));
}

static void remote_rules(struct rules *r, const struct rules_in *in, const struct ebpf_backend *b)
{
	struct buf body = { 0 };
	char name[16];
	backend_chain(b, name);
	/* Nothing is done on the output hook: the packet comes again through lo. */
	buf_printf(&body, "meta iif 0 accept\nmeta mark set 0x%08x\njump hold\ndup to %s device \"%s\" drop",
	           rules_task_mark(&b->ip), IP(&b->ip), in->vxlan);
	rules_chain(r, name, &body);
	live(r, b, name);
	rules_elem(r, IP(&b->ip), "live_at\n0x%08x", rules_task_mark(&b->ip));
	if (!in->ruled)
		return;
	snprintf(name, sizeof(name), "0x%08x", rules_task_mark(&b->ip));
	rules_elem(r, name, "marks\n%s", IP(&b->ip));
}

/* Conntrack has these flows, but forgets datagrams after 30 s of silence: those are stored here, too. */
static void local_rules(struct rules *r, const struct ebpf_backend *b)
{
	struct buf body = { 0 };
	char name[16];
	backend_chain(b, name);
	buf_printf(&body, "meta mark set 0x%08x\nmeta l4proto udp ip hdrlength 5 jump store_datagram\naccept",
	           rules_task_mark(&b->ip));
	rules_chain(r, name, &body);
	live(r, b, name);
}

static void backend_rules(struct rules *r, const struct rules_in *in, const struct item *svc)
{
	for (size_t i = 0; i < svc->backends.len; i++) {
		const struct ebpf_backend *b = &svc->backends.data[i];
		if (!rules_has(in, &b->ip))
			continue;
		if (b->local)
			local_rules(r, b);
		else
			remote_rules(r, in, b);
	}
}

/* For packets that find no serving task. reject: a task's connection is refused. Other senders try again. */
static void refuse(struct rules *r, struct buf *body, uint64_t service, bool reject)
{
	char name[32];
	buf_printf(body, "counter name \"drop_no_backend\" counter name \"%s\"%s", rules_refused(r, service, name),
	           reject ? "\nmeta l4proto tcp reject with tcp reset\ndrop" : " drop");
}

/* Packets that may wake a sleeping service, or prove that their client is there, go to the daemon. */
static void wake(const struct rules_in *in, bool sleeps, struct buf *body)
{
	if (in->hold && sleeps)
		buf_puts(body, "tcp flags & (syn | ack) == syn goto asleep\ntcp flags & rst == rst goto asleep\n"
		               "meta l4proto udp goto asleep\n");
}

void rules_asleep(struct rules *r, const struct rules_in *in)
{
	struct ip_addr outside = hold_way(HOLD_OUTSIDE, in->six), host = hold_way(HOLD_HOST, in->six),
		       task = hold_way(HOLD_TASK, in->six);
	struct buf body = { 0 };
	buf_printf(&body, "iifname \"%s*\" dup to %s device \"%s\" drop\n", in->mark, IP(&task), in->hold);
	buf_printf(&body, "meta iif 0 dup to %s device \"%s\" drop\n", IP(&host), in->hold);
	buf_printf(&body, "iifname \"lo\" dup to %s device \"%s\" drop\n", IP(&host), in->hold);
	buf_printf(&body, "dup to %s device \"%s\" drop", IP(&outside), in->hold);
	rules_chain(r, "asleep", &body);
}

typedef void (*slot_fn)(struct buf *b, const struct ebpf_backend *backend);
static void goto_backend(struct buf *b, const struct ebpf_backend *backend)
{
	char name[16];
	buf_printf(b, "goto %s", backend_chain(backend, name));
}
static void addr_of_backend(struct buf *b, const struct ebpf_backend *backend)
{
	buf_puts(b, IP(&backend->ip));
}
static void mark_of_backend(struct buf *b, const struct ebpf_backend *backend)
{
	buf_printf(b, "0x%08x", rules_task_mark(&backend->ip));
}

static void range(struct buf *b, uint64_t from, uint64_t to)
{
	buf_printf(b, "%llu", (unsigned long long)from);
	if (to > from)
		buf_printf(b, "-%llu", (unsigned long long)to);
	buf_puts(b, " : ");
}

/* "jhash KEY mod 128 seed 0x1 VERB { 0-3 : ..., 4 : ... }" */
static void by_hash(struct buf *b, const struct choice *c, const char *key, const char *verb, slot_fn data)
{
	CLEAN_VEC struct choice owners = { 0 };
	slots_assign(c, &owners);
	buf_printf(b, "jhash %s mod %zu seed 0x1 %s { ", key, owners.len, verb);
	for (size_t from = 0, i = 1; i <= owners.len; i++) {
		if (i < owners.len && owners.data[i] == owners.data[from])
			continue;
		range(b, from, i - 1);
		data(b, owners.data[from]);
		buf_puts(b, i < owners.len ? ", " : " }");
		from = i;
	}
}

/* "{ mark : ..., ... }" of those that take new flows. */
static void marks(struct buf *b, const struct choice *c, slot_fn data)
{
	buf_puts(b, "{ ");
	for (size_t i = 0; i < c->len; i++) {
		mark_of_backend(b, c->data[i]);
		buf_puts(b, " : ");
		data(b, c->data[i]);
		buf_puts(b, i + 1 < c->len ? ", " : " }");
	}
}

/*
 * Client affinity: a client with a stored task that takes new flows goes there ("verb { mark : ... }"), until the
 * service's timeout after its last new flow. Others go by the rule that follows, which stores the task of their hash;
 * all do when the map is full. way: what identifies the service in the map. If two have the same hash, neither has the
 * other's tasks, so a wrong entry is not used.
 */
static void affinity(struct buf *b, const struct item *svc, const struct choice *c, const void *way, size_t n,
                     const char *verb, slot_fn data)
{
	uint32_t key = (uint32_t)hash64(way, n);
	CLEAN_FREE char *keep =
		xasprintf("update @affine { ip saddr . 0x%08x timeout %us : meta mark }\n", key, svc->svc.affinity_s);
	buf_printf(b, "meta mark set 0x%08x\nmeta mark set ip saddr . meta mark map @affine %s%s", key, keep, verb);
	marks(b, c, data);
	buf_printf(b, "\ndelete @affine { ip saddr . 0x%08x : meta mark }", key); /* "update" keeps an old value */
	buf_puts(b, "\nmeta mark set ");
	by_hash(b, c, "ip saddr", "map", mark_of_backend);
	buf_printf(b, " %s", keep);
}

#define VIP_DNAT "meta l4proto { tcp, udp, sctp } dnat to "

/* The callers of a node share the rule's count. It begins anew with each change, so nodes begin at different tasks. */
static void in_turn(struct buf *b, const struct choice *c, uint32_t first)
{
	CLEAN_FREE uint32_t *weights = xcalloc(c->len, sizeof(*weights));
	CLEAN_VEC struct turns order = { 0 };
	size_t n = c->len < TURNS_BACKENDS_MAX ? c->len : TURNS_BACKENDS_MAX;
	for (size_t i = 0; i < n; i++)
		weights[i] = c->data[i]->weight;
	turns_order(weights, n, &order);

	buf_printf(b, VIP_DNAT "numgen inc mod %zu map { ", order.len);
	for (size_t i = 0; i < order.len; i++)
		buf_printf(b, "%zu : %s%s", i, IP(&c->data[order.data[(first + i) % order.len]]->ip),
		           i + 1 < order.len ? ", " : " }\n");
}

struct vip_at {
	const struct ip_addr *addr, *node;
};

static void choose_at_vip(struct buf *b, const struct item *svc, const struct choice *c, const void *arg)
{
	const struct vip_at *at = arg;
	if (svc->svc.affinity_s) {
		affinity(b, svc, c, at->addr, sizeof(*at->addr), VIP_DNAT "meta mark map ", addr_of_backend);
		buf_puts(b, VIP_DNAT);
		by_hash(b, c, "ip saddr", "map", addr_of_backend);
		buf_puts(b, "\n");
	} else if (c->len == 1) {
		buf_printf(b, VIP_DNAT "%s\n", IP(&c->data[0]->ip));
	} else {
		in_turn(b, c, rules_v4(at->node));
	}
}

void rules_vip(struct rules *r, const struct rules_in *in, const struct item *vip)
{
	const struct item *svc = rules_service(in, vip->service);
	struct choice c = { 0 };
	struct buf body = { 0 };
	char name[32];
	if (!svc)
		return;
	for (size_t i = 0; i < svc->backends.len; i++) {
		const struct ebpf_backend *b = &svc->backends.data[i];
		if (rules_has(in, &b->ip))
			rules_elem(r, "", "%s\n%s", rules_counting[COUNT_VIP_CONNS], IP(&b->ip));
		rules_takes(r, b, &b->ip);
	}
	rules_proxied(r, in, &vip->proxied, &body);
	serving(in, svc, &c);
	if (c.len)
		choose_by_port(&body, svc, &c, choose_at_vip, &(struct vip_at){ &vip->addr, &in->self });
	else
		wake(in, svc->svc.wake, &body);
	refuse(r, &body, vip->service, true);
	snprintf(name, sizeof(name), "v_" SERVICE, (unsigned long long)vip->service);
	rules_switch(r, name, &body);
	CLEAN_FREE char *verdict = xasprintf("goto %s", name);
	rules_elem(r, verdict, "vips\n%s", IP(&vip->addr));
	rules_elem(r, "", "pings\n%s", IP(&vip->addr));
	vec_fini(&c);
}

static bool is_served(const struct rules_in *in, const struct item *svc)
{
	struct choice c = { 0 };
	serving(in, svc, &c);
	bool any = c.len;
	vec_fini(&c);
	return any;
}

static bool is_backend(const struct item *svc, const struct rules_iface *f)
{
	for (size_t i = 0; i < svc->backends.len; i++)
		if (svc->backends.data[i].local && memcmp(&svc->backends.data[i].ip, &f->ip, sizeof(f->ip)) == 0)
			return true;
	return false;
}

/* A rule for each address from which the service's tasks here connect. A task of a pod may use those of the others. */
static void member_rules(struct buf *b, const struct rules_in *in, const struct item *svc, const char *verdict)
{
	for (size_t i = 0; i < in->n_ifaces; i++) {
		const struct rules_iface *f = &in->ifaces[i];
		if (f->vni != svc->svc.vni || !is_backend(svc, f))
			continue;
		for (size_t k = 0; k < in->n_ifaces; k++)
			if (k == i || (f->netns && in->ifaces[k].netns == f->netns && in->ifaces[k].vni == f->vni))
				buf_printf(b, "ip saddr %s %s\n", IP(&in->ifaces[k].ip), verdict);
	}
}

/* The client's node decides: what comes through the tunnel is meant for this very task. */
static void former_rules(struct buf *b, const struct rules_in *in, const struct item *svc, const struct item *former)
{
	const struct ebpf_former *f = &former->former;
	const char *own = f->runs ? "accept" : "goto gone";
	struct ip_addr task = ip_addr_in6(&former->addr, &f->task);
	/* A connection that leaves the fast path is new to conntrack, and stays with its task. */
	buf_puts(b, "tcp flags & syn == 0 accept\n");
	buf_printf(b, "iifname \"%s\" %s\n", in->vxlan, own);
	member_rules(b, in, svc, own);
	if (!ip_addr_is_none(&f->task))
		buf_printf(b, VIP_DNAT "%s\n", IP(&task));
	else if (f->waits && !svc->svc.wake && !is_served(in, svc))
		buf_puts(b, "meta l4proto tcp counter name \"drop_no_backend\" drop\n");
	buf_printf(b, "meta l4proto { tcp, udp, sctp } goto v_" SERVICE "\n%s", (unsigned long long)former->service,
	           own);
}

void rules_former(struct rules *r, const struct rules_in *in, const struct item *former)
{
	const struct item *svc = rules_service(in, former->service);
	struct item like = { .kind = ITEM_VIP, .addr = ip_addr_in6(&former->addr, &former->former.vip) };
	const struct item *vip = plan_table_get(in->have, &like);
	struct buf body = { 0 };
	char name[32];
	if (!svc || !vip || vip->service != former->service)
		return;
	snprintf(name, sizeof(name), "%c_" SERVICE "_%x", former->former.runs ? 'f' : 'g',
	         (unsigned long long)former->service, rules_v4(&former->former.task));
	if (!map_has(&r->chains, name)) {
		former_rules(&body, in, svc, former);
		rules_switch(r, name, &body);
	}
	CLEAN_FREE char *verdict = xasprintf("goto %s", name);
	rules_elem(r, verdict, "vips\n%s", IP(&former->addr));
}

/*
 * Connections of this host to 127.0.0.1 go to a task here. If there is none, this node's address becomes the client's,
 * because tasks elsewhere cannot answer 127.0.0.1.
 */
static void loopback_rules(struct buf *b, const struct choice *c)
{
	struct choice here = { 0 };
	for (size_t i = 0; i < c->len; i++)
		if (c->data[i]->local && !*c->data[i]->ejected)
			vec_push(&here, c->data[i]);
	if (!here.len)
		buf_printf(b, "meta mark set 0x%08x", MARK_SELF);
	else if (here.len == 1)
		buf_printf(b, "meta mark set 0x%08x", rules_task_mark(&here.data[0]->ip));
	else
		buf_printf(b, "meta mark set numgen random mod %zu map { ", here.len);
	for (size_t i = 0; here.len > 1 && i < here.len; i++)
		buf_printf(b, "%zu : 0x%08x%s", i, rules_task_mark(&here.data[i]->ip), i + 1 < here.len ? ", " : " }");
	vec_fini(&here);
}

/*
 * "ip saddr != { ... } drop": of the ranges of one kind, when there are any. A service that has ranges of the other
 * protocol alone has none for this one. unless: what else must match.
 */
static void range_rule(struct buf *b, const struct rules_in *in, const struct item *svc, bool dialled,
                       const char *unless, const char *verdict)
{
	bool any = false, other = false;
	for (size_t i = 0; i < svc->ranges.len; i++) {
		const struct ebpf_range *x = &svc->ranges.data[i];
		if (x->dialled != dialled)
			continue;
		if (!rules_has(in, &x->net)) {
			other = true;
			continue;
		}
		if (any)
			buf_puts(b, ", ");
		else
			buf_printf(b, "%sip %s != { ", unless, dialled ? "daddr" : "saddr");
		buf_printf(b, "%s/%u", IP(&x->net), x->prefix);
		any = true;
	}
	if (any)
		buf_printf(b, " } %s\n", verdict);
	else if (other)
		buf_printf(b, "%s%s\n", unless, verdict);
}

static void by_slot(struct buf *b, const struct item *svc, const struct choice *c)
{
	by_hash(b, c, svc->svc.affinity_s ? "ip saddr" : "ip saddr . th sport . ip daddr . th dport", "vmap",
	        goto_backend);
	buf_puts(b, "\n");
}

/* Clients with affinity have a task for each group. */
static void choose_at_port(struct buf *b, const struct item *svc, const struct choice *c, const void *group)
{
	uint64_t way = svc->svc.key ^ *(const uint64_t *)group;
	if (svc->svc.affinity_s)
		affinity(b, svc, c, &way, sizeof(way), "meta mark vmap ", goto_backend);
	by_slot(b, svc, c);
}

/* The backends for a group's clients; group 0 has those that go by the weights. */
static void of_group(const struct rules_in *in, const struct item *svc, uint64_t group, struct choice *out)
{
	if (!group)
		serving(in, svc, out);
	for (size_t i = 0; group && i < svc->backends.len; i++)
		if (svc->backends.data[i].group == group && rules_has(in, &svc->backends.data[i].ip))
			vec_push(out, &svc->backends.data[i]);
}

/* A flow to an address of the cluster may have come in at another node, so suspected tasks keep their slots there. */
static void suspected_rule(struct buf *body, const struct rules_in *in, const struct item *svc)
{
	struct choice c = { 0 };
	serving(in, svc, &c);
	size_t answering = c.len;
	for (size_t i = 0; i < svc->backends.len; i++) {
		const struct ebpf_backend *b = &svc->backends.data[i];
		if (b->suspected && !b->spare && rules_has(in, &b->ip))
			vec_push(&c, b);
	}
	if (c.len > answering) {
		buf_puts(body, "meta l4proto udp ip daddr @moving ");
		by_slot(body, svc, &c);
	}
	vec_fini(&c);
}

static void elsewhere(const struct choice *c, struct choice *out)
{
	for (size_t i = 0; i < c->len; i++)
		if (!c->data[i]->local)
			vec_push(out, c->data[i]);
}

/* A flow of this host that comes through lo began with a task elsewhere, and conntrack translates only a first packet. */
static void host_flow_rules(struct buf *body, const struct item *svc, const struct choice *c, uint64_t group)
{
	CLEAN_VEC struct choice remote = { 0 };
	CLEAN_BUF struct buf rules = { 0 };

	elsewhere(c, &remote);
	if (!remote.len || remote.len == c->len)
		return;
	choose_at_port(&rules, svc, &remote, &group);
	put_with_match(body, "ip protocol udp iifname \"lo\"", buf_str(&rules));
}

/* A group is empty only while its service sleeps. */
static void new_flow_rules(struct rules *r, const struct rules_in *in, const struct item *svc, uint64_t group,
                           struct buf *body)
{
	struct choice c = { 0 };
	of_group(in, svc, group, &c);
	if (c.len) {
		host_flow_rules(body, svc, &c, group);
		choose_by_port(body, svc, &c, choose_at_port, &group);
	} else {
		wake(in, svc->svc.wake || svc->svc.refuses || group, body);
		refuse(r, body, svc->svc.key, false);
	}
	vec_fini(&c);
}

static void goto_group(struct rules *r, const struct rules_in *in, const struct item *svc, uint64_t group,
                       struct buf *body)
{
	struct buf chain = { 0 };
	char name[48];
	snprintf(name, sizeof(name), "s_" SERVICE "_%llx", (unsigned long long)svc->svc.key, (unsigned long long)group);
	if (!map_has(&r->chains, name)) {
		new_flow_rules(r, in, svc, group, &chain);
		rules_switch(r, name, &chain);
	}
	buf_printf(body, "goto %s\n", name);
}

/* The group that gets this host's connections to its loopback address. */
static uint64_t loopback_group(const struct rules_in *in, const struct item *svc)
{
	static const struct ip_addr four = { { [10] = 0xff, 0xff, 127, 0, 0, 1 } }, six = { { [15] = 1 } };
	const struct ebpf_split_range *x = plan_range_of(svc, in->six ? &six : &four);
	return x ? x->group : 0;
}

bool rules_serves_only_here(const struct rules_in *in, const struct item *svc)
{
	CLEAN_VEC struct choice all = { 0 };
	CLEAN_VEC struct choice remote = { 0 };

	of_group(in, svc, loopback_group(in, svc), &all);
	elsewhere(&all, &remote);
	VEC_EACH(&svc->backends, const struct ebpf_backend, b)
		if (!b->local && b->suspected)
			return false;
	return all.len && !remote.len;
}

/* A rule for each split range. Ended ones need none, because this driver stores all flows. */
static void split_rules(struct rules *r, const struct rules_in *in, const struct item *svc, struct buf *body)
{
	bool first = true;
	for (size_t i = 0; i < svc->split.len; i++) {
		const struct ebpf_split_range *x = &svc->split.data[i];
		if (x->ended || !rules_has(in, &x->net))
			continue;
		if (first) {
			buf_puts(body, "ct original ip saddr 127.0.0.0/8 ");
			goto_group(r, in, svc, loopback_group(in, svc), body);
		}
		first = false;
		buf_printf(body, "ip saddr { %s/%u } ", IP(&x->net), x->prefix);
		goto_group(r, in, svc, x->group, body);
	}
}

void rules_published(struct rules *r, const struct rules_in *in, const struct item *svc)
{
	struct choice c = { 0 };
	struct buf body = { 0 }, lo = { 0 };
	char name[32];
	of_group(in, svc, loopback_group(in, svc), &c);
	backend_rules(r, in, svc);
	/*
	 * A connection to 127.0.0.1 whose task is elsewhere comes again through lo, with this node's address: its own
	 * was checked before. The first rule also holds for packets that conntrack does not know.
	 */
	range_rule(&body, in, svc, true, "iifname != \"lo\" ", "return");
	range_rule(&body, in, svc, true, "ct original ip daddr != 127.0.0.0/8 ", "return");
	range_rule(&lo, in, svc, true, "", "return");
	/* This host may always connect to 127.0.0.1. */
	range_rule(&body, in, svc, false, "ct original ip saddr != 127.0.0.0/8 ", "counter name \"drop_source\" drop");
	buf_puts(&body, "jump recall\n");
	split_rules(r, in, svc, &body);
	suspected_rule(&body, in, svc);
	new_flow_rules(r, in, svc, 0, &body);
	if (!c.len) {
		wake(in, svc->svc.wake || svc->svc.refuses || loopback_group(in, svc), &lo);
		refuse(r, &lo, svc->svc.key, false);
	} else {
		loopback_rules(&lo, &c);
	}
	snprintf(name, sizeof(name), "p_" SERVICE, (unsigned long long)svc->svc.key);
	rules_switch(r, name, &body);
	snprintf(name, sizeof(name), "o_" SERVICE, (unsigned long long)svc->svc.key);
	rules_switch(r, name, &lo);
	vec_fini(&c);
}

/* ---- connections that another node has taken in -------------------------------------------------- */

/* For packets that are about to go to a task here. The TTL ends a circle of nodes whose tables differ. */
static void search_entry(struct rules *r)
{
	struct buf body = { 0 };
	buf_puts(&body, "ct state established,related,untracked return\nip ttl < 8 return\n"
	                "tcp flags & syn == 0 iifname != \"lo\" ip daddr . tcp dport vmap @searched");
	rules_chain(r, RULES_SEARCH, &body);
}

/* The TTL counts the steps, as in bpf/published/search.h: "dup" takes one from it. */
const char *rules_search(struct rules *r, const struct item *svc, char name[32])
{
	const struct ebpf_search *to = &svc->svc.search;
	const struct ebpf_backend next = { .ip = to->next };
	unsigned most = ABI_SEARCH_TTL - 1 + to->steps;
	struct buf body = { 0 };
	char chain[16];
	snprintf(name, 32, "n_" SERVICE, (unsigned long long)svc->svc.key);
	if (!to->steps)
		return NULL;
	if (map_has(&r->chains, name))
		return name;
	search_entry(r);
	backend_chain(&next, chain);
	buf_printf(&body, "ip ttl < %u goto %s\nip ttl set %u goto %s", most, chain, most, chain);
	rules_switch(r, name, &body);
	return name;
}
