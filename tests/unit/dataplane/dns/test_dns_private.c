/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Names below .internal and SRV records in zones, and records and forwarded domains in the resolver's process. */
#include <ldns/ldns.h>

#include "tests/support/resolver_world.h"

/* ---- zones ---- */

static const struct dp_network blue = { .name = (char *)"blue", .subnet6 = (char *)"fd00:1::/64" };
static const service_id nobody;

static void expect(struct dns_zone *z, const char *name, const char *want)
{
	CLEAN_BUF struct buf got = { 0 };
	char text[IP_ADDR_TEXT_MAX];
	struct dns_found f;

	if (dns_lookup_from(&z, 1, &nobody, name, &f) == DNS_UNKNOWN)
		buf_puts(&got, "unknown");
	for (size_t i = 0; i < f.n; i++)
		buf_printf(&got, "%s%s", i ? " " : "", ip_addr_format(&f.ips[i], text));
	if (!streq(buf_str(&got), want))
		fail_msg("%s: '%s', not '%s'", name, buf_str(&got), want);
}

static struct dp_service service(const char *name, const char *stack, const char *vip)
{
	struct dp_service s = { .name = (char *)name, .stack = (char *)stack, .vip = (char *)vip };
	mesh_id_set(s.id.s, name);
	return s;
}

static void each_name_below_internal_has_one_service(void **)
{
	char *short_name[] = { (char *)"web" }, *taken[] = { (char *)"db.shop.internal" };
	char *peer[] = { (char *)"nas.vpn.internal" };
	struct dp_service s[] = {
		service("Shop_web", "Shop", "10.0.1.2"), service("web", NULL, "10.0.1.3"),
		service("shop_db", "shop", "10.0.1.4"),  service("proxy", NULL, "10.0.1.5"),
		service("vpn:nas", NULL, "10.0.1.6"),    service("vpn_nas", "vpn", "10.0.1.7"),
		service("web_tasks", "web", "10.0.1.8"),
	};
	s[0].aliases = (struct str_list){ short_name, 1 };
	s[3].aliases = (struct str_list){ taken, 1 };
	s[4].aliases = (struct str_list){ peer, 1 };
	const struct dp_service *all[] = { &s[0], &s[1], &s[2], &s[3], &s[4], &s[5], &s[6] };
	const struct dp_endpoint task = { .service = s[1].id, .addr = (char *)"10.0.1.9", .state = DP_SERVING };
	struct dns_zone *z = dns_zone_new(
		&(struct dns_zone_in){ &blue, all, ARRAY_SIZE(all), (const struct dp_endpoint *[]){ &task }, 1 });

	expect(z, "web.shop.internal", "10.0.1.2");
	expect(z, "web.internal", "10.0.1.3");
	expect(z, "db.shop.internal", "10.0.1.5");
	expect(z, "nas.vpn.internal", "10.0.1.6");
	expect(z, "tasks.web.internal", "10.0.1.8");
	expect(z, "vpn:nas.internal", "unknown");
	expect(z, "shop.internal", "unknown");
	expect(z, "metadata.web.internal", "unknown");
	dns_zone_free(z);
}

static ldns_pkt *srv_answer(struct dns_zone *z, const char *name, size_t limit)
{
	static uint8_t out[DNS_TCP_MAX];
	CLEAN_VEC struct dns_srvs all = { 0 };
	uint8_t msg[512];
	struct dns_query q;
	struct dns_found f;
	ldns_pkt *p;

	assert_int_equal(dns_query_parse(msg, make_query(msg, 1, name, DNS_SRV), &q), DNS_NOERROR);
	assert_int_equal(dns_lookup_srv(&z, 1, &nobody, name, &f, &all), DNS_FOUND);
	size_t n = dns_build_srv(msg, &q, &all, limit, out);
	assert_true(n <= limit);
	assert_int_equal(ldns_wire2pkt(&p, out, n), LDNS_STATUS_OK);
	return p;
}

static void expect_counts(struct dns_zone *z, const char *name, size_t limit, const char *want)
{
	ldns_pkt *p = srv_answer(z, name, limit);
	CLEAN_FREE char *got =
		xasprintf("%u+%u%s", ldns_pkt_ancount(p), ldns_pkt_arcount(p), ldns_pkt_tc(p) ? " truncated" : "");
	ldns_pkt_free(p);
	assert_string_equal(got, want);
}

static void srv_records_list_the_tasks_that_serve(void **)
{
	const struct dp_service web = service("web", NULL, "10.0.1.2");
	const struct dp_endpoint e[] = {
		{ { "a" },
		  .service = web.id,
		  .addr = (char *)"10.0.1.5",
		  .state = DP_SERVING,
		  .listens = (char *)"80 81" },
		{ { "b" },
		  .service = web.id,
		  .addr = (char *)"10.0.1.6",
		  .state = DP_SERVING,
		  .listens = (char *)"80" },
		{ { "c" },
		  .service = web.id,
		  .addr = (char *)"10.0.1.7",
		  .state = DP_DRAINING,
		  .listens = (char *)"80" },
	};
	const struct dp_endpoint *all[] = { &e[0], &e[1], &e[2] };
	struct dns_zone *z =
		dns_zone_new(&(struct dns_zone_in){ &blue, (const struct dp_service *[]){ &web }, 1, all, 3 });

	/* The question ends at 21, an SRV record has 34 bytes, and the addresses of a target have 44. */
	expect_counts(z, "web", 512, "3+4");
	expect_counts(z, "web", 21 + 3 * 34 + 2 * 44 - 1, "3+2");
	expect_counts(z, "web", 21 + 3 * 34 - 1, "2+0 truncated");
	expect(z, "c.web.internal", "10.0.1.7");
	expect(z, "d.web.internal", "unknown");
	dns_zone_free(z);
}

static void members_have_srv_records_before_they_run(void **)
{
	struct str_pair port = { (char *)"_peer._tcp", (char *)"2380" };
	char *alias[] = { (char *)"kv.example" };
	struct dp_service db = service("kv_db", "kv", "10.0.1.2");
	db.stateful = true;
	db.srv = (struct str_map){ &port, 1 };
	db.aliases = (struct str_list){ alias, 1 };
	const struct dp_member m[] = { { .service = db.id, .name = (char *)"DB-1", .addr = (char *)"10.0.1.5" },
		                       { .service = db.id, .name = (char *)"db.2", .addr = (char *)"10.0.1.6" } };
	const struct dp_endpoint e = {
		{ "a" }, .service = db.id, .addr = m[0].addr, .runs = true, .listens = (char *)"80"
	};
	struct dns_zone *z = dns_zone_new(&(struct dns_zone_in){ &blue, (const struct dp_service *[]){ &db }, 1,
	                                                         (const struct dp_endpoint *[]){ &e }, 1,
	                                                         (const struct dp_member *[]){ &m[0], &m[1] }, 2 });
	struct dns_srvs none = { 0 };
	struct dns_found f;

	expect_counts(z, "_peer._tcp.db.kv.internal", 512, "2+4");
	expect_counts(z, "_peer._tcp.kv.example", 512, "2+4");
	expect_counts(z, "db.kv.internal", 512, "1+2");
	expect(z, "db-1.db.kv.internal", "10.0.1.5");
	expect(z, "db-2.db.kv.internal", "10.0.1.6");
	assert_int_equal(dns_lookup_srv(&z, 1, &nobody, "_other._tcp.db.kv.internal", &f, &none), DNS_ABSENT);
	assert_int_equal(dns_lookup_srv(&z, 1, &nobody, "_other._tcp.kv.example", &f, &none), DNS_UNKNOWN);
	dns_zone_free(z);
}

/* ---- the resolver ---- */

static void set_table(const char *domain)
{
	char *address[] = { (char *)"192.0.2.7" };
	struct dp_record record = { .name = (char *)"nas.corp.test", .addresses = { address, 1 } };
	struct dp_name_server server = { .address = w.up };
	struct dp_forward forward = { .domain = (char *)domain, .servers = { &server, 1 } };
	dns_server_set_table(w.s, &(struct dp_dns){ .records = { &record, 1 }, .forwards = { &forward, 1 } });
}

static void expect_forwarded(const uint8_t *query, size_t n, uint8_t last)
{
	uint8_t m[512];
	struct reply r;

	assert_int_equal(send(w.client, query, n, 0), n);
	struct asked a = upstream_read();
	upstream_send(&a, m, upstream_answer(&a, m, 0, last));
	read_reply(&r);
	assert_int_equal(r.answers, 1);
	assert_int_equal(r.m[r.n - 1], last);
}

static void a_peer_on_internal_networks_reaches_other_servers(void **)
{
	struct dns_task t = task_on("inner", NULL);
	uint8_t m[512];

	FILE *conf = fopen(w.conf, "we");
	assert_non_null(conf);
	fprintf(conf, "nameserver %s\n", w.up);
	assert_int_equal(fclose(conf), 0);
	dns_server_set_zone(w.s, "inner", make_zone("10.0.1.2", true));
	set_table("corp.test");
	dns_server_set_task(w.s, &t, -1, -1);
	assert_int_equal(ask(1, "wiki.corp.test").rcode, DNS_NXDOMAIN);
	assert_int_equal(ask(2, "www.example").rcode, DNS_NXDOMAIN);
	assert_true(upstream_silent());

	t.peer = true;
	dns_server_set_task(w.s, &t, -1, -1);
	expect_forwarded(m, make_query(m, 3, "wiki.corp.test", DNS_A), 3);
	expect_forwarded(m, make_query(m, 4, "www.example", DNS_A), 4);
}

/* The task's own server is a socket that must hear nothing. */
static void no_spelling_of_a_name_leaves_its_domain(void **)
{
	struct sockaddr_in at = { 0 };
	CLEAN_CLOSE int other = bound(SOCK_DGRAM, &at);
	CLEAN_FREE char *own = xasprintf("127.0.0.1#%u", ntohs(at.sin_port));
	uint8_t m[512];

	serve(own, "blue");
	set_table("corp.test");
	expect_forwarded(m, make_query(m, 1, "Wiki.CORP.test", DNS_A), 1);

	size_t n = make_query(m, 2, "a-b.corp.test", DNS_A);
	m[14] = '.';
	expect_forwarded(m, n, 2);
	assert_int_equal(recv(other, m, sizeof(m), MSG_DONTWAIT), -1);
}

static void the_next_resolver_gets_the_table(void **)
{
	uint8_t m[512];
	serve(w.up, "blue");
	set_table("corp.test");
	assert_string_equal(ask(1, "nas.corp.test").ip, "192.0.2.7");

	assert_int_equal(kill(stop_resolver(), SIGKILL), 0);
	assert_string_equal(ask(2, "nas.corp.test").ip, "192.0.2.7");
	expect_forwarded(m, make_query(m, 3, "wiki.corp.test", DNS_A), 3);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_name_below_internal_has_one_service),
		cmocka_unit_test(srv_records_list_the_tasks_that_serve),
		cmocka_unit_test(members_have_srv_records_before_they_run),
		cmocka_unit_test(a_peer_on_internal_networks_reaches_other_servers),
		cmocka_unit_test(no_spelling_of_a_name_leaves_its_domain),
		cmocka_unit_test(the_next_resolver_gets_the_table),
	};
	return cmocka_run_group_tests(tests, setup, teardown);
}
