/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/capture/order.h"

#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <net/if_arp.h>

#include "base/core/mem.h"
#include "base/net/capture.h"

#define T capture_order
SCHEMA(SF(1, ID, "ServiceID", service, 0), SF(2, BYTES, "Filter", filter, 0));
#undef T

int capture_order_check(const struct capture_order *o, struct mesh_err *err)
{
	if (o->filter.n % sizeof(struct sock_filter) ||
	    o->filter.n / sizeof(struct sock_filter) > CAPTURE_INSTRUCTIONS_MAX)
		return mesh_fail(err, MESH_E_INVALID, "Filter must have at most %zu instructions of 8 bytes",
		                 CAPTURE_INSTRUCTIONS_MAX);
	return 0;
}

static struct sock_filter read_instruction(struct rd *in)
{
	struct sock_filter i = { 0 };

	if (!rd_left(in))
		return (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, CAPTURE_SNAP_BYTES);
	i.code = rd_u16(in);
	i.jt = rd_u8(in);
	i.jf = rd_u8(in);
	i.k = rd_u32(in);
	return i;
}

static bool reads_packet(struct sock_filter i)
{
	bool loads = BPF_CLASS(i.code) == BPF_LD || BPF_CLASS(i.code) == BPF_LDX;
	bool has_offset = BPF_MODE(i.code) == BPF_ABS || BPF_MODE(i.code) == BPF_IND || BPF_MODE(i.code) == BPF_MSH;

	/* A negative offset names what the kernel knows about the packet. */
	return loads && has_offset && (int32_t)i.k >= 0;
}

/* Returns the instruction that does the same for a packet that has no Ethernet header. */
static struct sock_filter without_ethernet(struct sock_filter i)
{
	if (!reads_packet(i))
		return i;
	if (i.code == (BPF_LD | BPF_H | BPF_ABS) && i.k == offsetof(struct ethhdr, h_proto))
		return (struct sock_filter)BPF_STMT(i.code, SKF_AD_OFF + SKF_AD_PROTOCOL);
	if (BPF_MODE(i.code) == BPF_ABS && i.k < ETH_HLEN)
		return (struct sock_filter)BPF_STMT(BPF_LD | BPF_IMM, 0);

	i.k += (uint32_t)(SKF_NET_OFF - ETH_HLEN);
	return i;
}

struct sock_fprog capture_order_program(const struct capture_order *o)
{
	uint32_t n = o->filter.n ? (uint32_t)(o->filter.n / sizeof(struct sock_filter)) : 1;
	/* The filter follows these instructions, and then its copy for devices such as tun. */
	const struct sock_filter choice[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, SKF_AD_OFF + SKF_AD_HATYPE),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ARPHRD_LOOPBACK, 0, 3),
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, SKF_AD_OFF + SKF_AD_PKTTYPE),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, PACKET_OUTGOING, 0, 3),
		BPF_STMT(BPF_RET | BPF_K, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ARPHRD_ETHER, 1, 0),
		BPF_STMT(BPF_JMP | BPF_JA, n),
	};
	struct sock_fprog all = { .len = (unsigned short)(ARRAY_SIZE(choice) + 2 * (size_t)n) };
	struct rd in = o->filter.n ? rd_of(o->filter.p, o->filter.n) : rd_of("", 0);

	all.filter = xcalloc(all.len, sizeof(*all.filter));
	memcpy(all.filter, choice, sizeof(choice));
	struct sock_filter *plain = all.filter + ARRAY_SIZE(choice), *copy = plain + n;
	for (uint32_t i = 0; i < n; i++) {
		plain[i] = read_instruction(&in);
		copy[i] = without_ethernet(plain[i]);
	}
	return all;
}
