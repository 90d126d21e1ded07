/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the drop reasons that each program can reach. The tests in tests/bpf must reach every pair and fail on any
 *       other: a new drop() needs a line here and a test. Left out are drops that only satisfy the verifier, because
 *       parse4() has checked the same bounds (NAT, MALFORMED of set_macs), and helpers that fail for want of memory
 *       (TUNNEL).
 */
#pragma once

#define ABI_REACH(X)                                                                                                   \
	X(UPLINK, NO_BACKEND)                                                                                          \
	X(UPLINK, NOT_LOCAL)                                                                                           \
	X(UPLINK, FLOW_FULL)                                                                                           \
	X(UPLINK, ICMP)                                                                                                \
	X(UPLINK, SOURCE)                                                                                              \
	X(UPLINK, MALFORMED)                                                                                           \
	X(UPLINK, NO_ROUTER)                                                                                           \
	X(UPLINK, MULTICAST)                                                                                           \
	X(UPLINK, UNKNOWN_NODE)                                                                                        \
	X(UPLINK, UNKNOWN_SRC)                                                                                         \
	X(UPLINK, UNKNOWN_DST)                                                                                         \
	X(UPLINK, NO_PORT)                                                                                             \
	X(UPLINK, NO_ROUTE)                                                                                            \
	X(UPLINK, ISOLATED)                                                                                            \
	X(UPLINK, CLEAR)                                                                                               \
	X(UPLINK, ALLOW_FROM)                                                                                          \
	X(UPLINK, DEFAULT_DENY)                                                                                        \
	X(UPLINK, BANNED)                                                                                              \
	X(UPLINK, SHORTCUT)                                                                                            \
	X(XDP, BANNED)                                                                                                 \
	X(XDP, NO_BACKEND)                                                                                             \
	X(XDP, SOURCE)                                                                                                 \
	X(LO, NO_BACKEND)                                                                                              \
	X(LO, NOT_LOCAL)                                                                                               \
	X(LO, FLOW_FULL)                                                                                               \
	X(LO, ICMP)                                                                                                    \
	X(LO, SOURCE)                                                                                                  \
	X(LO, ALLOW_FROM)                                                                                              \
	X(VXLAN, MALFORMED)                                                                                            \
	X(VXLAN, ETHERTYPE)                                                                                            \
	X(VXLAN, NO_ROUTER)                                                                                            \
	X(VXLAN, MULTICAST)                                                                                            \
	X(VXLAN, UNKNOWN_NODE)                                                                                         \
	X(VXLAN, UNKNOWN_SRC)                                                                                          \
	X(VXLAN, UNKNOWN_DST)                                                                                          \
	X(VXLAN, NOT_LOCAL)                                                                                            \
	X(VXLAN, NO_PORT)                                                                                              \
	X(VXLAN, FLOW_FULL)                                                                                            \
	X(VXLAN, FRAGMENT)                                                                                             \
	X(VXLAN, NO_ROUTE)                                                                                             \
	X(VXLAN, ICMP)                                                                                                 \
	X(VXLAN, ISOLATED)                                                                                             \
	X(VXLAN, CLEAR)                                                                                                \
	X(VXLAN, ALLOW_FROM)                                                                                           \
	X(VXLAN, DEFAULT_DENY)                                                                                         \
	X(TO_VXLAN, CLEAR)                                                                                             \
	X(WIREGUARD, MALFORMED)                                                                                        \
	X(WIREGUARD, ALLOW_FROM)                                                                                       \
	X(TASK, MALFORMED)                                                                                             \
	X(TASK, NO_ROUTER)                                                                                             \
	X(TASK, SPOOF)                                                                                                 \
	X(TASK, MULTICAST)                                                                                             \
	X(TASK, IPV6)                                                                                                  \
	X(TASK, IPV6_ND)                                                                                               \
	X(TASK, ETHERTYPE)                                                                                             \
	X(TASK, ARP_UNKNOWN)                                                                                           \
	X(TASK, UNKNOWN_DST)                                                                                           \
	X(TASK, ISOLATED)                                                                                              \
	X(TASK, INTERNAL)                                                                                              \
	X(TASK, NO_BACKEND)                                                                                            \
	X(TASK, PROTOCOL)                                                                                              \
	X(TASK, FRAGMENT)                                                                                              \
	X(TASK, NOT_LOCAL)                                                                                             \
	X(TASK, NO_IFACE)                                                                                              \
	X(TASK, FLOW_FULL)                                                                                             \
	X(TASK, TUNNEL_PORT)                                                                                           \
	X(TASK, NO_ROUTE)                                                                                              \
	X(TASK, CLEAR)                                                                                                 \
	X(TASK, SOURCE)                                                                                                \
	X(TASK, REFUSAL)                                                                                               \
	X(TASK, ALLOW_FROM)                                                                                            \
	X(TASK, ALLOW_TO)                                                                                              \
	X(TASK, DEFAULT_DENY)
