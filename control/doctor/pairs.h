/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  concludes from the nodes' stored reports which pairs are not encrypted as the setting says, and why. Pure.
 * Owner: faults point into the store.
 * Cost:  no function here visits all pairs, because the leader's watch calls them.
 */
#pragma once

#include "control/doctor/findings.h"
#include "control/manager/store/store.h"
#include "control/model/objects/node.h"

/* Returns the node's report if it is up and has made one under the present setting, and otherwise NULL. */
const struct dp_pairs *pairs_report(const struct store *s, const struct md_node *n);
/* Returns the other node of a listed pair, or NULL if it is gone, down or still joining. */
const struct md_node *pairs_peer(const struct store *s, const struct dp_pair_status *p);
/* Does the node run a release that cannot encrypt a pair? */
bool pairs_is_old(const struct md_node *n);
/* Should some pair be encrypted? While a manager runs 0.5.0, the answer is that of auto. */
bool pairs_any_needed(const struct store *s);
/* Returns the UDP port that the traffic between two nodes needs. */
uint32_t pairs_port(const struct store *s, const struct md_node *a, const struct md_node *b);

/* The pairs of node with each of peers have this state for one reason. */
struct pair_fault {
	const struct md_node *node;
	struct VEC(const struct md_node *) peers;
	enum dp_pair_state state;
};
struct pair_faults VEC(struct pair_fault);
/* Each pair is in one fault at most. States below least are left out. */
struct pair_faults pair_faults_of(const struct store *s, enum dp_pair_state least);
void pair_faults_fini(struct pair_faults *all);
#define CLEAN_PAIR_FAULTS __attribute__((cleanup(pair_faults_fini)))
/* Returns the first node with which n has a pair in the fault, or NULL. */
const struct md_node *pair_fault_peer(const struct pair_fault *f, const struct md_node *n);
struct finding *pair_fault_tell(const struct store *s, const struct pair_fault *f, struct findings *out);

/* Adds a finding for each fault. The doctor's reports add the firewall rules to them; n may be 0. */
void pairs_find(const struct store *s, const struct doctor_node *reports, size_t n, struct findings *out);
