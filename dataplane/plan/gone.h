/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the addresses that tasks have left, to which new connections are refused. Pure.
 * Why:  an address that this node never knew may be of a task that it will hear of in a moment, so a client waits there.
 */
#pragma once

#include "dataplane/plan/plan.h"

#define GONE_MAX 1024 /* the oldest are forgotten */

struct gone_address {
	uint32_t vni;
	struct ip_addr ip, ip6; /* ip6: none without IPv6 */
};
struct gone VEC(struct gone_address);

/* Is told when an address begins to refuse, and when it ceases. */
struct gone_sink {
	void (*refuse)(void *arg, const struct ip_addr *ip, bool on); /* may be NULL */
	void *arg;
};

/* To be called before an operation is applied to have. */
void gone_note(struct gone *g, const struct plan_table *have, const struct plan_op *op, const struct gone_sink *to);
/* Appends the addresses of both protocols. */
void gone_list(const struct gone *g, struct ip_addrs *out);
