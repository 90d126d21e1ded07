/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/egress/plan.h"

#include <netinet/in.h>

#include "dataplane/dp.h"

#define MARK 0x6c000000u
#define SENDERS_TABLE 1079
#define TEXT(ip) ip_addr_format(ip, (char[IP_ADDR_TEXT_MAX]){ 0 })

void egress_view_fini(struct egress_view *v)
{
	vec_fini(&v->addresses);
	vec_fini(&v->sources);
	vec_fini(&v->inside);
	vec_fini(&v->nodes);
}

struct egress_ports egress_free_ports(struct egress_ports all, const struct port_set *published)
{
	struct egress_ports best = { 0 };
	for (unsigned port = all.first, run = 0; port < all.first + all.n; port++) {
		run = port_set_has(published, port) ? 0 : run + 1;
		if (run > best.n)
			best = (struct egress_ports){ port + 1 - run, run };
	}
	return best;
}

/* The mark of packets that leave from an address is also the number of their routing table. */
static uint32_t mark_of(const struct ip_addr *address)
{
	return MARK | (hash32(address, sizeof(*address)) & ~DP_FORWARD_MASK);
}

/* Stands for a sender of an address in "dup to". No network uses 0.128.0.0/16 or 100::/64. */
static struct ip_addr alias_of(bool six, size_t address, size_t sender)
{
	static const struct ip_addr bases[2] = { { { [10] = 0xff, 0xff, 0, 128 } }, { { 1, [9] = 1, [13] = 128 } } };
	struct ip_addr ip = bases[six];
	ip.b[14] = (uint8_t)address;
	ip.b[15] = (uint8_t)sender;
	return ip;
}

struct ip_addr egress_gateway(bool six)
{
	return alias_of(six, 255, 254);
}

/* NULL: this node cannot send from the source's address. */
static const struct egress_address *address_of(const struct egress_view *v, const struct egress_source *s)
{
	for (size_t i = 0; i < v->addresses.len; i++)
		if (memcmp(&v->addresses.data[i].ip, &s->as, sizeof(s->as)) == 0 && v->addresses.data[i].ports.n)
			return &v->addresses.data[i];
	return NULL;
}

/* ---- rules of the task's node -------------------------------------------------------------------- */

struct writer {
	const struct egress_view *v;
	bool six;
	const char *ip;
	struct buf *out;
};

static bool is_ours(const struct writer *w, const struct ip_addr *ip)
{
	return ip_addr_is_v4(ip) != w->six;
}

static void put_mark(const struct writer *w, const char *from, const struct egress_source *s)
{
	if (address_of(w->v, s))
		buf_printf(w->out, " %s meta mark set 0x%08x\n", from, mark_of(&s->as));
}

/* The tunnel's outer packet inherits the mark, and must not take the same route. */
static void put_verdict(const struct writer *w, const char *from, const struct egress_source *s)
{
	if (ip_addr_is_none(&s->as))
		buf_printf(w->out, " %s meta l4proto tcp reject with tcp reset\n %s reject\n", from, from);
	else if (address_of(w->v, s))
		buf_printf(w->out, " %s meta mark set 0x%08x\n", from, DP_FORWARD_MARK);
	else
		buf_printf(w->out, " %s drop\n", from);
}

/* The kernel takes the id of an echo request from the range of ports. */
static void put_snat(const struct writer *w, const char *from, const struct egress_source *s)
{
	const int protocols[] = { IPPROTO_TCP, IPPROTO_UDP, w->six ? IPPROTO_ICMPV6 : IPPROTO_ICMP };
	const struct egress_address *a = address_of(w->v, s);
	for (size_t i = 0; a && i < ARRAY_SIZE(protocols); i++)
		buf_printf(w->out, " %s meta l4proto %d snat to %s : %u-%u\n", from, protocols[i], TEXT(&a->ip),
		           a->ports.first, a->ports.first + a->ports.n - 1);
}

/* Drops what was not translated, or was by a rule of others. */
static void put_guard(const struct writer *w, const char *from, const struct egress_source *s)
{
	if (address_of(w->v, s))
		buf_printf(w->out, " %s %s saddr != %s drop\n", from, w->ip, TEXT(&s->as));
}

/* A packet of a task passes these in their order. */
static const struct stage {
	const char *chain, *hook;
	const char *of;       /* whose source address names the task: the packet's, or its connection's */
	const char *to_nodes; /* what happens to a packet for a node */
	const char *first;    /* rules for all other packets to the outside */
	void (*put)(const struct writer *w, const char *from, const struct egress_source *s);
} stages[] = {
	{ "steer", "filter hook prerouting priority -90", "", "return", " fib daddr type local return\n", put_mark },
	{ "admit", "filter hook forward priority -2", "", "return", " ct state invalid,untracked drop\n", put_verdict },
	{ "leave", "nat hook postrouting priority 98", "", "masquerade", "", put_snat },
	{ "guard", "filter hook postrouting priority 110", "ct original ", "return", "", put_guard },
};

static void put_inside(const struct writer *w, const struct own_range *r)
{
	struct ip_addr mask = { .b = { [10] = w->six ? 0 : 0xff, w->six ? 0 : 0xff } }, net = r->ip;
	for (unsigned bit = 0; bit < r->prefix; bit++)
		mask.b[(w->six ? 0 : 12) + bit / 8] |= (uint8_t)(0x80 >> bit % 8);
	for (size_t i = 0; i < sizeof(net.b); i++)
		net.b[i] &= mask.b[i];
	buf_printf(w->out, " %s daddr & %s == %s return\n", w->ip, TEXT(&mask), TEXT(&net));
}

static void put_exceptions(const struct writer *w, const struct stage *stage)
{
	struct buf nodes = { 0 };
	/* A packet whose destination was translated is for a virtual IP or a published port. */
	buf_puts(w->out, " ct direction reply return\n ct status dnat return\n");
	for (size_t i = 0; i < w->v->inside.len; i++)
		if (is_ours(w, &w->v->inside.data[i].ip))
			put_inside(w, &w->v->inside.data[i]);
	for (size_t i = 0; i < w->v->nodes.len; i++)
		if (is_ours(w, &w->v->nodes.data[i]))
			buf_printf(&nodes, "%s%s", nodes.len ? ", " : "", TEXT(&w->v->nodes.data[i]));
	if (nodes.len)
		buf_printf(w->out, " %s daddr { %s } %s\n", w->ip, buf_str(&nodes), stage->to_nodes);
	buf_fini(&nodes);
}

/* Tasks are in no set, because a packet can miss a set's elements while the rules are replaced. */
static void put_stage(const struct writer *w, const struct stage *stage)
{
	struct buf gotos = { 0 };
	buf_printf(w->out, "chain %s_task {\n", stage->chain);
	put_exceptions(w, stage);
	buf_puts(w->out, stage->first);
	for (size_t i = 0; i < w->v->sources.len; i++) {
		const struct egress_source *s = &w->v->sources.data[i];
		if (!is_ours(w, &s->ip))
			continue;
		CLEAN_FREE char *from = xasprintf("%s%s saddr %s", stage->of, w->ip, TEXT(&s->ip));
		stage->put(w, from, s);
		buf_printf(&gotos, " %s goto %s_task\n", from, stage->chain);
	}
	buf_printf(w->out, "}\nchain %s {\n type %s; policy accept;\n iifname != \"%s*\" return\n%s}\n", stage->chain,
	           stage->hook, w->v->mark, buf_str(&gotos));
	buf_fini(&gotos);
}

/* ---- rules of the holder, which every node has --------------------------------------------------- */

/* Where an answer has the port that names its sender, by IPv4 and IPv6. An error quotes the sender's packet. */
static const struct answer {
	const char *chain, *match[2], *port[2];
} answers[] = {
	{ "by_port", { "meta l4proto udp", "meta l4proto udp" }, { "th dport", "th dport" } },
	{ "by_echo", { "icmp type 0", "icmpv6 type 129" }, { "@nh,192,16", "@nh,352,16" } },
	{ "by_quoted_echo",
	  { "icmp type { 3, 11 } @nh,296,8 1", "icmpv6 type < 5 @nh,432,8 58" },
	  { "@nh,416,16", "@nh,736,16" } },
	{ "by_quoted_port", { "icmp type { 3, 11 }", "icmpv6 type < 5" }, { "@nh,384,16", "@nh,704,16" } },
};

static void put_senders(const struct writer *w, const char *port, size_t address)
{
	const struct egress_address *a = &w->v->addresses.data[address];
	for (size_t i = 0; i < EGRESS_SENDERS_MAX && is_ours(w, &a->ip); i++) {
		const struct egress_ports ports = egress_ports_of(i);
		const struct ip_addr alias = alias_of(w->six, address, i);
		if (!ip_addr_is_none(&a->senders[i]))
			buf_printf(w->out, " %s & %u == %u %s daddr %s dup to %s device \"%s\" drop\n", port,
			           65536 - ports.n, ports.first, w->ip, TEXT(&a->ip), TEXT(&alias), w->v->tunnel);
	}
}

/* A chain with one rule for each address. */
static void put_hook(const struct writer *w, const char *hook, int priority, const char *field, const char *rest)
{
	buf_printf(w->out, "chain %s {\n type filter hook %s priority %d; policy accept;\n", hook, hook, priority);
	for (size_t i = 0; i < w->v->addresses.len; i++)
		if (is_ours(w, &w->v->addresses.data[i].ip))
			buf_printf(w->out, " %s %s %s %s\n", w->ip, field, TEXT(&w->v->addresses.data[i].ip), rest);
	buf_puts(w->out, "}\n");
}

static void put_holder(const struct writer *w)
{
	const char *tunnel = w->v->tunnel;
	CLEAN_FREE char *untrack = xasprintf("iifname \"%s\" fib daddr type != local notrack", tunnel);
	CLEAN_FREE char *let = xasprintf("iifname \"%s\" meta mark set 0x%08x", tunnel, DP_FORWARD_MARK);
	for (size_t i = 0; i < ARRAY_SIZE(answers); i++) {
		buf_printf(w->out, "chain %s {\n", answers[i].chain);
		for (size_t k = 0; k < w->v->addresses.len; k++)
			put_senders(w, answers[i].port[w->six], k);
		buf_puts(w->out, "}\n");
	}
	buf_printf(w->out,
	           "chain answer {\n ct state established,related accept\n iifname \"%s\" drop\n"
	           " iifname \"lo\" meta l4proto { tcp, udp } accept\n tcp flags & (syn | ack) != syn goto by_port\n",
	           tunnel);
	for (size_t i = 0; i < ARRAY_SIZE(answers); i++)
		buf_printf(w->out, " %s goto %s\n", answers[i].match[w->six], answers[i].chain);
	buf_puts(w->out, "}\n");
	put_hook(w, "prerouting", -300, "saddr", untrack);
	put_hook(w, "forward", -2, "saddr", let);
	put_hook(w, "input", -170, "daddr", "goto answer"); /* before that of dataplane/parts/addresses/passing.h */
}

void egress_text(const struct egress_view *v, bool six, struct buf *out)
{
	const struct writer w = { v, six, six ? "ip6" : "ip", out };
	bool needed = false;
	for (size_t i = 0; i < v->addresses.len; i++)
		needed |= is_ours(&w, &v->addresses.data[i].ip);
	for (size_t i = 0; i < v->sources.len; i++)
		needed |= is_ours(&w, &v->sources.data[i].ip);
	if (!needed)
		return;
	buf_printf(out, "table %s %s_out {\n", w.ip, v->mark);
	for (size_t i = 0; i < ARRAY_SIZE(stages); i++)
		put_stage(&w, &stages[i]);
	put_holder(&w);
	buf_puts(out, "}\n");
}

/* ---- routes -------------------------------------------------------------------------------------- */

/* While no holder is known, as after a start of the daemon, the last one is the best guess. */
static void route_to_holder(const struct egress_address *a, struct policy_routes *out)
{
	const uint32_t six = !ip_addr_is_v4(&a->ip), mark = mark_of(&a->ip);
	struct policy_route r = { six, mark, 1, .action = POLICY_TUNNEL, .node = a->holder };
	if (ip_addr_is_none(&a->holder))
		r.action = a->held ? POLICY_THROW : POLICY_KEEP;
	vec_push(&out->routes, r);
	vec_push(&out->routes, ((struct policy_route){ six, mark, 2, .action = POLICY_DROP }));
	vec_push(&out->rules, ((struct policy_rule){ six, POLICY_BEFORE_MAIN, mark, mark }));
}

void egress_routes(const struct egress_view *v, struct policy_routes *out)
{
	bool ruled[2] = { false, false };
	for (size_t i = 0; i < v->addresses.len; i++) {
		const struct egress_address *a = &v->addresses.data[i];
		const bool six = !ip_addr_is_v4(&a->ip);
		if (a->ports.n)
			route_to_holder(a, out);
		for (size_t k = 0; k < EGRESS_SENDERS_MAX; k++) {
			struct policy_route r = { six,           SENDERS_TABLE, 1, alias_of(six, i, k),
				                  POLICY_TUNNEL, a->senders[k] };
			if (!ip_addr_is_none(&r.node))
				vec_push(&out->routes, r);
		}
		struct policy_rule rule = { six, POLICY_BEFORE_MAIN, SENDERS_TABLE, .to = alias_of(six, 0, 0) };
		if (!ruled[six])
			vec_push(&out->rules, rule);
		ruled[six] = true;
	}
	/* rp_filter asks for a route to the source of an answer, which only the holder may have. */
	for (size_t i = 0; i < v->sources.len; i++) {
		const struct egress_source *s = &v->sources.data[i];
		struct policy_rule rule = { false, POLICY_AFTER_MAIN, mark_of(&s->as), .from = s->ip };
		if (ip_addr_is_v4(&s->ip) && address_of(v, s))
			vec_push(&out->rules, rule);
	}
}
