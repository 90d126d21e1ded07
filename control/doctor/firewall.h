/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   finds the rule of this machine's nftables ruleset that would drop a packet. Pure, over the ruleset as "nft
 *         -j" prints it. A rule with conditions that cannot be evaluated here (sets, marks, limits, maps) gives a
 *         "maybe".
 * Limit:  rules of iptables-legacy are not in the ruleset.
 */
#pragma once

#include <jansson.h>

#include "base/buf.h"

struct fw_packet {
	const char *hook;     /* "input", "output", ... */
	const char *protocol; /* "tcp", "udp" */
	unsigned dport;
	const char *saddr, *daddr;     /* both IPv4 or both IPv6; conditions on IPv6 addresses are not evaluated */
	const char *iifname, *oifname; /* NULL: not known */
	uint32_t mark;                 /* 0: not known */
	const char *chain;             /* only chains with this name count; NULL: all of the hook */
	bool dnat;                     /* its destination has been translated */
};
struct fw_finding {
	char where[160]; /* "table inet filter, chain input" */
	char text[256];  /* "udp dport 4789 drop", "policy drop" */
	bool maybe;
};
/*
 * Finds the first chain of the hook, by priority, that drops the packet; false: none does. Tables that carry mark are
 * our own and are skipped.
 */
bool firewall_drops(const json_t *ruleset, const struct fw_packet *p, const char *mark, struct fw_finding *out);
