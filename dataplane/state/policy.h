/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the network policy, which decides who may begin a connection with whom: the labels mesh.allow.from and
 *        mesh.allow.to, and networks that deny by default. The tables of the data plane are made from the same
 *        rules, one by one.
 * Rules: a connection needs the consent of both services. One without rules of a kind consents to everybody, unless its
 *        network is closed: then nobody may call it.
 * Pure.
 */
#pragma once

#include "dataplane/state/state.h"

/* One end of a connection. */
struct dp_policy_end {
	const struct dp_service *service; /* on the network that the connection takes; NULL: none */
	struct ip_addr addr;              /* outside the cluster's networks; none for a task */
	bool proxy;                       /* a node's proxy, which has checked its client by the same rules */
	const char *name;                 /* the host name for which the caller was given addr; NULL: none */
};

enum dp_verdict { DP_ALLOW, DP_DENY_FROM, DP_DENY_TO, DP_DENY_DEFAULT };

/* Is it a rule of this kind for that peer and port? */
bool dp_rule_matches(const struct dp_rule *r, bool to, const struct dp_policy_end *peer, uint16_t port);
/* Is name, in lower case and without the last dot, one that the rule means? */
bool dp_name_rule_has(const struct dp_name_rule *r, const char *name);
/* These differ for other rules, and are the same in every run and build. */
uint64_t dp_name_rule_key(const struct dp_name_rule *r);
uint64_t dp_name_rules_key(const struct dp_service *s);
/* closed: the network denies by default. port: of the called task; 0: ping. */
enum dp_verdict dp_policy_inbound(const struct dp_policy_end *own, const struct dp_policy_end *caller, uint16_t port,
                                  bool closed);
enum dp_verdict dp_policy_outbound(const struct dp_policy_end *own, const struct dp_policy_end *called, uint16_t port);
