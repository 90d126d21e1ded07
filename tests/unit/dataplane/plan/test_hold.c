/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Who wakes a sleeping service, what waits for it, and for how long: by IPv4, then by IPv6. */
#include <stdio.h>
#include <netinet/in.h>

#include "base/os/clock.h"
#include "dataplane/plan/hold.h"
#include "tests/support/test.h"

enum { SYN = 2, RST = 4, ACK = 16 };
#define WEB 7

static struct hold *h;
static struct hold_ops ops;
static int64_t now;
static size_t ip_len; /* of an IP header */

static uint64_t told[HOLD_UNREADY + 1]; /* losses */

static void on_loss(void *, enum hold_loss loss, enum hold_from, const struct hold_head *p)
{
	assert_int_equal(p->dport, 80);
	told[loss]++;
}

static int setup(void **state)
{
	ip_len = *state ? 40 : 20;
	h = hold_new(42);
	hold_on_loss(h, on_loss, NULL);
	memset(told, 0, sizeof(told));
	now = 1000 * NS_PER_SEC;
	return 0;
}

static int teardown(void **)
{
	hold_free(h);
	hold_ops_fini(&ops);
	return 0;
}

static size_t make(uint8_t p[60], uint8_t proto, uint16_t sport, uint8_t flags, uint32_t seq)
{
	size_t n = proto == IPPROTO_TCP ? 20 : 8;
	uint8_t *l4 = p + ip_len;
	memset(p, 0, 60);
	if (ip_len == 20) {
		memcpy(p, (uint8_t[]){ 0x45, 0, 0, (uint8_t)(ip_len + n) }, 4);
		p[9] = proto;
		memcpy(p + 12, (uint8_t[]){ 10, 9, 0, 1, 10, 9, 0, 2 }, 8);
	} else {
		memcpy(p, (uint8_t[]){ 0x60, 0, 0, 0, 0, (uint8_t)n, proto }, 7);
		p[8] = p[24] = 0xfd;
		p[23] = 1;
		p[39] = 2;
	}
	memcpy(l4, (uint8_t[]){ (uint8_t)(sport >> 8), (uint8_t)sport, 0, 80 }, 4);
	for (int i = 0; i < 4 && proto == IPPROTO_TCP; i++)
		l4[4 + i] = (uint8_t)(seq >> (24 - 8 * i));
	if (proto == IPPROTO_TCP)
		l4[13] = flags;
	else
		l4[5] = 8;
	return ip_len + n;
}

/* Gives the holder a packet and returns what it does, as text: "send synack, call". */
static const char *take(struct hold_packet like, uint8_t proto, uint16_t sport, uint8_t flags, uint32_t seq)
{
	static char text[200];
	uint8_t p[60];
	like.len = make(p, proto, sport, flags, seq);
	like.ip = p;
	like.service = like.service ? like.service : WEB;
	hold_ops_fini(&ops);
	hold_take(h, &like, now, &ops);
	text[0] = '\0';
	for (size_t i = 0; i < ops.len; i++) {
		struct hold_head head = { 0 };
		bool sends = ops.data[i].kind == HOLD_SEND;
		assert_true(!sends || hold_parse(ops.data[i].packet, ops.data[i].len, &head));
		snprintf(text + strlen(text), sizeof(text) - strlen(text), "%s%s", i ? ", " : "",
		         !sends                      ? "call"
		         : head.tcp == (SYN | ACK)   ? "ask"
		         : head.proto == IPPROTO_UDP ? "send datagram"
		         : head.tcp == SYN           ? "send syn"
		                                     : "refuse");
	}
	return text;
}
#define SYN_FROM(like, port) take(like, IPPROTO_TCP, port, SYN, 1000)
#define DOES(text, ...) assert_string_equal(__VA_ARGS__, text)

static const struct hold_packet outside = { .from = HOLD_OUTSIDE }, host = { .from = HOLD_HOST },
				task = { .from = HOLD_TASK }, anybody = { .from = HOLD_OUTSIDE, .at_once = true };

static uint32_t asked(void)
{
	const uint8_t *p = ops.data[0].packet + ip_len + 8;
	return (uint32_t)p[0] << 24 | (uint32_t)p[1] << 16 | (uint32_t)p[2] << 8 | p[3];
}

static void test_who_wakes(void **)
{
	DOES("call", SYN_FROM(host, 1));
	DOES("", SYN_FROM(task, 2)); /* has been called just now */
	assert_int_equal(hold_waiting(h, WEB), 2);
	now += HOLD_CALL_NS;
	DOES("call", SYN_FROM(anybody, 3));
	DOES("ask", SYN_FROM(outside, 4));
	assert_int_equal(hold_waiting(h, WEB), 3);
	DOES("", take(host, IPPROTO_TCP, 1, ACK, 1000));
	DOES("", take(host, IPPROTO_TCP, 1, RST, 1000));
}

/* A socket resets what we ask with the same number and repeats its SYN. */
static void test_a_client_proves_itself(void **)
{
	DOES("ask", SYN_FROM(outside, 1));
	uint32_t ack = asked();
	assert_true((int32_t)(ack - 1000) <= 0); /* or the client would take it */
	DOES("", SYN_FROM(outside, 1));          /* repeated at once, by whomever */
	DOES("", take(outside, IPPROTO_TCP, 1, RST, ack + 1));
	DOES("", SYN_FROM(outside, 1));
	DOES("", take(outside, IPPROTO_TCP, 1, RST, ack));
	assert_int_equal(hold_waiting(h, WEB), 0); /* a scanner's machine resets, too */
	DOES("call", SYN_FROM(outside, 1));
	assert_int_equal(hold_waiting(h, WEB), 1);
}

/* The reset goes to the draining task, like any packet that begins no flow. */
static void test_no_reset_is_needed_while_a_task_drains(void **)
{
	struct hold_packet draining = { .from = HOLD_OUTSIDE, .drains = true };
	DOES("ask", SYN_FROM(draining, 1));
	DOES("ask", SYN_FROM(draining, 2));
	DOES("", take(draining, IPPROTO_UDP, 3, 0, 0));
	DOES("", take(draining, IPPROTO_UDP, 3, 0, 0));
	assert_int_equal(hold_waiting(h, WEB), 0); /* a scan wakes nothing */
	DOES("call", SYN_FROM(draining, 1));
}

static void test_a_repetition_is_a_proof(void **)
{
	DOES("ask", SYN_FROM(outside, 1));
	DOES("", take(outside, IPPROTO_UDP, 2, 0, 0));
	now += NS_PER_SEC;
	DOES("ask", take(outside, IPPROTO_TCP, 1, SYN, 2000)); /* another connection */
	DOES("call", take(outside, IPPROTO_UDP, 2, 0, 0));
	now += NS_PER_SEC;
	DOES("call", take(outside, IPPROTO_TCP, 1, SYN, 2000));
	now += 90 * NS_PER_SEC;
	DOES("", take(outside, IPPROTO_UDP, 3, 0, 0));
	now += 90 * NS_PER_SEC;
	DOES("", take(outside, IPPROTO_UDP, 3, 0, 0)); /* too long ago */
}

static bool serves(void *arg, uint64_t service)
{
	return service == *(uint64_t *)arg;
}

static void test_it_goes_on(void **)
{
	uint64_t web = WEB, other = WEB + 1;
	struct hold_packet for_other = { .from = HOLD_HOST, .service = other };
	DOES("call", SYN_FROM(host, 1));
	DOES("", SYN_FROM(host, 1)); /* takes the place of the first */
	DOES("", take(task, IPPROTO_UDP, 1, 0, 0));
	DOES("call", SYN_FROM(for_other, 1 + 1));
	hold_ops_fini(&ops);
	hold_release(h, serves, &web, &ops);
	assert_int_equal(ops.len, 2);
	assert_int_equal(ops.data[1].from, HOLD_TASK);
	assert_int_equal(hold_waiting(h, WEB), 0);
	assert_int_equal(hold_waiting(h, other), 1);
	struct hold_packet late = { .from = HOLD_OUTSIDE, .serves = true };
	DOES("send syn", SYN_FROM(late, 9)); /* was on its way when the first task began to serve */
	assert_int_equal(hold_counts(h).passed, 3);
}

static void test_it_is_refused_in_the_end(void **)
{
	DOES("call", SYN_FROM(host, 1));
	DOES("", take(host, IPPROTO_UDP, 2, 0, 0));
	int64_t end = now + HOLD_NS, calls = 0;
	hold_ops_fini(&ops);
	for (int64_t at = hold_step(h, now, &ops); at; at = hold_step(h, now, &ops)) {
		assert_true(at > now);
		now = at;
		calls += ops.len;
		hold_ops_fini(&ops);
	}
	assert_int_equal(now, end);
	assert_int_equal(calls, 29); /* once a second */
	assert_int_equal(ops.len, 1);
	assert_int_equal(ops.data[0].packet[ip_len + 13], RST | ACK);
	assert_int_equal(ops.data[0].packet[ip_len + 11], (1000 + 1) & 0xff);
	assert_int_equal(hold_counts(h).refused, 2);
	assert_int_equal(told[HOLD_LATE], 2);
	assert_int_equal(hold_waiting(h, WEB), 0);
}

static void test_bounds(void **)
{
	for (unsigned i = 0; i < 3 * HOLD_MAX; i++) {
		struct hold_packet p = { .from = HOLD_OUTSIDE,
			                 .at_once = true,
			                 .service = WEB + i / (2 * HOLD_SERVICE_MAX) };
		(void)SYN_FROM(p, (uint16_t)i);
	}
	size_t all = 0;
	for (uint64_t s = WEB; s < WEB + 6; s++) {
		assert_true(hold_waiting(h, s) <= HOLD_SERVICE_MAX);
		all += hold_waiting(h, s);
	}
	assert_int_equal(all, HOLD_MAX);
	assert_int_equal(hold_counts(h).full, 2 * HOLD_MAX);
	assert_int_equal(told[HOLD_FULL], 2 * HOLD_MAX);
	/* SYNs of clients that are not there take no room. */
	for (unsigned i = 0; i < 100000; i++)
		(void)take(outside, IPPROTO_TCP, (uint16_t)i, SYN, i);
	assert_int_equal(hold_counts(h).full, 2 * HOLD_MAX);
}

/* Extension headers may stand before the ports; fragments and lengths that lie are not held. */
static void test_extension_headers(void **)
{
	struct hold_head out;
	uint8_t p[68] = { 0x60, [5] = 28, [6] = IPPROTO_DSTOPTS, [40] = IPPROTO_TCP, [42] = 1, [43] = 4 };
	p[50] = 80;
	p[61] = SYN;
	assert_true(hold_parse(p, sizeof(p), &out));
	assert_int_equal(out.l4, 48);
	assert_int_equal(out.dport, 80 << 8);
	assert_int_equal(out.tcp, SYN);
	assert_false(hold_parse(p, sizeof(p) - 1, &out));
	p[41] = 255;
	assert_false(hold_parse(p, sizeof(p), &out));
	p[41] = 0;
	p[6] = IPPROTO_FRAGMENT;
	assert_false(hold_parse(p, sizeof(p), &out));
}

#define OVER(six, test) { #test six, test, setup, teardown, six[0] ? (void *)six : NULL }
#define BOTH(test) OVER("", test), OVER(" by IPv6", test)

int main(void)
{
	const struct CMUnitTest tests[] = {
		BOTH(test_who_wakes),
		BOTH(test_a_client_proves_itself),
		BOTH(test_no_reset_is_needed_while_a_task_drains),
		BOTH(test_a_repetition_is_a_proof),
		BOTH(test_it_goes_on),
		BOTH(test_it_is_refused_in_the_end),
		BOTH(test_bounds),
		cmocka_unit_test(test_extension_headers),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
