/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The routes of reboots. Their progress is in the nodes' objects. */
#include "control/api/common/handler.h"
#include "control/features/reboots/findings.h"
#include "control/features/reboots/steps.h"

struct reboot_request {
	struct str_list nodes;
	bool all, if_required;
	struct str_list ids;
};
#define T reboot_request
static SCHEMA(SF(1, STRS, "Nodes", nodes, 0),
              SF(2, BOOL, "All", all, 0),
              SF(3, BOOL, "IfRequired", if_required, 0),
              SF(4, STRS, "ids", ids, SCH_INTERNAL));
#undef T

static int find_nodes(const struct store *s, struct reboot_request *q, struct mesh_err *err)
{
	bool names_some = q->nodes.n > 0;
	if (q->all == names_some)
		return mesh_fail(err, MESH_E_INVALID, "name either some nodes, or all");

	strs_clear(&q->ids);
	for (size_t i = 0; i < q->nodes.n; i++) {
		const void *found;
		int rc = store_find(s, STORE_NODE, q->nodes.v[i], &found, err);
		if (rc)
			return rc;
		strs_add(&q->ids, ((const struct md_meta *)found)->id);
	}
	if (!q->all)
		return 0;

	/* A drained machine that is off is not waited for. */
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n->status.state == MD_NODE_READY || n->spec.availability != MD_AVAIL_DRAIN)
			strs_add(&q->ids, n->meta.id);
	return 0;
}

static int request(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct reboot_request *q = r->data;

	int rc = find_nodes(r->store, q, err);
	if (rc)
		return rc;

	reboots_clear_failed(tx);
	for (size_t i = 0; i < q->ids.n; i++) {
		rc = reboot_request(tx, store_get(r->store, STORE_NODE, q->ids.v[i]), q->if_required, err);
		if (rc)
			return rc;
	}
	return 0;
}

static void reply(struct req *r)
{
	const struct reboot_request *q = r->data;
	const struct reboot_request answer = { .nodes = q->ids };

	struct jw w = { 0 };
	md_json_write(&w, &reboot_request_schema, &answer);
	req_reply_json(r, 200, &w);
}

static void api_reboot(struct req *r)
{
	if (req_decode_data(r, &reboot_request_schema))
		req_change(r, request, reply);
}

static int cancel(struct req *, struct store_tx *tx, struct mesh_err *)
{
	reboots_clear_failed(tx);
	reboots_clear_missed(tx);
	reboots_cancel_waiting(tx, "a user has cancelled it");
	return 0;
}

static void api_reboots_cancel(struct req *r)
{
	req_change(r, cancel, req_reply_ok);
}

static void api_window(struct req *r)
{
	CLEAN_FINDINGS struct findings all = { 0 };
	reboots_assess_window(r->store, &all);

	struct jw w = jw_begin('{');
	jw_kopen(&w, "Warnings", '[');
	LIST_EACH(&all, const struct finding, f)
		jw_str(&w, f->text);
	jw_close(&w, ']');
	req_reply_close(r, 200, &w);
}

const struct route reboots_routes[] = {
	{ "GET", "/_mesh/reboots", api_window, R_MANAGER },
	{ "POST", "/_mesh/reboots", api_reboot, R_MANAGER },
	{ "DELETE", "/_mesh/reboots", api_reboots_cancel, R_MANAGER },
	{ 0 },
};
