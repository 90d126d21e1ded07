/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   answers of upstream resolvers, kept for their time to live. Bounded: 4 x 1024 answers of at most
 *         DNS_CACHED_MAX bytes, without OPT records; a full set gives up its oldest.
 * Time:   a parameter, monotonic seconds.
 */
#pragma once

#include "base/core/id.h"
#include "dataplane/parts/dns/dns.h"

#define DNS_CACHED_MAX (DNS_UDP_MAX - 11) /* dns_readdress finds room */

struct dns_cache;

/* The service that last got a cached answer, and when. The caller writes it, and each new answer begins with zeros. */
struct dns_given {
	service_id service;
	uint32_t at_s;
};

struct dns_cache *dns_cache_new(void);
void dns_cache_free(struct dns_cache *c);
/*
 * The key: question and the flags that change the answer (RD, AD, CD, DO), and scope, which tells apart
 * tasks that ask different resolvers.
 */
void dns_cache_put(struct dns_cache *c, const struct dns_query *q, uint64_t scope, const uint8_t *msg, size_t n,
                   const struct dns_response *r, int64_t now_s);
/*
 * Writes the answer with the remaining times to live into out (DNS_CACHED_MAX bytes), for dns_readdress; 0 = not there.
 * given may be NULL; with an answer, *given points into the cache until the next call.
 */
size_t dns_cache_get(struct dns_cache *c, const struct dns_query *q, uint64_t scope, int64_t now_s, uint8_t *out,
                     struct dns_given **given);
