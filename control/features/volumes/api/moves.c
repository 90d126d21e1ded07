/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Moves of volumes between nodes. */
#include "base/core/mem.h"
#include "control/features/volumes/api/handlers.h"
#include "control/features/volumes/moves/requests.h"
#include "control/model/volumes/volumes.h"

/* Maps the name of each folder of the move to its path. */
static void write_paths(struct jw *w, const struct store *s, const struct md_move *m)
{
	jw_kopen(w, "Paths", '{');
	for (size_t i = 0; i < m->volumes.n; i++) {
		const struct md_volume *v = store_by_name(s, STORE_VOLUME, m->volumes.v[i]);
		if (v && v->path)
			jw_kstr(w, v->name, v->path);
	}
	jw_close(w, '}');
}

static void write_move(struct jw *w, const struct store *s, const struct md_move *m)
{
	jw_open(w, '{');
	md_json_members(w, &md_move_schema, m, 0, md_move_schema.n);
	jw_kstr(w, "FromHostname", store_node_name(s, m->from.s));
	jw_kstr(w, "ToHostname", store_node_name(s, m->to.s));
	write_paths(w, s, m);
	jw_close(w, '}');
}

void api_mesh_move_list(struct req *r)
{
	struct jw w = jw_begin('[');
	STORE_EACH(r->store, STORE_MOVE, struct md_move, m)
		write_move(&w, r->store, m);
	req_reply_close(r, 200, &w);
}

void api_mesh_move_inspect(struct req *r)
{
	const struct md_move *m = store_get(r->store, STORE_MOVE, r->arg[0]);
	struct jw w = { 0 };
	if (!m) {
		req_error(r, 404, "move %.100s not found", r->arg[0]);
		return;
	}

	write_move(&w, r->store, m);
	req_reply_json(r, 200, &w);
}

/* The request's data is the id of its move, or "" if there is nothing to move. */
static void answer(struct req *r)
{
	const struct store *s = r->api->ops->store(r->api->arg);
	const struct md_move *m = s ? store_get(s, STORE_MOVE, r->data) : NULL;
	struct jw w = { 0 };

	if (m) {
		write_move(&w, s, m);
	} else {
		jw_open(&w, '{');
		jw_close(&w, '}');
	}
	req_reply_json(r, 200, &w);
}

static int begin(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const void *node;
	int rc = store_find(r->store, STORE_NODE, req_query(r, "node"), &node, err);
	api_new_id(r->api, r->data);
	if (rc)
		return rc;

	return move_request(tx, r->arg[0], volumes_source_node(r), node, r->data, err);
}

void api_mesh_volume_move(struct req *r)
{
	const char *node = req_query(r, "node");
	req_keep(r, xcalloc(MESH_ID_LEN + 1, 1), free);
	if (node && *node)
		req_change(r, begin, answer);
	else
		req_error(r, 400, "the request names no node");
}

static int cancel(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return move_request_cancel(tx, r->arg[0], r->data, err);
}

void api_mesh_volume_move_cancel(struct req *r)
{
	req_keep(r, xcalloc(MESH_ID_LEN + 1, 1), free);
	req_change(r, cancel, answer);
}
