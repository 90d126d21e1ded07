/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/common/filters.h"
#include "control/api/swarm/handlers.h"
#include "control/manager/swarm/members.h"

/* The facts that filters are compared with. */
struct facts {
	const char *id, *name, *role, *membership;
	const struct str_map *engine_labels, *labels;
};
#define FACT(f) offsetof(struct facts, f)
static const struct filter_def node_filters[] = {
	{ "id", FILTER_PREFIX, FACT(id), NULL },
	{ "label", FILTER_LABELS, FACT(engine_labels), NULL },
	{ "membership", FILTER_EXACT, FACT(membership), " accepted pending " },
	{ "name", FILTER_PREFIX, FACT(name), NULL },
	{ "node.label", FILTER_LABELS, FACT(labels), NULL },
	{ "role", FILTER_EXACT, FACT(role), " manager worker " },
	{ NULL, 0, 0, NULL },
};

/*
 * leader: the Raft id of the manager that leads, 0: not known. A new leader answers before it has written into the
 * store that it leads.
 */
static void write_node(struct jw *w, const struct store *, const void *obj, uint64_t leader)
{
	struct md_node n = *(const struct md_node *)obj;
	struct md_manager_status status;
	if (n.manager && leader) {
		status = *n.manager;
		status.leader = status.raft_id == leader;
		n.manager = &status;
	}
	md_json_write(w, &md_node_schema, &n);
}

/* Clients need this much to show the progress of an update, and where tasks run. */
static void write_node_for_stack(struct jw *w, const struct store *, const void *obj, uint64_t)
{
	const struct md_node *n = obj;
	const struct md_node shown = {
		.meta = n->meta,
		.spec = { .role = n->spec.role, .availability = n->spec.availability },
		.description.hostname = n->description.hostname,
		.status.state = n->status.state,
	};
	md_json_write(w, &md_node_schema, &shown);
}

static list_write_fn writer_for(const struct req *r)
{
	return r->stack ? write_node_for_stack : write_node;
}

void api_node_list(struct req *r)
{
	static const struct str_map no_labels;
	struct filters f = { 0 };
	if (req_filters(r, node_filters, &f))
		return;
	struct api_local_state local;
	api_local(r->api, &local);
	struct list *l = list_new(STORE_NODE, writer_for(r), local.leader);
	STORE_EACH(r->store, STORE_NODE, struct md_node, n) {
		struct facts facts = {
			n->meta.id, n->description.hostname,       md_node_role_names.names[n->spec.role],
			"accepted", &n->description.engine.labels, &n->spec.labels
		};
		if (r->stack)
			facts.engine_labels = facts.labels = &no_labels;
		if (filters_match(&f, &facts))
			list_add(l, n);
	}
	filters_clear(&f);
	req_reply_list(r, l);
}

void api_node_inspect(struct req *r)
{
	struct jw w = { 0 };
	const void *n = need_object(r, STORE_NODE);
	if (!n)
		return;
	struct api_local_state local;
	api_local(r->api, &local);
	writer_for(r)(&w, r->store, n, local.leader);
	req_reply_json(r, 200, &w);
}

static int build_update(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const struct md_node_spec *spec = r->data;
	const void *found;
	int rc = api_find(r, STORE_NODE, &found, err);
	if (rc)
		return rc;
	const struct md_node *old = found;
	rc = api_check_version(r, &old->meta, err);
	if (rc)
		return rc;
	struct mesh_err why = { 0 };
	if (old->spec.role == MD_ROLE_MANAGER && spec->role == MD_ROLE_WORKER && members_may_go(r->store, old, &why))
		return api_rpc_fail(err, why.code, "FailedPrecondition", "%s", why.msg);
	if (old->spec.role == MD_ROLE_WORKER && spec->role == MD_ROLE_MANAGER && members_may_come(r->store, old, &why))
		return api_rpc_fail(err, MESH_E_INVALID, "FailedPrecondition", "%s", why.msg);
	struct md_node *n = store_tx_edit(tx, STORE_NODE, old->meta.id);
	sch_replace(&md_node_spec_schema, &n->spec, spec);
	store_tx_touch_version(tx, n);
	return 0;
}

void api_node_update(struct req *r)
{
	if (req_decode_data(r, &md_node_spec_schema))
		req_change(r, build_update, req_reply_ok);
}

static int build_remove(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const void *found;
	int rc = api_find(r, STORE_NODE, &found, err);
	if (rc)
		return rc;
	const struct md_node *n = found;
	if (n->manager)
		return api_rpc_fail(err, MESH_E_IN_USE, "FailedPrecondition",
		                    "node %s is a cluster manager and is a member of the raft cluster. It must be "
		                    "demoted to worker before removal",
		                    n->meta.id);
	if (n->status.state == MD_NODE_READY && !req_flag(r, "force"))
		return api_rpc_fail(err, MESH_E_IN_USE, "FailedPrecondition",
		                    "node %s is not down and can't be removed", n->meta.id);
	members_remove_node(tx, n);
	return 0;
}

void api_node_remove(struct req *r)
{
	req_change(r, build_remove, req_reply_ok);
}
