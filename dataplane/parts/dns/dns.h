/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the DNS messages a resolver reads and writes, as pure functions over bytes: queries of tasks, our
 *         answers, and answers of upstream resolvers (checked and measured, passed on as they are).
 * Errors: foreign bytes are bounded; a message that cannot be answered gives DNS_DROP, one that can gives
 *         the response code to answer with.
 * Units:  times to live in seconds; names as lower case text without the last dot.
 */
#pragma once

#include "dataplane/parts/dns/zone.h"

#define DNS_PORT 53
#define DNS_WIRE_MAX 255 /* a name in a message */
#define DNS_UDP_MIN 512  /* what every client takes */
#define DNS_UDP_MAX 4096
#define DNS_OPT_SIZE 11 /* our OPT record */
#define DNS_TCP_MAX 65535

enum dns_rcode {
	DNS_NOERROR = 0,
	DNS_FORMERR = 1,
	DNS_SERVFAIL = 2,
	DNS_NXDOMAIN = 3,
	DNS_NOTIMP = 4,
	DNS_REFUSED = 5,
	DNS_BADVERS = 16,
};
#define DNS_DROP (-1)

enum dns_type { DNS_A = 1, DNS_CNAME = 5, DNS_PTR = 12, DNS_AAAA = 28, DNS_SRV = 33, DNS_OPT = 41, DNS_ANY = 255 };

struct dns_query {
	uint16_t id, flags, type, class;
	uint8_t wire[DNS_WIRE_MAX + 1]; /* the name as in the message, lower case */
	size_t wire_len;
	char name[DNS_WIRE_MAX + 1]; /* as text; empty for the root and for names with odd bytes in a label */
	size_t question_len;         /* name, type and class in the message, from byte 12 */
	bool edns, dnssec_ok;
	bool exists;        /* The cluster has addresses under the name, whatever other servers say. */
	bool is_record;     /* The addresses in its answer are those of a record of the cluster. */
	uint16_t udp_size;  /* what the client takes over UDP, DNS_UDP_MIN..DNS_UDP_MAX */
	const char *target; /* That record has the addresses of this outside name. It is borrowed, and may be NULL. */
};

/* Parses a query. Returns DNS_NOERROR; or the response code to answer with, by dns_build and q; or DNS_DROP. */
[[nodiscard]] int dns_query_parse(const uint8_t *msg, size_t n, struct dns_query *q);

/*
 * Writes the answer to q, whose message is msg, and returns its length (at most limit, at least 12 + question).
 * found may be NULL: no records. rot picks the first of several addresses. Sets TC when limit is too small.
 */
size_t dns_build(const uint8_t *msg, const struct dns_query *q, int rcode, const struct dns_found *found, unsigned rot,
                 size_t limit, uint8_t *out);
/* The same with SRV records. The addresses of their targets follow as far as there is room. */
size_t dns_build_srv(const uint8_t *msg, const struct dns_query *q, const struct dns_srvs *all, size_t limit,
                     uint8_t *out);

/* Returns the length of the name in a message; 0 when a label or the name is too long. */
size_t dns_name_to_wire(const char *text, uint8_t wire[DNS_WIRE_MAX]);

/* "5.1.0.10.in-addr.arpa" and the ip6.arpa form to an address; false for any other name. */
bool dns_reverse_parse(const char *name, struct ip_addr *out);

/* ---- other resolvers: an OPT record is between two ends (RFC 6891), so theirs and the clients' stay with us ---- */

#define DNS_ASK_MAX (12 + DNS_WIRE_MAX + 4 + 11)
/* Writes the query for another resolver: the question of q, whose message is msg. edns: adds an OPT record. */
size_t dns_ask_build(const uint8_t *msg, const struct dns_query *q, bool edns, uint8_t out[DNS_ASK_MAX]);
/* Makes out the query q with q->target as its name, and writes its message. False: the target is no name. */
bool dns_query_of_target(const struct dns_query *q, struct dns_query *out, uint8_t msg[DNS_ASK_MAX]);

#define DNS_TTLS_MAX 64
struct dns_response {
	uint16_t id;
	int rcode;
	bool truncated, cacheable;
	bool lame;                       /* It is empty, from a server that is neither authoritative nor recursive. */
	size_t len;                      /* up to its OPT record; 12: nothing but its code and truncated is of use */
	uint16_t additional;             /* records before that one */
	uint32_t ttl;                    /* the smallest; for a negative answer from its SOA */
	uint16_t ttl_offs[DNS_TTLS_MAX]; /* where the times to live stand */
	size_t n_ttls;
};
/* MESH_E_PROTOCOL when it is malformed or not an answer to q's question. The id is the caller's to compare. */
[[nodiscard]] int dns_response_parse(const uint8_t *msg, size_t n, const struct dns_query *q, struct dns_response *r);
/*
 * Makes the answer to q from another resolver's answer: n bytes at msg, without an OPT record. client is q's message:
 * the answer gets its id, the letter case of its question and, if it had an OPT record and limit leaves room, one of
 * ours. Returns the length.
 */
size_t dns_readdress(const uint8_t *client, const struct dns_query *q, uint8_t *msg, size_t n, size_t limit);

/*
 * Shortens another resolver's answer to the whole records that fit into limit bytes, and returns its length. It is marked as
 * truncated unless only additional records are left out (RFC 2181, 9).
 */
size_t dns_cut(const struct dns_query *q, uint8_t *msg, size_t n, size_t limit);

/* A name is empty where that of a question would be. */
struct dns_record {
	bool additional; /* Otherwise it is in the answer section. */
	uint16_t type;
	uint32_t ttl;
	char owner[DNS_WIRE_MAX + 1];
	char target[DNS_WIRE_MAX + 1]; /* of CNAME and SRV */
	struct ip_addr addr;           /* of A and AAAA */
};
/* Walks the records of those four types in an answer to q. */
struct dns_records {
	const uint8_t *msg;
	size_t n, at;
	unsigned next, authority, additional, end; /* These are indexes of records. */
};
struct dns_records dns_records_of(const uint8_t *msg, size_t n, const struct dns_query *q);
/* False: there is no more, or the rest is malformed. */
bool dns_next_record(struct dns_records *a, struct dns_record *out);

static inline bool dns_asks_address(const struct dns_query *q)
{
	return q->type == DNS_A || q->type == DNS_AAAA;
}

static inline uint16_t dns_get16(const uint8_t *p)
{
	return (uint16_t)(p[0] << 8 | p[1]);
}
static inline uint32_t dns_get32(const uint8_t *p)
{
	return (uint32_t)dns_get16(p) << 16 | dns_get16(p + 2);
}
static inline void dns_put16(uint8_t *p, unsigned v)
{
	p[0] = (uint8_t)(v >> 8);
	p[1] = (uint8_t)v;
}
static inline void dns_put32(uint8_t *p, uint32_t v)
{
	dns_put16(p, v >> 16);
	dns_put16(p + 2, v & 0xffff);
}
