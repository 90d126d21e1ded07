/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The routes of pools. */
#include "control/api/common/handler.h"
#include "control/features/pools/requests.h"

static void api_pool_list(struct req *r)
{
	struct jw w = jw_begin('[');
	STORE_EACH(r->store, STORE_POOL, struct md_pool, p)
		md_json_write(&w, &md_pool_schema, p);
	req_reply_close(r, 200, &w);
}

static void api_pool_inspect(struct req *r)
{
	const struct md_pool *p = need_object(r, STORE_POOL);
	struct jw w = { 0 };
	if (!p)
		return;
	md_json_write(&w, &md_pool_schema, p);
	req_reply_json(r, 200, &w);
}

static int create(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	char id[MESH_ID_LEN + 1];
	api_new_id(r->api, id);
	return pool_create(tx, id, r->data, err);
}

static void api_pool_create(struct req *r)
{
	if (req_decode_data(r, &md_pool_spec_schema))
		req_change(r, create, req_reply_ok);
}

static int update(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const void *found;
	int rc = api_find(r, STORE_POOL, &found, err);
	if (rc || (rc = api_check_version(r, found, err)))
		return rc;
	return pool_update(tx, found, r->data, err);
}

static void api_pool_update(struct req *r)
{
	if (req_decode_data(r, &md_pool_spec_schema))
		req_change(r, update, req_reply_ok);
}

static int remove_all(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const void *found;
	return api_find(r, STORE_POOL, &found, err) ?: pool_remove(tx, found, NULL, req_flag(r, "force"), err);
}

static void api_pool_remove(struct req *r)
{
	req_change(r, remove_all, req_reply_ok);
}

static int evict(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const void *found;
	return api_find(r, STORE_POOL, &found, err) ?: pool_remove(tx, found, r->arg[1], req_flag(r, "force"), err);
}

static void api_pool_evict(struct req *r)
{
	req_change(r, evict, req_reply_ok);
}

const struct route pools_routes[] = {
	{ "GET", "/_mesh/pools", api_pool_list, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/pools/{}", api_pool_inspect, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/pools/create", api_pool_create, R_MANAGER },
	{ "POST", "/_mesh/pools/{}/update", api_pool_update, R_MANAGER },
	{ "DELETE", "/_mesh/pools/{}", api_pool_remove, R_MANAGER },
	{ "DELETE", "/_mesh/pools/{}/machines/{}", api_pool_evict, R_MANAGER },
	{ 0 },
};
