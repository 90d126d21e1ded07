/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/segments/senders.h"

static bool keeps_port(const struct sender *s)
{
	return s->port == s->published;
}

static int by_source(const void *x, const void *y)
{
	const struct sender *a = x, *b = y;
	int order = memcmp(&a->ip, &b->ip, sizeof(a->ip));
	return order ? order : a->port - b->port;
}

/* A task that serves comes first, then one that starts. Of a task's published ports, its own port comes first. */
static int by_rank(const void *x, const void *y)
{
	static const int ranks[DP_BACKEND_STATE_MAX] = { [DP_SERVING] = 0, [DP_STARTING] = 1, [DP_DRAINING] = 2 };
	const struct sender *a = x, *b = y;
	int order = ranks[a->state] - ranks[b->state];
	order = order ? order : by_source(a, b);
	order = order ? order : keeps_port(b) - keeps_port(a);
	return order ? order : a->published - b->published;
}

void senders_choose(struct senders *s)
{
	struct port_set taken[2] = { 0 };
	size_t n = 0;
	if (!s->len)
		return;
	qsort(s->data, s->len, sizeof(*s->data), by_rank);
	for (size_t i = 0; i < s->len; i++) {
		struct sender one = s->data[i];
		struct port_set *ports = &taken[!ip_addr_is_v4(&one.ip)];
		if (n && !by_source(&s->data[n - 1], &one))
			continue;
		if (!keeps_port(&one) && port_set_has(ports, one.published))
			continue;
		port_set_put(ports, one.published, true);
		one.state = 0;
		s->data[n++] = one;
	}
	s->len = n;
	qsort(s->data, n, sizeof(*s->data), by_source);
}

static const struct sender *find(const struct senders *s, const struct ip_addr *ip, uint16_t port)
{
	struct sender like = { .ip = *ip, .port = port };
	return s->len ? bsearch(&like, s->data, s->len, sizeof(like), by_source) : NULL;
}

static bool put_missing(const struct senders *from, const struct senders *in, struct port_set *out)
{
	bool any = false;
	for (size_t i = 0; i < from->len; i++) {
		const struct sender *a = &from->data[i], *b = find(in, &a->ip, a->port);
		if (b && b->published == a->published && memcmp(&a->as, &b->as, sizeof(a->as)) == 0)
			continue;
		port_set_put(out, a->published, true);
		any = true;
	}
	return any;
}

bool senders_differ(const struct senders *a, const struct senders *b, struct port_set *out)
{
	bool gone = put_missing(a, b, out);
	return put_missing(b, a, out) || gone;
}

bool senders_hindered_by(const struct senders *s, const struct port_set *ports, const struct ct_flow *f)
{
	if (f->translated)
		return false;
	if (!f->masqueraded)
		return !f->answered && port_set_has(ports, f->dport);
	const struct sender *own = find(s, &f->src, f->sport);
	if (own)
		return port_set_has(ports, own->published) && f->outer_port != own->published;
	return port_set_has(ports, f->outer_port);
}

/* A sender is in one of these sets. */
static const struct kind {
	const char *name;
	bool moves, named; /* it gets another port; a given address */
} kinds[] = { { "keeps" }, { "moves", true }, { "keeps_as", false, true }, { "moves_as", true, true } };

static bool is_of(const struct sender *s, const struct kind *k, bool six)
{
	return ip_addr_is_v4(&s->ip) != six && keeps_port(s) != k->moves && ip_addr_is_none(&s->as) != k->named;
}

static void put_elements(const struct senders *s, const char *table, const struct kind *k, bool six, struct buf *out)
{
	char ip[IP_ADDR_TEXT_MAX];
	bool any = false;
	for (size_t i = 0; i < s->len; i++) {
		const struct sender *one = &s->data[i];
		if (!is_of(one, k, six))
			continue;
		if (!any)
			buf_printf(out, "add element %s %s {", table, k->name);
		buf_printf(out, "%s %s . %u", any ? "," : "", ip_addr_format(&one->ip, ip), one->port);
		if (k->named)
			buf_printf(out, " : %s", ip_addr_format(&one->as, ip));
		if (k->moves)
			buf_printf(out, " %c %u", k->named ? '.' : ':', one->published);
		any = true;
	}
	if (any)
		buf_puts(out, " }\n");
}

static void put_table(const char *table, const char *mark, bool six, struct buf *out)
{
	const char *ip = six ? "ip6" : "ip", *type = six ? "ipv6_addr" : "ipv4_addr";
	buf_printf(out, "table %s {\n", table);
	buf_printf(out, "set keeps { type %s . inet_service; }\n", type);
	buf_printf(out, "map moves { type %s . inet_service : inet_service; }\n", type);
	buf_printf(out, "map keeps_as { type %s . inet_service : %s; }\n", type, type);
	buf_printf(out, "map moves_as { type %s . inet_service : %s . inet_service; }\n", type, type);
	buf_puts(out, "chain leave {\n type nat hook postrouting priority 99; policy accept;\n");
	buf_printf(out, " oifname { \"%s*\", \"lo\" } return\n", mark);
	buf_printf(out, " meta l4proto udp %s saddr . th sport @keeps masquerade\n", ip);
	buf_printf(out, " meta l4proto udp masquerade to : %s saddr . th sport map @moves\n", ip);
	buf_printf(out, " meta l4proto udp snat to %s saddr . th sport map @keeps_as\n", ip);
	buf_printf(out, " meta l4proto udp snat %s to %s saddr . th sport map @moves_as\n}\n}\n", ip, ip);
}

void senders_text(const struct senders *s, const char *mark, bool six, struct buf *out)
{
	CLEAN_FREE char *table = xasprintf("%s %s_udp", six ? "ip6" : "ip", mark);
	struct buf elements = { 0 };
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
		put_elements(s, table, &kinds[i], six, &elements);
	if (elements.len) {
		put_table(table, mark, six, out);
		buf_puts(out, buf_str(&elements));
	}
	buf_fini(&elements);
}
