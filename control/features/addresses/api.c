/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Addresses of the cluster. */
#include "base/core/mem.h"
#include "control/api/common/handler.h"
#include "control/features/addresses/findings.h"
#include "control/features/addresses/addresses.h"
#include "control/model/nodes/replace.h"

static void write_node(struct jw *w, const struct store *s, const struct md_address *a, const struct md_node *n)
{
	const struct dp_address_status *st = md_node_absent(n) ? NULL : md_address_status(n, a);
	const char *why = address_unfit(s, a, n);
	jw_open(w, '{');
	jw_kstr(w, "NodeID", n->meta.id);
	jw_kstr(w, "Hostname", store_node_name(s, n->meta.id));
	jw_kbool(w, "Serves", strs_has(&a->nodes, n->meta.id) && !address_unable(a, n));
	jw_kstr(w, "State", st ? dp_address_state_names.names[st->state] : "unknown");
	jw_kstr(w, "Link", st ? st->link : NULL);
	if (st && st->detail)
		jw_kstr(w, "Detail", st->detail);
	if (why)
		jw_kstr(w, "Reason", why);
	jw_close(w, '}');
}

static void write_problems(struct jw *w, const struct store *s, const struct md_address *a)
{
	CLEAN_FINDINGS struct findings found = { 0 };
	doctor_address_find(s, a, clock_wall_ns(), &found);
	jw_kopen(w, "Problems", '[');
	for (size_t i = 0; i < found.n; i++)
		jw_str(w, found.v[i].text);
	jw_close(w, ']');
}

static void write_address(struct jw *w, const struct store *s, const struct md_address *a)
{
	const struct md_node *holder = store_get(s, STORE_NODE, a->holder.s);
	struct str_list services = { 0 };
	jw_open(w, '{');
	md_json_members(w, &md_address_schema, a, 0, md_address_schema.n);
	jw_kstr(w, "Hostname", store_node_name(s, a->holder.s));
	jw_kbool(w, "Held", address_held_by(a, holder) && !md_node_absent(holder));
	address_services(s, a, &services);
	jw_kstrs(w, "Services", &services);
	strs_clear(&services);
	write_problems(w, s, a);
	jw_kopen(w, "Nodes", '[');
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		write_node(w, s, a, n);
	jw_close(w, ']');
	jw_close(w, '}');
}

static void api_mesh_address_list(struct req *r)
{
	struct jw w = jw_begin('[');
	STORE_EACH(r->store, STORE_ADDRESS, struct md_address, a)
		if (a->state != MD_ADDRESS_REFUSED)
			write_address(&w, r->store, a);
	req_reply_close(r, 200, &w);
}

static void api_mesh_address_inspect(struct req *r)
{
	const struct md_address *a;
	struct mesh_err err = { 0 };
	struct jw w = { 0 };
	int rc = address_find(r->store, r->arg[0], &a, &err);
	if (rc) {
		req_fail(r, rc, &err);
		return;
	}
	write_address(&w, r->store, a);
	req_reply_json(r, 200, &w);
}

struct request {
	struct md_address asked;
	char id[MESH_ID_LEN + 1];
	node_id to;
	struct str_list warnings;
};

static void request_free(void *data)
{
	struct request *q = data;
	sch_clear(&md_address_schema, &q->asked);
	strs_clear(&q->warnings);
	free(q);
}

static struct request *request_new(struct req *r)
{
	struct request *q = XNEW(struct request);
	req_keep(r, q, request_free);
	return q;
}

static int create(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct request *q = r->data;
	strs_clear(&q->warnings);
	api_new_id(r->api, q->id);
	return address_create(tx, q->id, &q->asked, &q->warnings, err);
}

static void created(struct req *r)
{
	const struct request *q = r->data;
	struct jw w = jw_begin('{');
	jw_kstr(&w, "ID", q->id);
	jw_kstrs(&w, "Warnings", &q->warnings);
	req_reply_close(r, 201, &w);
}

static void api_mesh_address_create(struct req *r)
{
	if (!req_decode(r, &md_address_schema, &request_new(r)->asked))
		req_change(r, create, created);
}

static int move(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct request *q = r->data;
	const char *node = req_query(r, "node");
	const struct md_address *a;
	const void *to = NULL;
	int rc = address_find(r->store, r->arg[0], &a, err);
	if (!rc && node && *node)
		rc = store_find(r->store, STORE_NODE, node, &to, err);
	if (!rc)
		rc = address_move(tx, a, to, err);
	if (rc)
		return rc;
	a = store_tx_get(tx, STORE_ADDRESS, a->meta.id);
	mesh_id_set(q->id, a->meta.id);
	q->to = ID_EMPTY(a->target) ? a->holder : a->target;
	return 0;
}

static void moving(struct req *r)
{
	const struct request *q = r->data;
	struct jw w = jw_begin('{');
	jw_kstr(&w, "ID", q->id);
	jw_kstr(&w, "TargetNodeID", q->to.s);
	req_reply_close(r, 200, &w);
}

static void api_mesh_address_move(struct req *r)
{
	(void)request_new(r);
	req_change(r, move, moving);
}

static int drop(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const struct md_address *a;
	int rc = address_find(r->store, r->arg[0], &a, err);
	return rc ? rc : address_remove(tx, a, req_flag(r, "force"), err);
}

static void api_mesh_address_remove(struct req *r)
{
	req_change(r, drop, req_reply_no_content);
}

const struct route addresses_routes[] = {
	{ "GET", "/_mesh/addresses", api_mesh_address_list, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/addresses", api_mesh_address_create, R_MANAGER },
	{ "GET", "/_mesh/addresses/{}", api_mesh_address_inspect, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/addresses/{}/move", api_mesh_address_move, R_MANAGER },
	{ "DELETE", "/_mesh/addresses/{}", api_mesh_address_remove, R_MANAGER },
	{ 0 },
};
