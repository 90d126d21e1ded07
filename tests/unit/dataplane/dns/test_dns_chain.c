/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which addresses of an answer count for a rule, and how an answer is cut. ldns writes the answers. */
#include <ldns/ldns.h>

#include "base/core/mem.h"
#include "dataplane/parts/dns/chain.h"
#include "dataplane/parts/dns/targets.h"
#include "tests/support/dns_query.h"
#include "tests/support/test.h"

static struct dns_query q;
static uint8_t msg[DNS_UDP_MAX];

/* Writes an answer to msg, and returns its length. A record after "+" is an additional one. */
#define ANSWER(name, type, ...) answer(name, type, (const char *const[]){ __VA_ARGS__, NULL })
static size_t answer(const char *name, uint16_t type, const char *const *records)
{
	ldns_pkt *p;
	CLEAN_FREE uint8_t *wire = NULL;
	size_t n = make_query(msg, 7, name, type);
	assert_int_equal(dns_query_parse(msg, n, &q), DNS_NOERROR);
	assert_int_equal(ldns_wire2pkt(&p, msg, n), LDNS_STATUS_OK);

	ldns_pkt_set_qr(p, true);
	for (; *records; records++) {
		bool additional = **records == '+';
		ldns_rr *rr;
		assert_int_equal(ldns_rr_new_frm_str(&rr, *records + additional, 60, NULL, NULL), LDNS_STATUS_OK);
		ldns_pkt_push_rr(p, additional ? LDNS_SECTION_ADDITIONAL : LDNS_SECTION_ANSWER, rr);
	}
	assert_int_equal(ldns_pkt2wire(&wire, p, &n), LDNS_STATUS_OK);
	ldns_pkt_free(p);
	memcpy(msg, wire, n);
	return n;
}

static void expect_chain(size_t n, const char *names, const char *addresses)
{
	CLEAN_CHAIN struct dns_chain c = dns_chain_of(msg, n, &q);
	CLEAN_STRS struct str_list addrs = { 0 };
	CLEAN_BUF struct buf got_names = { 0 };
	CLEAN_BUF struct buf got_addrs = { 0 };
	char text[IP_ADDR_TEXT_MAX];

	VEC_EACH(&c.addrs, const struct ip_addr, a)
		strs_add(&addrs, ip_addr_format(a, text));
	strs_put(&got_names, &c.names, " ");
	strs_put(&got_addrs, &addrs, " ");
	assert_string_equal(buf_str(&got_names), names);
	assert_string_equal(buf_str(&got_addrs), addresses);
}

static void test_only_the_end_of_the_chain_counts(void **)
{
	expect_chain(ANSWER("evil.test", DNS_A, "evil.test. CNAME api.pay.test.", "api.pay.test. A 192.0.2.1",
	                    "evil.test. A 192.0.2.66", "other.test. A 192.0.2.67", "+api.pay.test. A 192.0.2.68"),
	             "evil.test api.pay.test", "192.0.2.1");
	expect_chain(ANSWER("evil.test", DNS_A, "other.test. CNAME api.pay.test.", "evil.test. A 192.0.2.66"),
	             "evil.test", "192.0.2.66");
}

static void test_the_records_may_have_any_order(void **)
{
	expect_chain(ANSWER("a.test", DNS_AAAA, "C.test. AAAA 2001:db8::1", "b.test. CNAME c.test.",
	                    "a.test. CNAME b.test."),
	             "a.test b.test c.test", "2001:db8::1");
}

static void test_a_circle_leads_to_no_address(void **)
{
	size_t n = ANSWER("a.test", DNS_A, "a.test. CNAME b.test.", "b.test. CNAME a.test.", "a.test. A 192.0.2.1");
	CLEAN_CHAIN struct dns_chain c = dns_chain_of(msg, n, &q);
	assert_int_equal(c.addrs.len, 0);
}

static void test_the_addresses_beside_srv_records_count(void **)
{
	expect_chain(ANSWER("_db._tcp.shop.test", DNS_SRV, "_db._tcp.shop.test. SRV 0 0 5432 db1.cloud.test.",
	                    "+db1.cloud.test. A 192.0.2.1", "+other.test. A 192.0.2.66"),
	             "_db._tcp.shop.test", "192.0.2.1");
}

static void test_a_target_stands_for_a_name_of_one_service_until_its_time(void **)
{
	CLEAN_FREE struct dns_targets *all = XNEW(struct dns_targets);
	CLEAN_STRS struct str_list names = { 0 };
	const service_id pay = { "pay" }, other = { "other" };

	dns_target_note(all, &pay, "edge.cdn.test", "api.pay.test", 100);
	dns_target_names(all, &other, "edge.cdn.test", 99, &names);
	dns_target_names(all, &pay, "edge.cdn.test", 100, &names);
	assert_int_equal(names.n, 0);
	dns_target_names(all, &pay, "edge.cdn.test", 99, &names);
	assert_int_equal(names.n, 1);
	assert_string_equal(names.v[0], "api.pay.test");
}

static void test_a_cut_answer_keeps_whole_records(void **)
{
	size_t n = ANSWER("a.test", DNS_A, "a.test. A 192.0.2.1", "a.test. A 192.0.2.2", "+b.test. A 192.0.2.3");

	n = dns_cut(&q, msg, n, n - 1);
	assert_false(msg[2] & 2);
	assert_int_equal(dns_get16(msg + 10), 0);
	expect_chain(n, "a.test", "192.0.2.1 192.0.2.2");

	n = dns_cut(&q, msg, n, n - 1);
	assert_true(msg[2] & 2);
	assert_int_equal(dns_get16(msg + 6), 1);
	expect_chain(n, "a.test", "192.0.2.1");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_only_the_end_of_the_chain_counts),
		cmocka_unit_test(test_the_records_may_have_any_order),
		cmocka_unit_test(test_a_circle_leads_to_no_address),
		cmocka_unit_test(test_the_addresses_beside_srv_records_count),
		cmocka_unit_test(test_a_target_stands_for_a_name_of_one_service_until_its_time),
		cmocka_unit_test(test_a_cut_answer_keeps_whole_records),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
