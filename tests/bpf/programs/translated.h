/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A node that others know by a public address, which a router translates to N1. */
#pragma once

#include "tests/bpf/programs/encrypted.h"

#define PUBLIC "198.51.100.11"

static int setup_translated(void **state)
{
	known_as = PUBLIC;
	return setup(state);
}

static void assert_source(const struct pk *in, enum dev dev, const char *source)
{
	alignas(8) uint8_t mem[2 + 256], out[2 + 512];
	struct row r = { source, PROG_TASK, dev };
	size_t n = build(in, mem + 2), out_len;

	assert_int_equal(test_run_prog(&r, PROG_TASK, mem + 2, n, out + 2, &out_len, NULL), TC_ACT_REDIRECT);
	unwrap(out + 2, &out_len, source, N2);
}

static void assert_arrives(const struct pk *in, enum ebpf_prog p, uint32_t vni, const char *to)
{
	alignas(8) uint8_t mem[2 + 256], out[2 + 512];
	struct row r = { to, p, UP0 };
	size_t n = build(in, mem + 2), out_len, wrapped = wrap(mem + 2, n, N2, to, vni, up0_mac);

	assert_int_equal(test_run_prog(&r, p, mem + 2, wrapped, out + 2, &out_len, NULL), TC_ACT_REDIRECT);
	assert_int_equal(out_len, n);
}

static void only_what_the_router_sees_has_the_private_address(void **)
{
	struct ebpf_network n = { .subnet = ip_of("10.0.3.0"), .prefix = 24, .gateway = ip_of("10.0.3.1") };

	ebpf_via_device(e, false);
	ebpf_set_wireguard(e, devs[UP0]);
	for (int secret = 0; secret < 2; secret++) {
		n.vni = secret ? SAFE : 4101;
		OK(ebpf_set_network(e, &n, &err));
		attach(H2, n.vni, "10.0.3.11", 8, false);
		set_endpoint(n.vni, "10.0.3.11", NULL);
		set_endpoint(n.vni, "10.0.3.12", N2);
		assert_source(&to_n2, H2, secret ? PUBLIC : N1);
		assert_arrives(&to_us, secret ? PROG_WIREGUARD : PROG_UPLINK, n.vni, secret ? PUBLIC : N1);
	}
}
