/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: while a service has a name, each node that can run a proxy has an address for it on the ingress network
 *       (md_node.proxy_addr). Pure.
 */
#pragma once

#include "control/manager/feature/feature.h"

struct proxies {
	bool exhausted;        /* The last step found no free address for a proxy. */
	uint64_t seen_changes; /* alloc_changes returned this after the last step. */
};

void proxies_on_event(struct feature_ctx *c, const struct store_event *ev);
/* Reserves, assigns and releases the addresses of proxies. It must run before other addresses are assigned. */
void proxies_step(struct feature_ctx *c);
