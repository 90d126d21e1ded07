/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/plan/hold.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include "dataplane/probe/checksum.h"

enum { SYN = 2, RST = 4, ACK = 16 };
#define IP_HEAD 20
#define IP6_HEAD 40
#define TCP_HEAD 20
#define EXTENSIONS_MAX 4 /* IPv6, as in bpf/packet/extension6.h */
/* A connection tracker on the way takes acknowledgements of this many bytes before the SYN. */
#define WRONG_BY 60000
#define SEEN 4096
#define SEEN_NS (60LL * 1000000000)

struct held {
	struct hold_head head;
	enum hold_from from;
	uint64_t service;
	int64_t since;
	uint8_t *packet;
};
/* A client that may have to prove itself. Another one with the same hash takes its place. */
struct seen {
	uint64_t client; /* hash of addresses and ports, 0 = free */
	uint32_t seq;
	bool proved;
	int64_t at;
};
struct called {
	uint64_t service;
	int64_t at;
};
struct hold {
	uint64_t secret;
	struct VEC(struct held) held; /* oldest first */
	struct VEC(struct called) called;
	struct seen *seen; /* made when first needed */
	struct hold_counts counts;
	hold_loss_fn on_loss; /* may be NULL */
	void *arg;
};

struct ip_addr hold_way(enum hold_from from, bool six)
{
	/* 100::/64 is never on a wire (RFC 6666). */
	if (six)
		return (struct ip_addr){ { 1, [11] = 1, [15] = (uint8_t)(1 + from) } };
	return (struct ip_addr){ { [10] = 0xff, [11] = 0xff, [12] = 240, [15] = (uint8_t)(1 + from) } };
}

/* ---- packets ------------------------------------------------------------------------------------- */

static uint16_t get16(const uint8_t *p)
{
	return (uint16_t)(p[0] << 8 | p[1]);
}
static uint32_t get32(const uint8_t *p)
{
	return (uint32_t)get16(p) << 16 | get16(p + 2);
}
static void put16(uint8_t *p, uint16_t v)
{
	p[0] = (uint8_t)(v >> 8);
	p[1] = (uint8_t)v;
}
static void put32(uint8_t *p, uint32_t v)
{
	put16(p, (uint16_t)(v >> 16));
	put16(p + 2, (uint16_t)v);
}

static struct ip_addr v4_at(const uint8_t *p)
{
	struct ip_addr a = { { [10] = 0xff, [11] = 0xff } };
	memcpy(a.b + 12, p, 4);
	return a;
}

static bool parse4(const uint8_t *ip, size_t len, struct hold_head *out)
{
	if (len < IP_HEAD || (ip[0] & 15) * 4 < IP_HEAD || (get16(ip + 6) & 0x3fff))
		return false;
	out->src = v4_at(ip + 12);
	out->dst = v4_at(ip + 16);
	out->proto = ip[9];
	out->l4 = (uint16_t)((ip[0] & 15) * 4);
	out->len = get16(ip + 2);
	return true;
}

static bool parse6(const uint8_t *ip, size_t len, struct hold_head *out)
{
	if (len < IP6_HEAD)
		return false;
	memcpy(out->src.b, ip + 8, 16);
	memcpy(out->dst.b, ip + 24, 16);
	out->proto = ip[6];
	out->l4 = IP6_HEAD;
	out->len = (uint16_t)(IP6_HEAD + (get16(ip + 4) < HOLD_PACKET_MAX ? get16(ip + 4) : HOLD_PACKET_MAX));
	for (int i = 0; i < EXTENSIONS_MAX; i++) {
		const uint8_t *h = ip + out->l4;
		if (out->proto != IPPROTO_HOPOPTS && out->proto != IPPROTO_DSTOPTS && out->proto != IPPROTO_ROUTING)
			break;
		if (out->l4 + 8u > len)
			return false;
		out->proto = h[0];
		out->l4 = (uint16_t)(out->l4 + 8 + h[1] * 8);
	}
	return true;
}

bool hold_parse(const uint8_t *ip, size_t len, struct hold_head *out)
{
	*out = (struct hold_head){ 0 };
	int version = len && len <= HOLD_PACKET_MAX ? ip[0] >> 4 : 0;
	if (version == 6 ? !parse6(ip, len, out) : version != 4 || !parse4(ip, len, out))
		return false;
	if (out->proto != IPPROTO_TCP && out->proto != IPPROTO_UDP)
		return false;
	if (out->len > len || out->len < out->l4 + (out->proto == IPPROTO_TCP ? TCP_HEAD : 8))
		return false;
	const uint8_t *l4 = ip + out->l4;
	out->sport = get16(l4);
	out->dport = get16(l4 + 2);
	if (out->proto == IPPROTO_TCP) {
		out->seq = get32(l4 + 4);
		out->tcp = l4[13];
	}
	return true;
}

/* Sockets of this machine leave the transport checksum to a device: the field then has the pseudo header's sum. */
static void finish(uint8_t *ip, const struct hold_head *head, bool always)
{
	size_t len = head->len - head->l4, addrs = ip[0] >> 4 == 6 ? 32 : 8;
	uint8_t *l4 = ip + head->l4, *at = l4 + (head->proto == IPPROTO_TCP ? 16 : 6);
	uint64_t pseudo = checksum_add(ip + (addrs == 32 ? 8 : 12), addrs) + head->proto + len;
	if (!always && get16(at) != checksum_fold(pseudo))
		return;
	put16(at, 0);
	uint16_t check = (uint16_t)~checksum_fold(pseudo + checksum_add(l4, len));
	put16(at, check ? check : 0xffff);
}

/* Writes the header of a TCP packet without data, and returns its length. */
static size_t put_ip(uint8_t *ip, const struct ip_addr *from, const struct ip_addr *to)
{
	if (!ip_addr_is_v4(from)) {
		ip[0] = 0x60;
		put16(ip + 4, TCP_HEAD);
		ip[6] = IPPROTO_TCP;
		ip[7] = 64;
		memcpy(ip + 8, from->b, 16);
		memcpy(ip + 24, to->b, 16);
		return IP6_HEAD;
	}
	ip[0] = 0x45;
	put16(ip + 2, IP_HEAD + TCP_HEAD);
	put16(ip + 6, 0x4000);
	ip[8] = 64;
	ip[9] = IPPROTO_TCP;
	memcpy(ip + 12, from->b + 12, 4);
	memcpy(ip + 16, to->b + 12, 4);
	return IP_HEAD;
}

static void send_op(const struct held *p, const struct ip_addr *client, const struct ip_addr *to, uint8_t *packet,
                    size_t len, struct hold_ops *out)
{
	struct hold_op op = { .kind = HOLD_SEND,
		              .from = p->from,
		              .client = *client,
		              .to = *to,
		              .service = p->service,
		              .packet = packet,
		              .len = len };
	vec_push(out, op);
}

/* An answer without data to the packet with this head. */
static void answer(const struct held *to, uint8_t flags, uint32_t seq, uint32_t ack, struct hold_ops *out)
{
	uint8_t *ip = xcalloc(1, IP6_HEAD + TCP_HEAD);
	size_t head = put_ip(ip, &to->head.dst, &to->head.src);
	struct hold_head h = { .proto = IPPROTO_TCP, .l4 = (uint16_t)head, .len = (uint16_t)(head + TCP_HEAD) };
	uint8_t *tcp = ip + head;
	put16(tcp, to->head.dport);
	put16(tcp + 2, to->head.sport);
	put32(tcp + 4, seq);
	put32(tcp + 8, ack);
	tcp[12] = TCP_HEAD / 4 << 4;
	tcp[13] = flags;
	finish(ip, &h, true);
	send_op(to, &to->head.src, &to->head.src, ip, h.len, out);
}

/* ---- proof --------------------------------------------------------------------------------------- */

static uint64_t client_of(const struct hold *h, const struct hold_head *p)
{
	struct {
		uint64_t secret;
		struct ip_addr src, dst;
		uint16_t sport, dport;
		uint32_t proto;
	} key = { h->secret, p->src, p->dst, p->sport, p->dport, p->proto };
	return hash64(&key, sizeof(key)) | 1;
}

static uint32_t wrong_ack(uint64_t client, uint32_t seq)
{
	return seq - (uint32_t)((client >> 20) % WRONG_BY);
}

/* Is the client there? It may have to be asked. drains: its reset may not come here. */
static bool proves(struct hold *h, const struct held *p, bool drains, int64_t now, struct hold_ops *out)
{
	uint64_t client = client_of(h, &p->head);
	if (!h->seen)
		h->seen = xcalloc(SEEN, sizeof(*h->seen));
	struct seen *s = &h->seen[(client >> 40) % SEEN];
	bool known = s->client == client && now - s->at < SEEN_NS;
	if (p->head.tcp & RST) {
		s->proved |= known && p->head.seq == wrong_ack(client, s->seq);
		return false;
	}
	if (known && s->seq == p->head.seq)
		return s->proved || (drains && p->head.proto == IPPROTO_TCP) || now - s->at >= HOLD_REPEAT_NS;
	*s = (struct seen){ .client = client, .seq = p->head.seq, .at = now };
	if (p->head.proto == IPPROTO_TCP)
		answer(p, SYN | ACK, (uint32_t)(client >> 8), wrong_ack(client, s->seq), out);
	return false;
}

/* ---- what waits ---------------------------------------------------------------------------------- */

static void lose(struct hold *h, const struct held *p, enum hold_loss loss)
{
	h->counts.refused += loss == HOLD_LATE;
	h->counts.full += loss == HOLD_FULL;
	h->counts.unready += loss == HOLD_UNREADY;
	if (h->on_loss)
		h->on_loss(h->arg, loss, p->from, &p->head);
}

static void pass_on(struct hold *h, struct held *p, struct hold_ops *out)
{
	send_op(p, &p->head.src, &p->head.dst, TAKE(p->packet), p->head.len, out);
	h->counts.passed++;
}

static void call(struct hold *h, uint64_t service, int64_t now, struct hold_ops *out)
{
	struct hold_op op = { .kind = HOLD_CALL, .service = service };
	size_t i = 0;
	while (i < h->called.len && h->called.data[i].service != service)
		i++;
	if (i < h->called.len && now - h->called.data[i].at < HOLD_CALL_NS)
		return;
	if (i == h->called.len)
		vec_push(&h->called, ((struct called){ .service = service }));
	h->called.data[i].at = now;
	vec_push(out, op);
}

size_t hold_waiting(const struct hold *h, uint64_t service)
{
	size_t n = 0;
	for (size_t i = 0; i < h->held.len; i++)
		n += h->held.data[i].service == service;
	return n;
}

static struct held *find(struct hold *h, const struct hold_head *p)
{
	for (size_t i = 0; i < h->held.len; i++) {
		const struct hold_head *x = &h->held.data[i].head;
		if (x->sport == p->sport && x->dport == p->dport && x->proto == p->proto &&
		    memcmp(&x->src, &p->src, sizeof(p->src)) == 0 && memcmp(&x->dst, &p->dst, sizeof(p->dst)) == 0)
			return &h->held.data[i];
	}
	return NULL;
}

static void keep(struct hold *h, struct held *p)
{
	struct held *old = find(h, &p->head);
	if (old) {
		p->since = old->since;
		free(old->packet);
		*old = *p;
	} else if (h->held.len < HOLD_MAX && hold_waiting(h, p->service) < HOLD_SERVICE_MAX) {
		vec_push(&h->held, *p);
	} else {
		lose(h, p, HOLD_FULL);
		return;
	}
	p->packet = NULL;
}

void hold_take(struct hold *h, const struct hold_packet *in, int64_t now, struct hold_ops *out)
{
	struct held p = { .from = in->from, .service = in->service, .since = now };
	if (!hold_parse(in->ip, in->len, &p.head))
		return;
	bool begins = p.head.proto == IPPROTO_UDP || (p.head.tcp & (SYN | ACK | RST)) == SYN;
	if (in->refuses && !in->serves) {
		if (begins && p.head.proto == IPPROTO_TCP)
			answer(&p, RST | ACK, 0, p.head.seq + 1, out);
		lose(h, &p, HOLD_UNREADY);
		return;
	}

	bool trusted = in->from != HOLD_OUTSIDE || in->at_once || in->serves;
	if (!begins && (trusted || !(p.head.tcp & RST)))
		return;
	if (!trusted && !find(h, &p.head) && !proves(h, &p, in->drains, now, out))
		return;
	if (!begins)
		return;
	p.packet = xmemdup(in->ip, p.head.len);
	finish(p.packet, &p.head, false);
	if (in->serves) {
		pass_on(h, &p, out);
	} else {
		keep(h, &p);
		call(h, in->service, now, out);
	}
	free(p.packet);
}

/* Removes those without a packet, and the calls that nobody waits for any more. */
static void tidy(struct hold *h)
{
	size_t n = 0;
	for (size_t i = 0; i < h->held.len; i++)
		if (h->held.data[i].packet)
			h->held.data[n++] = h->held.data[i];
	h->held.len = n;
	for (size_t i = h->called.len; i-- > 0;)
		if (!hold_waiting(h, h->called.data[i].service))
			vec_remove(&h->called, i);
}

void hold_release(struct hold *h, bool (*serves)(void *arg, uint64_t service), void *arg, struct hold_ops *out)
{
	for (size_t k = 0; k < h->called.len; k++) {
		uint64_t service = h->called.data[k].service;
		if (!serves(arg, service))
			continue;
		for (size_t i = 0; i < h->held.len; i++)
			if (h->held.data[i].service == service && h->held.data[i].packet)
				pass_on(h, &h->held.data[i], out);
	}
	tidy(h);
}

int64_t hold_step(struct hold *h, int64_t now, struct hold_ops *out)
{
	int64_t next = 0;
	for (size_t i = 0; i < h->held.len; i++) {
		struct held *p = &h->held.data[i];
		if (now - p->since < HOLD_NS)
			continue;
		if (p->head.proto == IPPROTO_TCP)
			answer(p, RST | ACK, 0, p->head.seq + 1, out);
		free(TAKE(p->packet));
		lose(h, p, HOLD_LATE);
	}
	tidy(h);
	for (size_t i = 0; i < h->called.len; i++) {
		call(h, h->called.data[i].service, now, out);
		int64_t at = h->called.data[i].at + HOLD_CALL_NS;
		next = next && next < at ? next : at;
	}
	return next;
}

/* ---- life ---------------------------------------------------------------------------------------- */

struct hold *hold_new(uint64_t secret)
{
	struct hold *h = XNEW(struct hold);
	h->secret = secret;
	return h;
}

void hold_on_loss(struct hold *h, hold_loss_fn fn, void *arg)
{
	h->on_loss = fn;
	h->arg = arg;
}

void hold_free(struct hold *h)
{
	if (!h)
		return;
	for (size_t i = 0; i < h->held.len; i++)
		free(h->held.data[i].packet);
	vec_fini(&h->held);
	vec_fini(&h->called);
	free(h->seen);
	free(h);
}

void hold_ops_fini(struct hold_ops *ops)
{
	for (size_t i = 0; i < ops->len; i++)
		free(ops->data[i].packet);
	vec_fini(ops);
}

struct hold_counts hold_counts(const struct hold *h)
{
	return h->counts;
}
