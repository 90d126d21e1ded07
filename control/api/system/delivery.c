/* SPDX-License-Identifier: GPL-2.0-or-later */
/* GET /_mesh/delivery: says whether all nodes have every change. Only the leader knows, so other managers ask it. */
#include "control/api/engine/handlers.h"
#include "control/api/system/handlers.h"

static const struct md_node *node_of_member(const struct store *s, uint64_t raft_id)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n->manager && n->manager->raft_id == raft_id)
			return n;
	return NULL;
}

const struct md_node *api_other_leader(struct req *r)
{
	struct api_local_state local;
	api_local(r->api, &local);

	const struct md_node *leader = local.leader ? node_of_member(r->store, local.leader) : NULL;
	return leader && !streq(leader->meta.id, local.node_id) ? leader : NULL;
}

void api_mesh_delivery(struct req *r)
{
	const struct api *a = r->api;
	if (!a->ops->delivered) {
		req_error(r, 501, "this daemon does not know what other nodes have");
		return;
	}

	const struct md_node *leader = api_other_leader(r);
	if (leader) {
		forward_to(r, leader->meta.id, r->path);
		return;
	}

	struct jw w = jw_begin('{');
	jw_kbool(&w, "Delivered", a->ops->delivered(a->arg));
	req_reply_close(r, 200, &w);
}
