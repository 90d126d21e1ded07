/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: probes between nodes (bpf/abi.h, struct abi_probe): the answer is cut to the shortest length, and only nodes
 *       are answered.
 */
#pragma once

#include "tests/bpf/programs/node.h"

enum { PROBE_MIN = ABI_PROBE_OFF + sizeof(struct abi_probe), PROBE_SIZE = PROBE_MIN + 40 };

static size_t build_probe(uint8_t *f, const struct abi_probe *p, size_t size)
{
	static const struct pk carrier = {
		.smac = O2_MAC, .dmac = REPLY_MAC, .src = "252.31.9.1", .dst = "252.31.9.1", .dport = 9, .proto = UDP
	};

	(void)build(&carrier, f);
	memset(f + ABI_PROBE_OFF, 0, PROBE_SIZE - ABI_PROBE_OFF);
	memcpy(f + ABI_PROBE_OFF, p, sizeof(*p));
	return size;
}

struct probe_case {
	const char *name;
	struct abi_probe p;
	const char *from;
	size_t size;
	bool returned;
	int drop, events;
	bool by_nft; /* it comes as an answer on the ingress network */
};

static void run_probe(const struct probe_case *c)
{
	alignas(8) uint8_t in_mem[2 + 256], out_mem[2 + 512];
	uint8_t *f = in_mem + 2, *out = out_mem + 2;
	uint32_t vni = c->by_nft ? INGRESS_VNI : ABI_PROBE_VNI;
	/* Answers go to the VXLAN device, unless they came by it. */
	int verdict = c->returned || (own_tunnel && !c->drop) ? TC_ACT_REDIRECT : TC_ACT_SHOT;
	struct row r = { c->name, PROG_VXLAN, VX, .vni = vni, .from = c->from };
	uint64_t dropped = counter(e->drops_fd, DROP_MALFORMED) + counter(e->drops_fd, DROP_UNKNOWN_NODE);
	uint64_t seen = counters_events(e).n[EVENT_PROBE], sent = counters_events(e).n[EVENT_ENCAP];
	size_t len, n = build_probe(f, &c->p, c->size);

	print_message("  %s\n", c->name);
	if (own_tunnel)
		n = wrap(f, n, c->from, N1, vni, up0_mac);
	assert_int_equal(run_tc(&r, own_tunnel ? PROG_UPLINK : PROG_VXLAN, f, n, out, &len), verdict);
	assert_int_equal(counter(e->drops_fd, DROP_MALFORMED) + counter(e->drops_fd, DROP_UNKNOWN_NODE) - dropped,
	                 c->drop);
	assert_int_equal(counters_events(e).n[EVENT_PROBE] - seen, c->events);
	assert_int_equal(counters_events(e).n[EVENT_ENCAP] - sent, own_tunnel && c->returned);
	if (!c->returned)
		return;
	if (own_tunnel)
		unwrap(out, &len, N1, N2);
	struct abi_probe answer = c->p;
	answer.answer = 1;
	assert_int_equal(len, PROBE_MIN);
	assert_memory_equal(out + ABI_PROBE_OFF, &answer, sizeof(answer));
}

static void probes(void **)
{
#define QUESTION { .magic = ABI_PROBE_MAGIC, .size = PROBE_SIZE, .token = 0x1122334455667788 }
#define REPLY { .magic = ABI_PROBE_MAGIC, .size = PROBE_SIZE, .token = 7, .answer = 1 }
	static const struct probe_case cases[] = {
		{ "a question is answered", QUESTION, N2, PROBE_SIZE, true, 0, 1 },
		{ "also the shortest", QUESTION, N2, PROBE_MIN, true, 0, 1 },
		{ "an answer ends here, and is no drop", REPLY, N2, PROBE_MIN, false, 0, 1 },
		{ "nor is one that the nft driver returned", QUESTION, N2, PROBE_SIZE, false, 0, 1, true },
		{ "cut short", QUESTION, N2, PROBE_MIN - 1, false, 1, 0 },
		{ "something else", { .magic = 7 }, N2, PROBE_SIZE, false, 1, 0 },
		{ "of a stranger", QUESTION, "172.31.9.66", PROBE_SIZE, false, 1, 0 },
	};

	FOR_EACH_WAY
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
		run_probe(&cases[i]);
}
