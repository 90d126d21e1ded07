/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: gives names to the ends of refused packets and to their rule, while the node still knows them. Pure. */
#pragma once

#include "dataplane/drivers/ebpf/refusals.h"
#include "dataplane/node/node.h"
#include "dataplane/report/refusals.h"

/* The services of the desired state, by the keys that the programs know them by. */
struct keyed_service {
	uint64_t key;
	const struct dp_service *service;
};
struct keyed_services VEC(struct keyed_service);
void describe_services(const struct node *node, struct keyed_services *out);

/* Sets all of out, which is zeroed, but the host. r has a reason. */
void describe_refusal(const struct node *node, const struct keyed_services *services, const struct ebpf_refusal *r,
                      struct refusal *out);
