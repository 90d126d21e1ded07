/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Answers of nf_tables, connection tracking and routing. The first byte selects the decoder, the rest is a datagram. */
#include <netinet/in.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netlink.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/core/mem.h"
#include "dataplane/parts/firewall/survey.h"
#include "dataplane/parts/firewall/traced.h"
#include "dataplane/netlink/conntrack.h"
#include "dataplane/netlink/kern.h"
#include "dataplane/netlink/legacy.h"
#include "dataplane/netlink/fib.h"
#include "dataplane/netlink/policy_routes.h"
#include "dataplane/netlink/wireguard.h"
#include "dataplane/nftables/batch.h"
#include "dataplane/nftables/compare.h"
#include "dataplane/nftables/foreign.h"
#include "dataplane/nftables/read.h"

#define SEQ 7

static void assess(struct fw_tables *all)
{
	const struct fw_wanted wanted = { "mesh", "meshfw", true, true, true };
	for (size_t i = 0; i < all->len; i++) {
		(void)fw_concerns(all->data[i], "mesh");
		if (fw_step_plan(all->data[i], &wanted).kind != FW_DONE && !streq(all->data[i]->name, SHARED_TABLE))
			abort();
	}
	fw_tables_fini(all);
}

/* A table of iptables-legacy after the offset of the last entry of its chain FORWARD. */
static void legacy(const uint8_t *p, size_t n)
{
	struct legacy_table t = { SHARED_TABLE, .hooks = 1 << NF_INET_FORWARD };
	struct fw_tables all = { 0 };
	uint64_t last;
	if (n < sizeof(last))
		return;
	memcpy(&last, p, sizeof(last));
	t.last[NF_INET_FORWARD] = (uint32_t)last;
	t.size = (uint32_t)(n - sizeof(last));
	t.entries = xmemdup(p + sizeof(last), t.size);
	for (int six = 0; six < 2; six++) {
		t.six = six;
		fw_legacy_decode(&t, &all);
	}
	assess(&all);
	legacy_table_fini(&t);
}

static void outline(const uint8_t *p, size_t n)
{
	struct fw_tables all = { 0 };
	struct fw_nft_reading r = { "mesh", NFPROTO_IPV4, &all };
	struct nfnl_answer a = { .subsystem = NFNL_SUBSYS_NFTABLES, .seq = SEQ, .fn = fw_nft_take, .arg = &r };
	(void)nfnl_decode(p, n, &a);
	assess(&all);
}

static void found(const uint8_t *p, size_t n)
{
	struct nft_found f = { 0 };
	struct nft_reading r = { "mesh_lb", &f };
	struct nfnl_answer a = { .subsystem = NFNL_SUBSYS_NFTABLES, .seq = SEQ, .fn = nft_found_take, .arg = &r };
	(void)nfnl_decode(p, n, &a);
	MAP_FOREACH(&f.elems, e)
		if (!strchr(e->key, '\n') || !e->value)
			abort();
	CLEAN_VEC struct nft_entries entries = { 0 };
	r.entries = &entries;
	(void)nfnl_decode(p, n, &a);
	nft_found_fini(&f);
	char name[] = "mesh_lb";
	struct nft_content content = { .name = name };
	a = (struct nfnl_answer){
		.subsystem = NFNL_SUBSYS_NFTABLES, .seq = SEQ, .fn = nft_content_take, .arg = &content
	};
	(void)nfnl_decode(p, n, &a);
	nft_content_clear(&content);
	struct traced traced = { "mesh" };
	traced_take(&traced, p, n);
	traced_end(&traced);
	traced_fini(&traced);
	outline(p, n);
	legacy(p, n);
}

static void tracked(const uint8_t *p, size_t n)
{
	struct ct_flows flows = { 0 };
	struct nfnl_answer a = { .subsystem = NFNL_SUBSYS_CTNETLINK, .seq = SEQ, .fn = ct_take, .arg = &flows };
	(void)nfnl_decode(p, n, &a);
	for (size_t i = 0; i < flows.len; i++)
		if (!flows.data[i].translated || !flows.data[i].protocol)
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
		(void)fib_on_links(h, &(struct fib_links){ 0 });
		(void)fib_on_policies(h, &ipsec);
		struct policy_routes found = { 0 };
		(void)policy_take_rule(h, &found);
		(void)policy_take_route(h, &found);
		policy_routes_fini(&found);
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
