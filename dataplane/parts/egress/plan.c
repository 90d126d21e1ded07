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
	vec_fini(&v->kept);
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

static void put_kept(const struct writer *w, const char *from, const struct egress_source *s)
{
	VEC_EACH(&w->v->kept, const struct egress_kept, k) {
		if (memcmp(&k->ip, &s->ip, sizeof(s->ip)) != 0)
			continue;
		/* The kernel keeps a port that is within the range. */
		buf_printf(w->out, " %s udp sport > %u", from, k->target - 1);
		if (k->target + k->n <= UINT16_MAX)
			buf_printf(w->out, " udp sport < %u", k->target + k->n);
		buf_printf(w->out, " snat to %s : %u", TEXT(&s->as), k->published);
		if (k->n > 1)
			buf_printf(w->out, "-%u", k->published + k->n - 1);
		buf_put_u8(w->out, '\n');
	}
}

/* The kernel takes the id of an echo request from the range of ports. */
static void put_snat(const struct writer *w, const char *from, const struct egress_source *s)
{
	const int protocols[] = { IPPROTO_TCP, IPPROTO_UDP, w->six ? IPPROTO_ICMPV6 : IPPROTO_ICMP };
	const struct egress_address *a = address_of(w->v, s);
	if (!a)
		return;

	put_kept(w, from, s);
	for (size_t i = 0; i < ARRAY_SIZE(protocols); i++) {
		const struct egress_ports *p = protocols[i] == IPPROTO_UDP ? &a->udp_ports : &a->ports;
		if (p->n)
			buf_printf(w->out, " %s meta l4proto %d snat to %s : %u-%u\n", from, protocols[i], TEXT(&a->ip),
			           p->first, p->first + p->n - 1);
	}
}

/* Drops what was not translated, or was by a rule of others. */
static void put_guard(const struct writer *w, const char *from, const struct egress_source *s)
{
	if (address_of(w->v, s))
		buf_printf(w->out, " %s %s saddr != %s drop\n", from, w->ip, TEXT(&s->as));
}

/* A packet of a task passes these in their order. It gets its mark after firewalld has checked its reverse path. */
static const struct stage {
	const char *chain, *hook;
	const char *of;       /* whose source address names the task: the packet's, or its connection's */
	const char *to_nodes; /* what happens to a packet for a node */
	const char *first;    /* rules for all other packets to the outside */
	void (*put)(const struct writer *w, const char *from, const struct egress_source *s);
} stages[] = {
	{ "steer", "filter hook prerouting priority 20", "", "return", " fib daddr type local return\n", put_mark },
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
		const struct ip_addr alias = egress_alias(w->six, address, i);
		if (!ip_addr_is_none(&a->senders[i]))
			buf_printf(w->out, " %s & %u == %u %s daddr %s dup to %s device \"%s\" drop\n", port,
			           65536 - ports.n, ports.first, w->ip, TEXT(&a->ip), TEXT(&alias), w->v->tunnel);
	}
}

/* A chain with one rule for each address. */
static void put_hook(const struct writer *w, const char *chain, const char *hook, int priority, const char *field,
                     const char *rest)
{
	buf_printf(w->out, "chain %s {\n type filter hook %s priority %d; policy accept;\n", chain, hook, priority);
	for (size_t i = 0; i < w->v->addresses.len; i++)
		if (is_ours(w, &w->v->addresses.data[i].ip))
			buf_printf(w->out, " %s %s %s %s\n", w->ip, field, TEXT(&w->v->addresses.data[i].ip), rest);
	buf_puts(w->out, "}\n");
}

static bool is_of_sender(const struct writer *w, unsigned port)
{
	VEC_EACH(&w->v->addresses, const struct egress_address, a)
		for (size_t i = 0; i < EGRESS_SENDERS_MAX && is_ours(w, &a->ip); i++)
			if (port - egress_ports_of(i).first < egress_ports_of(i).n && !ip_addr_is_none(&a->senders[i]))
				return true;
	return false;
}

/* Leaves the chain for a port that is published within the range of a sender. */
static void put_published(const struct writer *w, const char *match, const char *field)
{
	for (unsigned port = 1, first = 0; port <= UINT16_MAX + 1; port++) {
		bool in = port <= UINT16_MAX && port_set_has(w->v->published, port) && is_of_sender(w, port);
		if (first && !in && port > UINT16_MAX)
			buf_printf(w->out, " %s %s > %u accept\n", match, field, first - 1);
		else if (first && !in)
			buf_printf(w->out, " %s %s > %u %s < %u accept\n", match, field, first - 1, field, port);
		first = in ? first ?: port : 0;
	}
}

/*
 * The holder does not track what it forwards, so its conntrack takes answers for invalid, or for new without a SYN.
 * They leave before the machine's own rules see them. A datagram is as good as any new one.
 */
static void put_early(const struct writer *w)
{
	static const char not_syn[] = "tcp flags & (syn | ack) != syn";
	const struct answer *error = &answers[ARRAY_SIZE(answers) - 1];
	buf_printf(w->out,
	           "chain early_answer {\n ct state established,related accept\n iifname \"%s\" accept\n"
	           " iifname \"lo\" accept\n fib daddr type != local accept\n",
	           w->v->tunnel);
	put_published(w, not_syn, "th dport");
	buf_printf(w->out, " %s goto by_port\n", not_syn);

	for (const struct answer *a = &answers[1]; a <= error; a++) {
		if (a == error)
			put_published(w, a->match[w->six], a->port[w->six]);
		buf_printf(w->out, " %s goto %s\n", a->match[w->six], a->chain);
	}
	buf_puts(w->out, "}\n");
	put_hook(w, "early", "prerouting", -190, "daddr", "goto early_answer");
}

static void put_echo(const struct writer *w)
{
	const struct ip_addr echo = egress_echo(w->six);
	buf_puts(w->out, "chain echo {\n type filter hook prerouting priority 200; policy accept;\n");
	VEC_EACH(&w->v->addresses, const struct egress_address, a)
		if (is_ours(w, &a->ip))
			buf_printf(w->out,
			           " %s daddr %s %s saddr %s udp dport %d %s saddr set %s %s daddr set %s"
			           " udp dport set udp sport udp sport set %d goto by_port\n",
			           w->ip, TEXT(&echo), w->ip, TEXT(&a->ip), EGRESS_ECHO_PORT, w->ip, TEXT(&echo), w->ip,
			           TEXT(&a->ip), EGRESS_ECHO_PORT);
	buf_puts(w->out, "}\n");
}

/*
 * firewalld checks the reverse path of IPv6 at priority 10, and no route to these sources leads into the tunnel. For
 * that moment a sender's packet has an alias as its source, and an answer has the mark of its address.
 */
static void put_reverse_path(const struct writer *w, bool before)
{
	buf_printf(w->out,
	           "chain %s_check {\n type filter hook prerouting priority %d; policy accept;\n iifname != \"%s\" "
	           "return\n",
	           before ? "before" : "after", before ? 8 : 12, w->v->tunnel);
	for (size_t i = 0; i < w->v->addresses.len; i++) {
		const struct egress_address *a = &w->v->addresses.data[i];
		size_t sender = 0;
		if (!is_ours(w, &a->ip))
			continue;
		if (a->ports.n)
			buf_printf(w->out, " ct direction reply ct reply ip6 daddr %s meta mark set 0x%08x\n",
			           TEXT(&a->ip), before ? mark_of(&a->ip) : 0);

		while (sender < EGRESS_SENDERS_MAX && ip_addr_is_none(&a->senders[sender]))
			sender++;
		const struct ip_addr alias = egress_alias(true, i, sender);
		if (sender < EGRESS_SENDERS_MAX)
			buf_printf(w->out, " ct state untracked ip6 saddr %s ip6 saddr set %s\n",
			           TEXT(before ? &a->ip : &alias), TEXT(before ? &alias : &a->ip));
	}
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
	put_hook(w, "prerouting", "prerouting", -300, "saddr", untrack);
	put_hook(w, "forward", "forward", -2, "saddr", let);
	/* It comes before that of dataplane/parts/addresses/passing.h. */
	put_hook(w, "input", "input", -170, "daddr", "goto answer");

	put_early(w);
	put_echo(w);
	if (w->six) {
		put_reverse_path(w, true);
		put_reverse_path(w, false);
	}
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
			struct policy_route r = { six,           SENDERS_TABLE, 1, egress_alias(six, i, k),
				                  POLICY_TUNNEL, a->senders[k] };
			if (!ip_addr_is_none(&r.node))
				vec_push(&out->routes, r);
		}
		struct policy_rule rule = { six, POLICY_BEFORE_MAIN, SENDERS_TABLE, .to = egress_alias(six, 0, 0) };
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
