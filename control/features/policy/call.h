/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: says for "policy test" whether one call would pass. Beyond the rules (check.h), that depends on bans, on the
 *       caller's way out, and on the addresses that a host name has for it. Pure.
 */
#pragma once

#include "control/features/policy/check.h"

struct policy_call {
	struct policy_end from, to;
	uint32_t port;
	int64_t now;
};

/* A node's resolver has given the caller this address for the called name. */
struct policy_given {
	node_id node;
	struct ip_addr addr;
	bool open; /* A rule for a host name allows the call now. */
};
struct policy_givens VEC(struct policy_given);

/* Does the answer depend on what the nodes have given? */
bool policy_call_needs_givens(const struct store *s, const struct policy_call *call);
/* Returns what a yes takes for granted, or NULL if all is known. The caller frees the text. */
char *policy_call_check(const struct store *s, const struct policy_call *call, const struct policy_givens *givens,
                        struct policy_verdicts *out);

#define POLICY_DNS_PORT 53
/* The addresses of the service's `dns:`; borrowed. */
const struct str_list *policy_name_servers(const struct md_service *service);
