/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: while a service has a name, each node that can run a proxy has an address for it on the ingress network
 *       (md_node.proxy_addr). Pure.
 */
#pragma once

#include "control/manager/feature/feature.h"

struct proxies {
	bool lack;     /* one has found no free address */
	uint64_t seen; /* alloc_changes, after the last step */
};

void proxies_on_event(struct feature_ctx *c, const struct store_event *ev);
/* Records the addresses that proxies have, and gives or takes some. It comes before other addresses are given. */
void proxies_step(struct feature_ctx *c);
