/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Answers of nf_tables, connection tracking and routing. The first byte selects the decoder, the rest is a datagram. */
#include <linux/netfilter/nfnetlink.h>
#include <linux/netlink.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "dataplane/netlink/conntrack.h"
#include "dataplane/netlink/kern.h"
#include "dataplane/netlink/legacy.h"
#include "dataplane/netlink/fib.h"
#include "dataplane/netlink/wireguard.h"
#include "dataplane/nft/batch.h"
#include "dataplane/nft/foreign.h"
#include "dataplane/nft/read.h"

#define SEQ 7

/* A table of iptables-legacy after the offset of the chain's last entry. */
static void legacy(const uint8_t *p, size_t n)
{
	uint64_t last;
	if (n < sizeof(last))
		return;
	memcpy(&last, p, sizeof(last));
	(void)legacy_decode(p + sizeof(last), n - sizeof(last), 0, last, 0x6d000000);
}

static void found(const uint8_t *p, size_t n)
{
	struct nft_found f = { 0 };
	struct nft_reading r = { "mesh_lb", &f };
	struct nfnl_answer a = { .subsystem = NFNL_SUBSYS_NFTABLES, .seq = SEQ, .fn = nft_found_take, .arg = &r };
	(void)!nfnl_decode(p, n, &a);
	MAP_FOREACH(&f.elems, e)
		if (!strchr(e->key, '\n') || !e->value)
			abort();
	nft_found_fini(&f);
	struct foreign b = { .tag = "mesh: tasks of meshd" };
	a = (struct nfnl_answer){ .subsystem = NFNL_SUBSYS_NFTABLES, .seq = SEQ, .fn = foreign_parse, .arg = &b };
	(void)!nfnl_decode(p, n, &a);
	legacy(p, n);
}

static void tracked(const uint8_t *p, size_t n)
{
	struct ct_flows flows = { 0 };
	struct nfnl_answer a = { .subsystem = NFNL_SUBSYS_CTNETLINK, .seq = SEQ, .fn = ct_take, .arg = &flows };
	(void)!nfnl_decode(p, n, &a);
	for (size_t i = 0; i < flows.len; i++)
		if (!ip_addr_is_v4(&flows.data[i].src) || !ip_addr_is_v4(&flows.data[i].answers))
			abort();
	vec_fini(&flows);
}

static void acks(const uint8_t *p, size_t n)
{
	struct wg_device d = { 0 };
	wg_decode(p, n, &d);
	vec_fini(&d.peers);
	struct batch_answers a = { .first = SEQ - 1, .last = SEQ };
	batch_answers_take(&a, p, n);
	if (a.code > 0 || a.refused > 1)
		abort();
}

/* Splits into messages like the libraries. */
static void routes(const uint8_t *p, size_t n)
{
	int left = (int)n;
	for (const struct nlmsghdr *h = (const void *)p; nfnl_ok(h, left); h = mnl_nlmsg_next(h, &left)) {
		struct kern_route r;
		struct fib_route w = { 0 };
		bool ipsec;
		(void)kern_route_decode(h, &r);
		(void)fib_on_route(h, &w);
		(void)fib_on_policies(h, &ipsec);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	static void (*const all[])(const uint8_t *p, size_t n) = { found, tracked, acks, routes };
	if (!n || n > 65536)
		return 0;
	uint8_t *copy = malloc(n); /* aligned, and of the exact size */
	memcpy(copy, p + 1, n - 1);
	all[p[0] % 4](copy, n - 1);
	free(copy);
	return 0;
}
