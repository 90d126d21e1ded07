// SPDX-License-Identifier: GPL-2.0-or-later
#include "dataplane/drivers/ebpf/tables/lifetimes.h"

#include <netinet/in.h>

#include "base/os/clock.h"

#define FOR_EVER INT64_MAX
/* Linux gives up a handshake after 127 s, and each repeated SYN may leave the entry's time alone. */
#define HANDSHAKE_NS (130 * NS_PER_SEC)
/* An entry's time may be this much older than its last packet. */
#define LAG_NS ((int64_t)ABI_UDP_EXCHANGE_NS)

static int64_t ns_of(uint32_t seen)
{
	return (int64_t)seen << ABI_SEEN_SHIFT;
}

bool lifetime_is_limited(unsigned table)
{
	unsigned t = table % TABLE_MAX;

	return t != TABLE_FLOWS && t != TABLE_VIP_FLOWS && t != TABLE_CHOICES && t != TABLE_FRAGMENTS &&
	       t != TABLE_SOCKS;
}

bool lifetime_is_crowded(unsigned table, uint64_t used, uint32_t size)
{
	unsigned t = table % TABLE_MAX;

	return (t == TABLE_UDP_FLOWS || t == TABLE_UDP_VIP_FLOWS) && used > (uint64_t)size * 3 / 4;
}

int64_t lifetime_seen(const struct lifetime_entry *x)
{
	switch (x->table % TABLE_MAX) {
	case TABLE_FLOWS:
	case TABLE_SYNS:
	case TABLE_UDP_FLOWS:
	case TABLE_UDP_VIP_FLOWS:
		return (int64_t)((const struct abi_flow *)x->value)->seen_ns;
	case TABLE_CHOICES:
	case TABLE_SYN_CHOICES:
	case TABLE_UDP_CHOICES:
		return ns_of(((const struct abi_choice *)x->value)->seen);
	case TABLE_AFFINITY:
		return (int64_t)((const struct abi_affinity *)x->value)->seen_ns;
	case TABLE_TALKS:
		return ns_of(((const struct abi_talk *)x->value)->seen);
	case TABLE_UDP_SOCKS:
		return ns_of(((const struct abi_sock *)x->value)->seen);
	case TABLE_ADMITTED:
		return (int64_t)((const struct abi_admitted *)x->value)->since_ns;
	default:
		return 0;
	}
}

static bool lasts_as_session(const struct abi_flow *flow, bool crowded)
{
	return !(flow->flags & FLOW_SINGLE) || ((flow->flags & FLOW_ANSWERED) && !crowded);
}

static int64_t idle_limit(const struct lifetime_entry *x)
{
	const struct abi_flow *flow = x->value;
	const struct abi_affinity *affinity = x->value;
	const struct abi_choice_key *admitted = x->key;

	switch (x->table % TABLE_MAX) {
	case TABLE_SYNS: /* An open connection stays there while "flows" is full. */
		return flow->state == FLOW_OPEN && (flow->flags & FLOW_HALF) ? FOR_EVER : HANDSHAKE_NS;
	case TABLE_SYN_CHOICES:
		return HANDSHAKE_NS;
	case TABLE_UDP_FLOWS:
	case TABLE_UDP_VIP_FLOWS:
		return (int64_t)(lasts_as_session(flow, x->crowded) ? ABI_UDP_SESSION_NS : ABI_UDP_SINGLE_NS);
	case TABLE_UDP_CHOICES: /* Their node may see no answers. */
	case TABLE_UDP_SOCKS:   /* A program may read its answer late. */
		return (int64_t)ABI_UDP_SESSION_NS;
	case TABLE_TALKS:
		return ns_of(ABI_TALK_SEEN);
	case TABLE_AFFINITY:
		return affinity->lasts_s ? affinity->lasts_s * NS_PER_SEC : FOR_EVER;
	case TABLE_ADMITTED:
		return admitted->proto == IPPROTO_UDP ? (int64_t)ABI_UDP_ADMITTED_NS : FOR_EVER;
	default:
		return FOR_EVER;
	}
}

bool lifetime_is_over(const struct lifetime_entry *x, int64_t now, int64_t unknown)
{
	int64_t seen = lifetime_seen(x);

	return now - (seen ? seen : unknown) - LAG_NS > idle_limit(x);
}

void lifetime_inherit(unsigned table, void *value)
{
	unsigned t = table % TABLE_MAX;
	if (t != TABLE_UDP_FLOWS && t != TABLE_UDP_VIP_FLOWS)
		return;

	struct abi_flow *flow = value;
	if (flow->flags & FLOW_SINGLE)
		flow->flags |= FLOW_ANSWERED;
}

bool lifetime_other_direction(const struct lifetime_entry *x, union lifetime_key *out)
{
	switch (x->table % TABLE_MAX) {
	case TABLE_UDP_VIP_FLOWS:
		out->flow = *(const struct abi_flow_key *)x->key;
		out->flow.peer = ((const struct abi_flow *)x->value)->dst;
		return true;
	case TABLE_UDP_SOCKS:
		out->sock = *(const struct abi_sock_key *)x->key;
		out->sock.addr = ((const struct abi_sock *)x->value)->addr;
		out->sock.kind = out->sock.kind == SOCK_FORWARD ? SOCK_REVERSE : SOCK_FORWARD;
		return true;
	default:
		return false;
	}
}
