/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  says whether one end may begin a connection with the other, and which rule decides. It asks the function by
 *        which the nodes decide (dataplane/state/policy.h), about the objects that the nodes get (world.h).
 * Owner: texts belong to the caller.
 * Pure.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/labels/hosts.h"
#include "control/model/network/vpn.h"
#include "dataplane/state/policy.h"

/* A service, a peer of the VPN, a standalone container (neither), or somebody outside the cluster's networks. */
struct policy_end {
	const struct md_service *service;
	struct ip_addr outside;           /* none: a task */
	unsigned free_bits;               /* of a range: how many of the last bits of outside may be any */
	const struct md_network *network; /* of the address that was given: only this one counts; NULL: all */
	bool task;                        /* the address is a task's own, which no mesh.split divides */
	char host[MD_HOST_SIZE];          /* the name or pattern that outside was looked up by; may be empty */
	const struct md_peer *peer;
};

struct policy_verdict {
	bool allowed;
	char *network; /* its name; NULL: it is about none */
	char *rule;    /* what decides: "mesh.allow.from=web of shop_db"; NULL if allowed and brief */
};
/* One for each network that both are on. Without one, the first says why there is no way. */
struct policy_verdicts {
	bool brief; /* the caller sets it if it needs no rule of a yes, which takes longest to find */
	SCH_LIST(struct policy_verdict) on;
};

/*
 * Reads "db", "vpn:nas", an address of either protocol, "outside" or "dns:NAME", each with or without :PORT. *port stays as it is
 * without one. MESH_E_INVALID, MESH_E_NOT_FOUND.
 */
[[nodiscard]] int policy_end_parse(const struct store *s, const char *word, struct policy_end *out, uint32_t *port,
                                   struct mesh_err *err);
/* Is it one address outside, and neither a name nor everybody there? */
bool policy_end_is_address(const struct policy_end *end);
/* Returns the end for a valid host name or pattern, whose address is not known. */
struct policy_end policy_end_of_host(const char *host);
/* Is host the name or an alias of a service on a network of caller, also with "tasks." or the network's name? */
bool policy_host_is_service(const struct store *s, const struct md_service *caller, const char *host);
/* port: of the called task; 0: a ping, which needs a rule for all ports. One end at least is a task. */
void policy_check(const struct store *s, const struct policy_end *from, const struct policy_end *to, uint32_t port,
                  struct policy_verdicts *out);
/* Is the connection allowed on any network? */
bool policy_verdicts_allow(const struct policy_verdicts *v);
void policy_verdicts_fini(struct policy_verdicts *v);

/*
 * The rule behind a drop: own is the service that was called, or for DP_DENY_TO the calling one; net is where. own
 * and net may be NULL. NULL: there is no such rule any more.
 */
char *policy_denying_rule(const struct store *s, enum dp_verdict why, const struct md_service *own,
                          const struct md_network *net);
