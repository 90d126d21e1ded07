/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/engine/volume_node.h"

#include "base/core/mem.h"
#include "control/model/volumes/plugins.h"
#include "control/model/nodes/replace.h"
#include "control/model/volumes/volumes.h"

static int refuse_unclear(const struct md_volume *v, struct mesh_err *err)
{
	CLEAN_BUF struct buf nodes = { 0 };
	for (size_t i = 0; i < v->copies.n; i++)
		buf_printf(&nodes, "%s%s%s", i ? ", " : "", v->copies.v[i].hostname ? v->copies.v[i].hostname : "?",
		           v->copies.v[i].role != COPY_CURRENT ? " (old)" : "");
	return mesh_fail(err, MESH_E_CONFLICT,
	                 "no single copy of volume %s is in use: choose a node with --node; it is on %s",
	                 md_volume_title(v), buf_str(&nodes));
}

/* All nodes of a plugin's volume have the same data. */
static const struct md_volume_copy *any_of_plugin(const struct store *s, const struct md_volume *v)
{
	LIST_EACH(&v->copies, const struct md_volume_copy, c) {
		const struct md_node *n = store_get(s, STORE_NODE, c->node.s);
		if (c->driver && n && !md_node_absent(n))
			return c;
	}
	return NULL;
}

/* *out stays NULL if managers know no such volume: it may be this node's own, or new. */
static int find_node(struct req *r, const struct store *s, const char *ref, const struct md_node **out,
                     struct mesh_err *err)
{
	const struct md_volume *v = store_by_name(s, STORE_VOLUME, r->arg[0]);
	const struct md_volume_copy *current = md_volume_current(v);
	if (ref) {
		int rc = store_find(s, STORE_NODE, ref, (const void **)out, err);
		if (!rc && current && current->services.n && !streq(current->node.s, (*out)->meta.id))
			smap_set(&r->headers, "X-Mesh-Other-Copy-In-Use", "1");
		return rc;
	}
	if (!current && md_volume_plugin(v, NULL))
		current = any_of_plugin(s, v);
	if (!current)
		return v && v->copies.n ? refuse_unclear(v, err) : 0;
	*out = store_get(s, STORE_NODE, current->node.s);
	if (*out)
		return 0;
	return mesh_fail(err, MESH_E_CONFLICT, "volume %s was on node %s, which was removed: choose a node with --node",
	                 md_volume_title(v), current->hostname ?: current->node.s);
}

static int check_node(const struct md_node *n, const char *volume, struct mesh_err *err)
{
	if (md_node_absent(n))
		return mesh_fail(err, MESH_E_NO_LEADER, "volume %.200s: its node %s cannot be reached", volume,
		                 md_node_name(n));
	return 0;
}

bool volume_is_for_this_node(struct req *r)
{
	const struct store *s = r->api->ops->store(r->api->arg);
	const char *ref = req_query(r, "node");
	const struct md_node *n = NULL;
	struct api_local_state local;
	struct mesh_err err = { 0 };
	int rc = 0;
	api_local(r->api, &local);
	ref = ref && *ref ? ref : NULL;
	if (s && store_cluster(s))
		rc = find_node(r, s, ref, &n, &err);
	else if (ref && !streq(ref, local.hostname) && (!local.node_id || !starts_with(local.node_id, ref)))
		rc = api_not_manager(r->api, &err);
	if (n && !streq(n->meta.id, local.node_id) && !(rc = check_node(n, r->arg[0], &err))) {
		forward_to(r, n->meta.id, r->path);
		return false;
	}
	if (!rc && !api_agent(r->api))
		rc = mesh_fail(&err, MESH_E_UNSUPPORTED, "this node has no volumes");
	if (rc)
		req_fail(r, rc, &err);
	else
		smap_set(&r->headers, "X-Mesh-Node", local.hostname ? local.hostname : "");
	return !rc;
}

struct reply {
	struct req *r;
	int status;
	struct jw w;
};

static void on_known(void *arg, int code, const struct mesh_err *)
{
	CLEAN_FREE struct reply *x = arg;
	CLEAN_REQ struct req *r = x->r;
	if (code)
		smap_set(&r->headers, "X-Mesh-Warning",
		         "the managers do not know of this yet: check meshctl volume ls before a service uses the "
		         "volume");
	if (!req_live(r))
		buf_fini(&x->w.b);
	else if (x->w.b.len)
		req_reply_json(r, x->status, &x->w);
	else
		req_reply_empty(r, x->status);
}

void volume_reply_when_known(struct req *r, int status, struct jw *w)
{
	const struct api *a = r->api;
	struct reply *x = XNEW(struct reply);
	*x = (struct reply){ req_ref(r), status, w ? *w : (struct jw){ 0 } };
	if (!req_live(r) || !a->ops->sync_volumes || !a->ops->sync_volumes(a->arg, on_known, x))
		on_known(x, 0, NULL);
}
