/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/dns.h"

#include <stdio.h>

#define HEADER 12
#define POINTER 0xc000 /* These bits begin a name that stands at an earlier offset. */
#define POINTER_MAX 0x3fff
#define FLAG_QR 0x8000
#define FLAG_OPCODE 0x7800
#define FLAG_AA 0x0400
#define FLAG_TC 0x0200
#define FLAG_RD 0x0100
#define FLAG_RA 0x0080
#define FLAG_CD 0x0010
#define CLASS_IN 1
#define TYPE_SOA 6
#define SRV_NUMBERS 6     /* Priority, weight and port stand before the target. */
#define OWN_UDP_SIZE 1232 /* fits every path without fragments; what we announce */
/*
 * Clients must see changes at once, and asking again costs them little: we are on their machine. Not 0, which some stub
 * resolvers treat as an error.
 */
#define OWN_TTL 1
#define TTL_MAX 3600
#define NEGATIVE_TTL_MAX 60

static uint8_t lower(uint8_t c)
{
	return c >= 'A' && c <= 'Z' ? c + 32 : c;
}

/* ---- queries ------------------------------------------------------------------------------------- */

/* An uncompressed name at *at into q->wire and q->name. */
static bool read_name(const uint8_t *msg, size_t n, size_t *at, struct dns_query *q)
{
	size_t p = *at, w = 0, t = 0;
	bool odd = false;
	for (;;) {
		if (p >= n)
			return false;
		uint8_t len = msg[p++];
		if (len > 63 || p + len > n || w + 1u + len > DNS_WIRE_MAX)
			return false;
		q->wire[w++] = len;
		if (!len)
			break;
		if (t)
			q->name[t++] = '.';
		for (uint8_t i = 0; i < len; i++) {
			uint8_t c = lower(msg[p++]);
			odd |= c == '.' || c == '\0';
			q->wire[w++] = c;
			q->name[t++] = (char)c;
		}
	}
	q->name[odd ? 0 : t] = '\0';
	q->wire_len = w;
	*at = p;
	return true;
}

/* The end of a possibly compressed name that starts at p; 0 when malformed. */
static size_t skip_name(const uint8_t *msg, size_t n, size_t p)
{
	while (p < n) {
		uint8_t len = msg[p];
		if (len >= 0xc0)
			return p + 2 <= n ? p + 2 : 0;
		if (len > 63)
			return 0;
		p += 1u + len;
		if (!len)
			return p <= n ? p : 0;
	}
	return 0;
}

struct rr {
	uint16_t type, class, rdlen;
	uint32_t ttl;
	size_t ttl_off, rdata;
};
/* The end of the record at p; 0 when malformed. */
static size_t read_rr(const uint8_t *msg, size_t n, size_t p, struct rr *r)
{
	p = skip_name(msg, n, p);
	if (!p || p + 10 > n)
		return 0;
	*r = (struct rr){ .type = dns_get16(msg + p),
		          .class = dns_get16(msg + p + 2),
		          .ttl = dns_get32(msg + p + 4),
		          .ttl_off = p + 4,
		          .rdlen = dns_get16(msg + p + 8),
		          .rdata = p + 10 };
	return r->rdata + r->rdlen <= n ? r->rdata + r->rdlen : 0;
}

static int read_additional(const uint8_t *msg, size_t n, size_t p, struct dns_query *q)
{
	unsigned skip = dns_get16(msg + 6) + dns_get16(msg + 8), more = dns_get16(msg + 10);
	for (unsigned i = 0; i < skip + more; i++) {
		struct rr r;
		p = read_rr(msg, n, p, &r);
		if (!p)
			return DNS_FORMERR;
		if (r.type != DNS_OPT || i < skip)
			continue;
		if (q->edns)
			return DNS_FORMERR;
		q->edns = true;
		q->udp_size = r.class < DNS_UDP_MIN ? DNS_UDP_MIN : r.class > DNS_UDP_MAX ? DNS_UDP_MAX : r.class;
		q->dnssec_ok = r.ttl & 0x8000;
		if ((r.ttl >> 16 & 0xff) != 0)
			return DNS_BADVERS;
	}
	return DNS_NOERROR;
}

int dns_query_parse(const uint8_t *msg, size_t n, struct dns_query *q)
{
	if (n < HEADER)
		return DNS_DROP;
	q->id = dns_get16(msg);
	q->flags = dns_get16(msg + 2);
	q->type = q->class = 0;
	q->wire_len = q->question_len = 0;
	q->name[0] = '\0';
	q->edns = q->dnssec_ok = q->exists = q->is_record = false;
	q->target = NULL;
	q->udp_size = DNS_UDP_MIN;
	if (q->flags & FLAG_QR)
		return DNS_DROP;
	if (q->flags & FLAG_OPCODE)
		return DNS_NOTIMP;
	size_t p = HEADER;
	if (dns_get16(msg + 4) != 1 || !read_name(msg, n, &p, q) || p + 4 > n)
		return DNS_FORMERR;
	q->type = dns_get16(msg + p);
	q->class = dns_get16(msg + p + 2);
	p += 4;
	q->question_len = p - HEADER;
	return read_additional(msg, n, p, q);
}

/* ---- answers ------------------------------------------------------------------------------------- */

struct out {
	uint8_t *buf;
	size_t len, limit;
	size_t owner; /* The name of the next record stands at this offset. */
	unsigned records;
	bool full;
};

/* Room for one record with its head written; NULL when it does not fit. */
static uint8_t *put_rr(struct out *o, unsigned type, size_t rdlen)
{
	if (o->len + 12 + rdlen > o->limit) {
		o->full = true;
		return NULL;
	}
	uint8_t *p = o->buf + o->len;
	dns_put16(p, POINTER | (unsigned)o->owner);
	dns_put16(p + 2, type);
	dns_put16(p + 4, CLASS_IN);
	dns_put32(p + 6, OWN_TTL);
	dns_put16(p + 10, (unsigned)rdlen);
	o->len += 12 + rdlen;
	o->records++;
	return p + 12;
}

static inline void put_ips(struct out *o, unsigned type, const struct dns_found *f, unsigned rot)
{
	bool want4 = !f->ipv6_only && (type == DNS_A || type == DNS_ANY), want6 = type == DNS_AAAA || type == DNS_ANY;
	for (size_t i = 0; i < f->n && !o->full; i++) {
		const struct ip_addr *ip = &f->ips[(i + rot) % f->n];
		bool v4 = ip_addr_is_v4(ip);
		struct ip_addr six = v4 && f->net6 ? ip_addr_in6(f->net6, ip) : (struct ip_addr){ 0 };
		uint8_t *p = want4 && v4 ? put_rr(o, DNS_A, 4) : NULL;
		if (p)
			memcpy(p, ip->b + 12, 4);
		p = want6 && (!v4 || !ip_addr_is_none(&six)) ? put_rr(o, DNS_AAAA, 16) : NULL;
		if (p)
			memcpy(p, v4 ? six.b : ip->b, 16);
	}
}

size_t dns_name_to_wire(const char *text, uint8_t wire[DNS_WIRE_MAX])
{
	size_t w = 0;
	while (*text) {
		size_t n = strcspn(text, ".");
		if (!n || n > 63 || w + 1 + n + 1 > DNS_WIRE_MAX)
			return 0;
		wire[w++] = (uint8_t)n;
		memcpy(wire + w, text, n);
		w += n;
		text += n;
		text += *text == '.';
	}
	wire[w++] = 0;
	return w;
}

static void put_ptr(struct out *o, const char *name)
{
	uint8_t wire[DNS_WIRE_MAX];
	size_t n = dns_name_to_wire(name, wire);
	uint8_t *p = n ? put_rr(o, DNS_PTR, n) : NULL;
	if (p)
		memcpy(p, wire, n);
}

static size_t put_opt(uint8_t *p, const struct dns_query *q, int rcode)
{
	p[0] = 0;
	dns_put16(p + 1, DNS_OPT);
	dns_put16(p + 3, OWN_UDP_SIZE);
	dns_put32(p + 5, (uint32_t)(rcode >> 4) << 24 | (q->dnssec_ok ? 0x8000u : 0));
	dns_put16(p + 9, 0);
	return DNS_OPT_SIZE;
}

static inline struct out begin_answer(const uint8_t *msg, const struct dns_query *q, size_t limit, uint8_t *out)
{
	memcpy(out + HEADER, msg + HEADER, q->question_len);
	return (struct out){ .buf = out,
		             .len = HEADER + q->question_len,
		             .limit = limit - (q->edns ? DNS_OPT_SIZE : 0),
		             .owner = HEADER };
}

/* The records after the answers are additional ones. */
static inline size_t end_answer(const struct out *o, const struct dns_query *q, int rcode, unsigned answers)
{
	unsigned flags = FLAG_QR | FLAG_RA | (q->flags & (FLAG_OPCODE | FLAG_RD | FLAG_CD)) | ((unsigned)rcode & 15);
	dns_put16(o->buf, q->id);
	dns_put16(o->buf + 2, flags | (o->full ? FLAG_TC : 0));
	dns_put16(o->buf + 4, q->question_len ? 1 : 0);
	dns_put16(o->buf + 6, answers);
	dns_put16(o->buf + 8, 0);
	dns_put16(o->buf + 10, o->records - answers + q->edns);
	return o->len + (q->edns ? put_opt(o->buf + o->len, q, rcode) : 0);
}

size_t dns_build(const uint8_t *msg, const struct dns_query *q, int rcode, const struct dns_found *found, unsigned rot,
                 size_t limit, uint8_t *out)
{
	struct out o = begin_answer(msg, q, limit, out);
	if (found && found->ptr)
		put_ptr(&o, found->ptr);
	else if (found && found->n)
		put_ips(&o, q->type, found, rot);
	return end_answer(&o, q, rcode, o.records);
}

/* Returns the offset of the target, which must not be compressed (RFC 2782); 0: the record is not there. */
static size_t put_srv(struct out *o, const struct dns_srv *srv)
{
	char target[2 * DNS_WIRE_MAX];
	uint8_t wire[DNS_WIRE_MAX];

	snprintf(target, sizeof(target), "%s.%s", srv->label, srv->domain);
	size_t n = dns_name_to_wire(target, wire);
	uint8_t *p = n ? put_rr(o, DNS_SRV, SRV_NUMBERS + n) : NULL;
	if (!p)
		return 0;

	dns_put16(p, 0);     /* priority */
	dns_put16(p + 2, 1); /* weight */
	dns_put16(p + 4, srv->port);
	memcpy(p + SRV_NUMBERS, wire, n);
	return o->len - n;
}

size_t dns_build_srv(const uint8_t *msg, const struct dns_query *q, const struct dns_srvs *all, size_t limit,
                     uint8_t *out)
{
	struct out o = begin_answer(msg, q, limit, out);
	CLEAN_FREE size_t *target_at = xcalloc(all->len + 1, sizeof(*target_at));
	for (size_t i = 0; i < all->len && !o.full; i++)
		target_at[i] = put_srv(&o, &all->data[i]);

	/* A target has all its addresses or none, and their absence does not truncate the answer (RFC 2181, 9). */
	unsigned answers = o.records;
	for (size_t i = 0; i < all->len && !o.full; i++) {
		bool is_repeated = i && all->data[i].label == all->data[i - 1].label;
		if (is_repeated || !target_at[i] || target_at[i] > POINTER_MAX)
			continue;

		struct out more = o;
		more.owner = target_at[i];
		put_ips(&more, DNS_ANY, &all->data[i].addrs, 0);
		if (more.full)
			break;
		o = more;
	}
	return end_answer(&o, q, DNS_NOERROR, answers);
}

/* ---- reverse names ------------------------------------------------------------------------------- */

static bool reverse4(const char *name, size_t n, struct ip_addr *out)
{
	memset(out, 0, sizeof(*out));
	out->b[10] = out->b[11] = 0xff;
	size_t at = 0;
	for (int part = 15; part >= 12; part--) {
		unsigned v = 0, digits = 0;
		while (at < n && name[at] >= '0' && name[at] <= '9' && digits < 3) {
			v = v * 10 + (unsigned)(name[at++] - '0');
			digits++;
		}
		if (!digits || v > 255 || (part > 12 && (at >= n || name[at++] != '.')))
			return false;
		out->b[part] = (uint8_t)v;
	}
	return at == n;
}

static int hex(char c)
{
	return c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

static bool reverse6(const char *name, size_t n, struct ip_addr *out)
{
	if (n != 63)
		return false;
	memset(out, 0, sizeof(*out));
	for (int i = 0; i < 32; i++) {
		int v = hex(name[2 * i]);
		if (v < 0 || (i < 31 && name[2 * i + 1] != '.'))
			return false;
		out->b[15 - i / 2] |= (uint8_t)(i % 2 ? v << 4 : v);
	}
	return true;
}

bool dns_reverse_parse(const char *name, struct ip_addr *out)
{
	static const char v4[] = ".in-addr.arpa", v6[] = ".ip6.arpa";
	size_t n = strlen(name);
	if (n > sizeof(v4) - 1 && strcmp(name + n - (sizeof(v4) - 1), v4) == 0)
		return reverse4(name, n - (sizeof(v4) - 1), out);
	if (n > sizeof(v6) - 1 && strcmp(name + n - (sizeof(v6) - 1), v6) == 0)
		return reverse6(name, n - (sizeof(v6) - 1), out);
	return false;
}

/* ---- other resolvers ------------------------------------------------------------------------------ */

size_t dns_ask_build(const uint8_t *msg, const struct dns_query *q, bool edns, uint8_t out[DNS_ASK_MAX])
{
	size_t n = HEADER + q->question_len;
	memmove(out, msg, n); /* out may be msg */
	dns_put16(out + 4, 1);
	dns_put32(out + 6, 0);
	dns_put16(out + 10, edns);
	return n + (edns ? put_opt(out + n, q, 0) : 0);
}

bool dns_query_of_target(const struct dns_query *q, struct dns_query *out, uint8_t msg[DNS_ASK_MAX])
{
	size_t n = dns_name_to_wire(q->target, msg + HEADER);

	memset(msg, 0, HEADER);
	dns_put16(msg + 2, q->flags);
	dns_put16(msg + 4, 1);
	dns_put16(msg + HEADER + n, q->type);
	dns_put16(msg + HEADER + n + 2, q->class);
	if (!n || dns_query_parse(msg, HEADER + n + 4, out) != DNS_NOERROR)
		return false;

	out->edns = true;
	out->udp_size = DNS_UDP_MAX;
	return true;
}

size_t dns_readdress(const uint8_t *client, const struct dns_query *q, uint8_t *msg, size_t n, size_t limit)
{
	dns_put16(msg, q->id);
	memcpy(msg + HEADER, client + HEADER, q->question_len);
	if (!q->edns || n + DNS_OPT_SIZE > limit)
		return n;
	dns_put16(msg + 10, dns_get16(msg + 10) + 1u);
	return n + put_opt(msg + n, q, 0);
}

static bool same_question(const uint8_t *msg, size_t n, const struct dns_query *q)
{
	if (dns_get16(msg + 4) != 1 || HEADER + q->question_len > n || q->question_len != q->wire_len + 4)
		return false;
	for (size_t i = 0; i < q->wire_len; i++)
		if (lower(msg[HEADER + i]) != q->wire[i])
			return false;
	return dns_get16(msg + HEADER + q->wire_len) == q->type &&
	       dns_get16(msg + HEADER + q->wire_len + 2) == q->class;
}

/* How long a negative answer may be cached: RFC 2308, the smaller of the SOA's TTL and its minimum. */
static bool negative_ttl(const uint8_t *msg, size_t n, const struct rr *soa, uint32_t *ttl)
{
	size_t p = skip_name(msg, n, soa->rdata);
	p = p ? skip_name(msg, n, p) : 0;
	if (!p || p + 20 > soa->rdata + soa->rdlen)
		return false;
	uint32_t minimum = dns_get32(msg + p + 16);
	*ttl = minimum < soa->ttl ? minimum : soa->ttl;
	return true;
}

/* A resolver that knows nothing of OPT records may answer with a header alone. */
static bool is_bare_refusal(const uint8_t *msg, size_t n)
{
	int rcode = dns_get16(msg + 2) & 15;
	return n == HEADER && !dns_get16(msg + 4) && rcode != DNS_NOERROR && rcode != DNS_NXDOMAIN;
}

/* A TTL with the highest bit set means 0 (RFC 2181, 8). */
static uint32_t ttl_of(const struct rr *rr)
{
	return rr->ttl >> 31 ? 0 : rr->ttl;
}

int dns_response_parse(const uint8_t *msg, size_t n, const struct dns_query *q, struct dns_response *r)
{
	*r = (struct dns_response){ .ttl = TTL_MAX, .len = HEADER };
	if (n < HEADER || n > DNS_TCP_MAX || !(dns_get16(msg + 2) & FLAG_QR))
		return MESH_E_PROTOCOL;
	r->id = dns_get16(msg);
	r->rcode = dns_get16(msg + 2) & 15;
	if (is_bare_refusal(msg, n))
		return 0;
	if (!same_question(msg, n, q))
		return MESH_E_PROTOCOL;
	r->truncated = dns_get16(msg + 2) & FLAG_TC;
	unsigned answers = dns_get16(msg + 6), known = answers + dns_get16(msg + 8),
		 total = known + dns_get16(msg + 10);
	bool found = false, soa_seen = false, fits = true;
	r->len = HEADER + q->question_len;
	for (unsigned i = 0; i < total; i++) {
		struct rr rr;
		size_t p = read_rr(msg, n, r->len, &rr);
		if (!p && r->truncated) { /* cut anywhere: only that it was cut is of use */
			r->len = HEADER;
			return 0;
		}
		if (!p || (rr.type == DNS_OPT && i < known))
			return MESH_E_PROTOCOL;
		if (rr.type == DNS_OPT) {
			r->rcode |= (int)(rr.ttl >> 24) << 4;
			break; /* only a signature may follow, which is between two ends as well */
		}
		r->len = p;
		r->additional += i >= known;
		if (r->n_ttls == DNS_TTLS_MAX)
			fits = false;
		else
			r->ttl_offs[r->n_ttls++] = (uint16_t)rr.ttl_off;
		uint32_t ttl = ttl_of(&rr);
		found |= i < answers && (rr.type == q->type || q->type == DNS_ANY);
		if (rr.type == TYPE_SOA && (!found || r->rcode == DNS_NXDOMAIN) && i >= answers &&
		    negative_ttl(msg, n, &rr, &ttl)) {
			soa_seen = true;
			ttl = ttl < NEGATIVE_TTL_MAX ? ttl : NEGATIVE_TTL_MAX;
		}
		if (ttl < r->ttl)
			r->ttl = ttl;
	}
	bool knows = dns_get16(msg + 2) & (FLAG_AA | FLAG_RA);
	r->lame = r->rcode == DNS_NOERROR && !r->truncated && !knows && !answers && !r->additional;

	bool negative = r->rcode == DNS_NXDOMAIN || !found;
	r->cacheable = fits && !r->truncated && r->ttl > 0 && (r->rcode == DNS_NOERROR || r->rcode == DNS_NXDOMAIN) &&
	               (!negative || soa_seen);
	return 0;
}

size_t dns_cut(const struct dns_query *q, uint8_t *msg, size_t n, size_t limit)
{
	size_t at = HEADER + q->question_len;
	bool full = false;
	if (n <= limit)
		return n;

	for (uint8_t *count = msg + 6; count < msg + HEADER; count += 2) {
		unsigned all = dns_get16(count), kept = 0;
		while (kept < all && !full) {
			struct rr rr;
			size_t end = read_rr(msg, limit, at, &rr);
			full = !end;
			if (!full)
				at = end;
			kept += !full;
		}
		dns_put16(count, kept);
		if (kept < all && count < msg + 10)
			msg[2] |= FLAG_TC >> 8;
	}
	return at;
}

struct dns_records dns_records_of(const uint8_t *msg, size_t n, const struct dns_query *q)
{
	struct dns_records all = { msg, n, HEADER + q->question_len };
	if (n < HEADER || (dns_get16(msg + 2) & 15) != DNS_NOERROR)
		return all;

	all.authority = dns_get16(msg + 6);
	all.additional = all.authority + dns_get16(msg + 8);
	all.end = all.additional + dns_get16(msg + 10);
	return all;
}

/*
 * Copies the name at p without compression, and returns its length; 0 when malformed. A pointer has to lead before the
 * labels that were read last (RFC 1035, 4.1.4), so there is no loop.
 */
static size_t expand_name(const uint8_t *msg, size_t n, size_t p, uint8_t out[DNS_WIRE_MAX])
{
	size_t start = p, w = 0;
	while (p < n) {
		size_t len = msg[p];
		if (len >= 0xc0) {
			size_t to = p + 2 <= n ? dns_get16(msg + p) & 0x3fffu : start;
			if (to >= start)
				return 0;
			p = start = to;
			continue;
		}
		if (len > 63 || p + 1 + len > n || w + 1 + len > DNS_WIRE_MAX)
			return 0;
		memcpy(out + w, msg + p, 1 + len);
		w += 1 + len;
		p += 1 + len;
		if (!len)
			return w;
	}
	return 0;
}

static bool name_at(const uint8_t *msg, size_t n, size_t p, char out[DNS_WIRE_MAX + 1])
{
	uint8_t wire[DNS_WIRE_MAX];
	struct dns_query name;
	size_t at = 0, len = expand_name(msg, n, p, wire);
	if (!read_name(wire, len, &at, &name))
		return false;

	memcpy(out, name.name, strlen(name.name) + 1);
	return true;
}

/* False: the record is of no use. */
static bool read_data(const uint8_t *msg, const struct rr *rr, struct dns_record *out)
{
	switch (rr->type) {
	case DNS_A:
	case DNS_AAAA:
		if (rr->rdlen != (rr->type == DNS_A ? 4 : 16))
			return false;
		out->addr = (struct ip_addr){ .b = { [10] = 0xff, 0xff } };
		memcpy(out->addr.b + sizeof(out->addr.b) - rr->rdlen, msg + rr->rdata, rr->rdlen);
		return true;
	case DNS_CNAME:
		return name_at(msg, rr->rdata + rr->rdlen, rr->rdata, out->target);
	case DNS_SRV:
		return name_at(msg, rr->rdata + rr->rdlen, rr->rdata + SRV_NUMBERS, out->target);
	default:
		return false;
	}
}

bool dns_next_record(struct dns_records *a, struct dns_record *out)
{
	while (a->at && a->next < a->end) {
		struct rr rr;
		size_t owner_at = a->at;
		unsigned i = a->next++;
		a->at = read_rr(a->msg, a->n, owner_at, &rr);
		if (!a->at || rr.class != CLASS_IN || (i >= a->authority && i < a->additional))
			continue;

		out->additional = i >= a->additional;
		out->type = rr.type;
		out->ttl = ttl_of(&rr);
		if (read_data(a->msg, &rr, out) && name_at(a->msg, a->n, owner_at, out->owner))
			return true;
	}
	return false;
}
