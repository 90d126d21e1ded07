/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The handlers of /_mesh/routes serve the names of the front door, and its settings. */
#include "control/features/door/api/handlers.h"
#include "control/features/door/route_list.h"
#include "control/features/door/setup.h"

static void api_mesh_route_list(struct req *r)
{
	const char *name = req_query(r, "service");
	struct route_list list;

	if (name && *name) {
		const void *svc = NULL;
		struct mesh_err err = { 0 };
		int rc = store_find(r->store, STORE_SERVICE, name, &svc, &err);
		if (rc) {
			req_fail(r, rc, &err);
			return;
		}
		route_list_of_service(r->store, svc, &list);
	} else {
		route_list_all(r->store, &list);
	}

	struct jw w = { 0 };
	md_json_write(&w, &route_list_schema, &list);
	sch_clear(&route_list_schema, &list);
	req_reply_json(r, 200, &w);
}

static void api_mesh_door_inspect(struct req *r)
{
	static const struct md_door_setup defaults;
	const struct md_door_setup *setup = door_setup_of(r->store);
	struct jw w = { 0 };
	md_json_write(&w, &md_door_setup_schema, setup ? setup : &defaults);
	req_reply_json(r, 200, &w);
}

static int configure(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return door_setup_change(tx, r->data, err);
}

static void api_mesh_door_update(struct req *r)
{
	if (req_decode_data(r, &md_door_setup_schema))
		req_change(r, configure, req_reply_no_content);
}

const struct route door_routes[] = {
	{ "GET", "/_mesh/routes", api_mesh_route_list, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/routes/settings", api_mesh_door_inspect, R_MANAGER },
	{ "POST", "/_mesh/routes/settings", api_mesh_door_update, R_MANAGER },
	{ "GET", "/_mesh/certificates", api_mesh_certificate_list, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/certificates/renew", api_mesh_certificate_renew, R_MANAGER },
	{ "GET", "/_mesh/certificates/root", api_mesh_certificate_root, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/certificates/root/rotate", api_mesh_certificate_rotate, R_MANAGER },
	{ "GET", "/_mesh/certificates/acme", api_mesh_acme_inspect, R_MANAGER },
	{ "POST", "/_mesh/certificates/acme", api_mesh_acme_update, R_MANAGER },
	{ 0 },
};
