/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A task's question: parsed, looked up, and answered over UDP and TCP. Our own parser must accept the answer. */
#include <stdint.h>
#include <stdlib.h>

#include "base/core/mem.h"
#include "dataplane/parts/dns/table.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static struct dns_zone *fuzz_zone(void)
{
	static char *names[] = { (char *)"web.1.aaa" };
	struct dp_network net = { .name = (char *)"blue", .subnet = (char *)"10.0.1.0/24" };
	static struct str_pair port = { (char *)"_http._tcp", (char *)"80" };
	struct dp_service web = {
		.id = { "web" }, .name = (char *)"web", .vip = (char *)"10.0.1.2", .srv = { &port, 1 }
	};
	struct dp_endpoint e = { .task = { "aaa" },
		                 .service = web.id,
		                 .listens = (char *)"80 81",
		                 .addr = (char *)"10.0.1.5",
		                 .state = DP_SERVING,
		                 .names = { names, 1 } };
	const struct dp_service *s[] = { &web };
	const struct dp_endpoint *es[] = { &e };
	return dns_zone_new(&(struct dns_zone_in){ &net, s, 1, es, 1 });
}

static void try_srv(struct dns_zone *zone, const uint8_t *p, const struct dns_query *q)
{
	static const service_id nobody;
	CLEAN_VEC struct dns_srvs all = { 0 };
	CLEAN_FREE uint8_t *out = malloc(q->udp_size);
	struct dns_found service;
	struct dns_response r;

	(void)dns_lookup_srv(&zone, 1, &nobody, q->name, &service, &all);
	size_t len = dns_build_srv(p, q, &all, q->udp_size, out);
	if (len > q->udp_size || dns_response_parse(out, len, q, &r) != 0)
		abort();
}

/* The only domain is "test". */
static void try_forward(const struct dns_query *q)
{
	CLEAN_FREE struct dns_table *t = xcalloc(1, sizeof(*t) + sizeof(*t->forwards));
	t->n_forwards = 1;
	t->forwards->wire_len = dns_name_to_wire("test", t->forwards->wire);
	bool found = dns_table_forward(t, q);
	if (*q->name && found != dp_name_is_in(q->name, "test"))
		abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	static struct dns_zone *zone;
	static uint8_t tcp[DNS_TCP_MAX];
	struct dns_query q;
	struct dns_found found = { 0 };
	struct dns_response r;
	struct ip_addr ip;
	if (!zone)
		zone = fuzz_zone();
	int rcode = dns_query_parse(p, n, &q);
	if (rcode == DNS_DROP)
		return 0;
	if (dns_reverse_parse(q.name, &ip))
		(void)dns_lookup_ptr(&zone, 1, &ip, &found);
	else
		(void)dns_lookup(&zone, 1, q.name, &found);
	if (q.udp_size < DNS_UDP_MIN || q.udp_size > DNS_UDP_MAX)
		abort();
	/* An exact size, so that a sanitizer finds writes after the end. */
	uint8_t *out = malloc(q.udp_size);
	size_t len = dns_build(p, &q, rcode, &found, 3, q.udp_size, out);
	if (len > q.udp_size || (rcode == DNS_NOERROR && dns_response_parse(out, len, &q, &r) != 0))
		abort();
	len = dns_build(p, &q, rcode, &found, 3, sizeof(tcp), tcp);
	if (len > sizeof(tcp))
		abort();
	free(out);
	if (rcode == DNS_NOERROR) {
		try_srv(zone, p, &q);
		try_forward(&q);
	}
	return 0;
}
