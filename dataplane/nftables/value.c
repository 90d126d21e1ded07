/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/nftables/value.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <netinet/icmp6.h>
#include <netinet/ip_icmp.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <linux/if_packet.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_conntrack_tuple_common.h>
#include <linux/rtnetlink.h>

#include "base/core/mem.h"

bool value_type_named(const char *name, struct value_type *out)
{
	static const struct {
		const char *name;
		struct value_type type;
	} all[] = {
		{ "ipv4_addr", { VALUE_IPV4, 4 } },       { "ipv6_addr", { VALUE_IPV6, 16 } },
		{ "ether_addr", { VALUE_MAC, 6 } },       { "inet_proto", { VALUE_PROTOCOL, 1 } },
		{ "inet_service", { VALUE_PORT, 2 } },    { "mark", { VALUE_MARK, 4, true } },
		{ "ifname", { VALUE_IFNAME, 16, true } }, { "classid", { VALUE_CLASS, 4, true } },
	};
	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		if (streq(all[i].name, name)) {
			*out = all[i].type;
			return true;
		}
	return false;
}

bool value_type_is_flags(struct value_type t)
{
	return t.id == VALUE_TCP_FLAGS || t.id == VALUE_CT_STATE || t.id == VALUE_CT_STATUS;
}

static const struct {
	enum value_id type;
	const char *name;
	uint32_t number;
} symbols[] = {
	{ VALUE_PROTOCOL, "tcp", IPPROTO_TCP },
	{ VALUE_PROTOCOL, "udp", IPPROTO_UDP },
	{ VALUE_PROTOCOL, "sctp", IPPROTO_SCTP },
	{ VALUE_ICMP, "echo-request", ICMP_ECHO },
	{ VALUE_ICMP6, "echo-request", ICMP6_ECHO_REQUEST },
	{ VALUE_TCP_FLAGS, "fin", TH_FIN },
	{ VALUE_TCP_FLAGS, "syn", TH_SYN },
	{ VALUE_TCP_FLAGS, "rst", TH_RST },
	{ VALUE_TCP_FLAGS, "ack", TH_ACK },
	{ VALUE_CT_STATE, "invalid", NF_CT_STATE_INVALID_BIT },
	{ VALUE_CT_STATE, "new", NF_CT_STATE_BIT(IP_CT_NEW) },
	{ VALUE_CT_STATE, "established", NF_CT_STATE_BIT(IP_CT_ESTABLISHED) },
	{ VALUE_CT_STATE, "related", NF_CT_STATE_BIT(IP_CT_RELATED) },
	{ VALUE_CT_STATE, "untracked", NF_CT_STATE_UNTRACKED_BIT },
	{ VALUE_CT_DIRECTION, "original", IP_CT_DIR_ORIGINAL },
	{ VALUE_CT_DIRECTION, "reply", IP_CT_DIR_REPLY },
	{ VALUE_CT_STATUS, "snat", IPS_SRC_NAT },
	{ VALUE_CT_STATUS, "dnat", IPS_DST_NAT },
	{ VALUE_PACKET_TYPE, "host", PACKET_HOST },
	{ VALUE_ROUTE_TYPE, "local", RTN_LOCAL },
};

/* ---- from text ----------------------------------------------------------------------------------- */

static bool number_of(struct value_type t, const char *word, uint32_t *out)
{
	char *end;
	for (size_t i = 0; i < ARRAY_SIZE(symbols); i++)
		if (symbols[i].type == t.id && streq(symbols[i].name, word)) {
			*out = symbols[i].number;
			return true;
		}
	unsigned long long n = strtoull(word, &end, 0);
	*out = (uint32_t)n;
	return isdigit((unsigned char)*word) && !*end && !(n >> 8 * t.len);
}

static void put_number(struct value_type t, uint32_t n, uint8_t *out)
{
	bool little = t.host && htonl(1) != 1;
	for (size_t i = 0; i < t.len; i++)
		out[little ? i : t.len - 1 - i] = (uint8_t)(n >> 8 * i);
}

/* "fin,rst" */
static bool parse_flags(struct value_type t, char *word, struct value *out)
{
	uint32_t all = 0, one;
	for (const char *name; (name = strsep(&word, ",")); all |= one)
		if (!number_of(t, name, &one))
			return false;
	put_number(t, all, out->low);
	return true;
}

static bool parse_number(struct value_type t, char *word, struct value *out)
{
	uint32_t low, high = 0;
	char *dash = isdigit((unsigned char)*word) ? strchr(word, '-') : NULL;
	if (dash)
		*dash = '\0';
	if (!number_of(t, word, &low) || (dash && (!number_of(t, dash + 1, &high) || high < low)))
		return false;
	out->range = dash;
	put_number(t, low, out->low);
	put_number(t, high, out->high);
	return true;
}

static void widen(struct value *v, size_t len, unsigned prefix)
{
	v->range = true;
	v->prefix = prefix;
	memcpy(v->high, v->low, len);
	for (size_t bit = prefix; bit < 8 * len; bit++) {
		v->low[bit / 8] &= (uint8_t)~(0x80 >> bit % 8);
		v->high[bit / 8] |= 0x80 >> bit % 8;
	}
}

static bool parse_address(struct value_type t, char *word, struct value *out)
{
	uint32_t prefix;
	int family = t.id == VALUE_IPV4 ? AF_INET : AF_INET6;
	out->range = strchr(word, '-');
	if (inet_pton(family, strsep(&word, out->range ? "-" : "/"), out->low) != 1)
		return false;
	if (out->range)
		return inet_pton(family, word, out->high) == 1 && memcmp(out->low, out->high, t.len) <= 0;
	if (word && (!number_of((struct value_type){ VALUE_INTEGER, 1 }, word, &prefix) || prefix > 8u * t.len))
		return false;
	if (word)
		widen(out, t.len, prefix);
	return true;
}

static bool parse_mac(const char *word, uint8_t *m)
{
	int end = 0;
	return sscanf(word, "%2hhx:%2hhx:%2hhx:%2hhx:%2hhx:%2hhx%n", &m[0], &m[1], &m[2], &m[3], &m[4], &m[5], &end) ==
	               6 &&
	       !word[end];
}

static bool parse_ifname(const char *word, struct value *out)
{
	size_t n = strlen(word);
	if (n < 3 || word[0] != '"' || word[n - 1] != '"')
		return false;
	bool any = word[n - 2] == '*';
	n -= 2 + any;
	if (n >= VALUE_MAX)
		return false;
	memcpy(out->low, word + 1, n);
	if (any)
		widen(out, VALUE_MAX, 8 * (unsigned)n);
	return true;
}

bool value_parse(struct value_type t, const char *word, struct value *out)
{
	CLEAN_FREE char *copy = xstrdup(word);
	*out = (struct value){ 0 };
	bool ok = t.id == VALUE_IPV4 || t.id == VALUE_IPV6 ? parse_address(t, copy, out)
	          : t.id == VALUE_MAC                      ? parse_mac(word, out->low)
	          : t.id == VALUE_IFNAME                   ? parse_ifname(word, out)
	          : value_type_is_flags(t)                 ? parse_flags(t, copy, out)
	                                                   : parse_number(t, copy, out);
	if (!out->range)
		memcpy(out->high, out->low, VALUE_MAX);
	return ok;
}

/* ---- to text ------------------------------------------------------------------------------------- */

static bool format_address(struct value_type t, const uint8_t *low, const uint8_t *high, struct buf *out)
{
	char text[INET6_ADDRSTRLEN];
	buf_puts(out, inet_ntop(t.id == VALUE_IPV4 ? AF_INET : AF_INET6, low, text, sizeof(text)));
	for (unsigned prefix = 0; high && prefix <= 8u * t.len; prefix++) {
		struct value v = { 0 };
		memcpy(v.low, low, t.len);
		widen(&v, t.len, prefix);
		if (memcmp(v.low, low, t.len) == 0 && memcmp(v.high, high, t.len) == 0) {
			buf_printf(out, "/%u", prefix);
			return true;
		}
	}
	return !high;
}

static bool format_ifname(const uint8_t *p, struct buf *out)
{
	size_t n = strnlen((const char *)p, VALUE_MAX);
	for (size_t i = 0; i < VALUE_MAX; i++)
		if (i < n ? !isgraph(p[i]) || strchr("\"*", p[i]) : p[i] != 0)
			return false;
	buf_printf(out, "\"%.*s\"", (int)n, p);
	return n && n < VALUE_MAX;
}

bool value_format(struct value_type t, const uint8_t *low, const uint8_t *high, struct buf *out)
{
	uint32_t mark;
	if (t.id == VALUE_IPV4 || t.id == VALUE_IPV6)
		return format_address(t, low, high, out);
	if (high)
		return false;
	switch (t.id) {
	case VALUE_IFNAME:
		return format_ifname(low, out);
	case VALUE_MAC:
		buf_printf(out, "%02x:%02x:%02x:%02x:%02x:%02x", low[0], low[1], low[2], low[3], low[4], low[5]);
		return true;
	case VALUE_MARK:
		memcpy(&mark, low, sizeof(mark));
		buf_printf(out, "0x%08x", mark);
		return true;
	case VALUE_PORT:
		buf_printf(out, "%u", (unsigned)low[0] << 8 | low[1]);
		return true;
	case VALUE_PROTOCOL:
		buf_puts(out, *low == IPPROTO_SCTP ? "sctp" : *low == IPPROTO_TCP ? "tcp" : "udp");
		return *low == IPPROTO_TCP || *low == IPPROTO_UDP || *low == IPPROTO_SCTP;
	default:
		return false;
	}
}

/* ---- arithmetic ---------------------------------------------------------------------------------- */

bool value_next(uint8_t *p, size_t len)
{
	while (len--)
		if (++p[len])
			return true;
	return false;
}

bool value_previous(uint8_t *p, size_t len)
{
	while (len--)
		if (p[len]--)
			return true;
	return false;
}

size_t tuple_offset(const struct tuple *t, size_t part)
{
	size_t n = 0;
	for (size_t i = 0; i < part; i++)
		n += (t->v[i].len + 3u) & ~3u;
	return n;
}

size_t tuple_len(const struct tuple *t)
{
	return t->n == 1 ? t->v[0].len : tuple_offset(t, t->n);
}
