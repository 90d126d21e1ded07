/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what check.sh says of a machine, what that means for a cluster, and what is left to do there. Pure.
 * Owner:  results are new references of the caller.
 * Errors: MESH_E_PROTOCOL when the text is not whole.
 * Units:  clocks in ns.
 */
#pragma once

#include <jansson.h>
#include <stdint.h>

#include "base/core/err.h"

/*
 * {"host":"n1","kernel":"6.1.0",...}. The facts that may come several times are always arrays: port, route, reach,
 * source.
 */
[[nodiscard]] int facts_parse(const char *text, size_t n, json_t **out, struct mesh_err *err);
/* When the machine's clock was read first and last; 0 when it did not say. */
int64_t facts_time(const json_t *facts, const char *name);
/* Copies word k (from 0) of a fact to out and returns it; "" when there are fewer. */
#define FACT_WORD 96
const char *facts_word(const char *fact, int k, char out[FACT_WORD]);

/* What a machine is measured against. */
struct wanted {
	const char *release;     /* of this meshctl */
	bool manager;            /* it will be one */
	bool keep_firewall;      /* the firewall is left alone */
	unsigned data_path_port; /* of the cluster; 0: the default */
	const json_t *names;     /* host names that are taken: {"n1":"id of the node"} */
	const json_t *nodes;     /* nodes of the cluster: {"id":...}; NULL: there is none yet */
	const json_t *networks;  /* of the cluster, as GET /networks has them; may be NULL */
	int64_t offset, error;   /* its clock is ahead of the cluster's by offset +- error */
};
/* Appends {"Severity","Check","Text","Mend"} for each finding. Returns false when one is an error. */
bool facts_assess(const json_t *facts, const struct wanted *w, json_t *findings);
/* The part of it that looks for another cluster. */
bool facts_assess_membership(const json_t *facts, const struct wanted *w, json_t *findings);
/* Appends one. Returns false when it is an error. mend may be NULL. */
bool facts_add(json_t *findings, const char *severity, const char *check, const char *mend, const char *fmt, ...)
	MESH_PRINTF(5, 6);
/* Appends an error for each network of the cluster that hides one of the machine's. Returns false when there is one. */
bool facts_assess_networks(const json_t *facts, const json_t *networks, json_t *findings);
/*
 * driver: what a node says of its data plane. Fails if it has none, or has nft because the verifier refuses our programs.
 * A kernel without eBPF is no failure.
 */
[[nodiscard]] int facts_assess_driver(const json_t *node, struct mesh_err *err);
/*
 * Fails if a machine with this release could not work with another node, which runs a version before 0.5.0.
 * nodes: the answer of /nodes, or NULL. own: the id of the machine's node, or "".
 */
[[nodiscard]] int facts_assess_peers(const json_t *nodes, const char *own, const char *release, struct mesh_err *err);

enum work {
	WORK_INSTALL = 1,
	WORK_FIREWALL = 2,
	WORK_JOIN = 4,
};
/* What is left to do, as a set of enum work. */
unsigned facts_work(const json_t *facts, const struct wanted *w);
/* Whether ufw or firewalld has the cluster's profile, but not all ports that the cluster needs. */
bool facts_firewall_is_outdated(const json_t *facts, const struct wanted *w);
/* The ports of a data path port, as "5000/tcp 5000/udp ...", or "" if the package's profile has them. The caller frees it. */
char *facts_extra_ports(unsigned port);
/* The address that other nodes shall use: the one that reaches the managers or, without any, ssh. "": the daemon chooses. */
const char *facts_address(const json_t *facts, char out[FACT_WORD]);
