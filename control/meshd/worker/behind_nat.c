/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/worker/behind_nat.h"

#include "base/core/mem.h"
#include "base/net/underlay.h"
#include "control/model/objects/node.h"
#include "control/net/pair.h"

void behind_nat_secrets(const struct node_state *st, struct dp_delta *delta)
{
	bool self = underlay_text_is_behind_nat(state_data_path(st));
	for (size_t i = 0; i < delta->changes.n; i++) {
		struct dp_node *n = delta->changes.v[i].node;
		if (n && (self || underlay_text_is_behind_nat(n->addr)))
			pair_secret(&st->hello_key, &n->hello_key, &n->secret);
	}
}

void behind_nat_describe(const struct node_state *st, const struct dp_paths *paths, struct md_node_description *d)
{
	pair_public(&st->hello_key, &d->hello_key);
	for (size_t i = 0; i < paths->len; i++) {
		const struct dp_path *p = &paths->data[i];
		char ip[IP_ADDR_TEXT_MAX];
		bool relayed = !ID_EMPTY(p->relay);
		*LIST_ADD(&d->paths) = (struct md_path){
			.node = p->node,
			.kind = xstrdup(p->port   ? "direct"
			                : relayed ? "relay"
			                          : "none"),
			.addr = p->port ? xasprintf("%s:%u", ip_addr_format(&p->addr, ip), p->port) : NULL,
			.relay = p->relay,
		};
	}
}
