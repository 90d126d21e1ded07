/* SPDX-License-Identifier: GPL-2.0-or-later */
/* GET /_mesh/routes: the names of the front door. */
#include "control/api/mesh/handlers.h"
#include "control/features/door/route_list.h"

void api_mesh_route_list(struct req *r)
{
	const char *name = req_query(r, "service");
	const void *only = NULL;
	struct mesh_err err = { 0 };
	int rc = name && *name ? store_find(r->store, STORE_SERVICE, name, &only, &err) : 0;
	if (rc) {
		req_fail(r, rc, &err);
		return;
	}
	struct route_list list;
	struct jw w = { 0 };
	route_list_make(r->store, only, &list);
	md_json_write(&w, &route_list_schema, &list);
	sch_clear(&route_list_schema, &list);
	req_reply_json(r, 200, &w);
}
