/* SPDX-License-Identifier: GPL-2.0-or-later */
/* POST /_mesh/networks/{id}/update: turns IPv6 of the ingress network on or off while services run. */
#include "control/api/mesh/handlers.h"
#include "control/manager/allocator/allocator.h"
#include "control/model/objects/network.h"

struct network_update {
	struct opt_bool ipv6;
};
#define T network_update
static SCHEMA_AS(update_schema, SF(1, OPT_BOOL, "EnableIPv6", ipv6, 0));
#undef T

static void set_ipv6(const struct store *s, struct md_network *n, bool on)
{
	struct alloc *a = alloc_new();
	STORE_EACH(s, STORE_NETWORK, struct md_network, other)
		alloc_network_put(a, other);
	alloc_network_ipv6(a, n, on);
	alloc_free(a);
}

static int build(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const struct network_update *q = r->data;
	const void *found;
	int rc = api_find(r, STORE_NETWORK, &found, err);
	if (rc)
		return rc;
	const struct md_network *n = found;
	if (!n->spec.ingress)
		return mesh_fail(err, MESH_E_INVALID,
		                 "network '%s': only the ingress network can be changed; create this one again",
		                 n->spec.name);
	if (!n->ipam.configs.n)
		return mesh_fail(err, MESH_E_CONFLICT, "network '%s' has no subnet yet", n->spec.name);
	if (!q->ipv6.set || q->ipv6.v == n->spec.ipv6_enabled)
		return 0;
	struct md_network *changed = store_tx_edit(tx, STORE_NETWORK, n->meta.id);
	set_ipv6(r->store, changed, q->ipv6.v);
	store_tx_touch_version(tx, changed);
	return 0;
}

void api_mesh_network_update(struct req *r)
{
	if (req_decode_data(r, &update_schema))
		req_change(r, build, req_reply_ok);
}
