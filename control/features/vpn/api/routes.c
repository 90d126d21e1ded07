/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The routes of the VPN. */
#include "base/net/wireguard_key.h"
#include "base/os/clock.h"
#include "control/api/common/handler.h"
#include "control/features/vpn/api/show.h"
#include "control/features/vpn/requests.h"
#include "control/model/objects/endpoint.h"

constexpr uint64_t ANSWER_MS = 2000;

/* ---- reading -------------------------------------------------------------------------------------- */

struct question {
	struct rpc_ask *ask;
	struct dp_gateway_status *seen; /* NULL: the node has not answered */
	char *unseen;
};

static void question_free(void *data)
{
	struct question *q = data;

	rpc_ask_cancel(q->ask);
	sch_free(&dp_gateway_status_schema, q->seen);
	free(q->unseen);
	free(q);
}

static void on_record(void *arg, const char *, const char *p, size_t n)
{
	struct question *q = ((struct req *)arg)->data;

	sch_free(&dp_gateway_status_schema, q->seen);
	q->seen = sch_new(&dp_gateway_status_schema);
	if (sch_decode(&dp_gateway_status_schema, q->seen, p, n))
		sch_free(&dp_gateway_status_schema, TAKE(q->seen));
}

static void on_node_end(void *arg, const char *, int code, const struct mesh_err *err)
{
	struct question *q = ((struct req *)arg)->data;
	if (code)
		str_set(&q->unseen, err ? mesh_err_text(err, code) : mesh_code_text(code));
}

static void reply(void *arg)
{
	struct req *r = arg;
	struct question *q = r->data;
	const struct store *s = r->api->ops->store(r->api->arg);
	struct jw w = { 0 };

	q->ask = NULL;
	if (!s) {
		req_error(r, 503, "this node is no manager any more: ask another");
		return;
	}
	vpn_show(&w, s, q->seen, q->unseen, clock_wall_ns());
	req_reply_json(r, 200, &w);
}

/* The last gateway's node is asked also while the VPN is off, so that a client sees it stop. */
static void api_mesh_vpn(struct req *r)
{
	static const struct rpc_ask_ops ops = { on_record, on_node_end, reply };
	const struct md_vpn *v = store_get(r->store, STORE_VPN, MD_VPN_ID);
	struct question *q = XNEW(struct question);

	req_keep(r, q, question_free);
	if (!v || !store_get(r->store, STORE_NODE, v->node.s) || !r->api->ops->ask) {
		q->unseen = v && v->enabled ? xstrdup("no manager is ready for it") : NULL;
		reply(r);
		return;
	}

	const struct rpc_question asked = { .name = VPN_CALL, .timeout_ms = ANSWER_MS, .node = v->node.s };
	q->ask = r->api->ops->ask(r->api->arg, &asked, &ops, r);
}

static void api_mesh_peer_list(struct req *r)
{
	struct jw w = jw_begin('[');
	STORE_EACH(r->store, STORE_PEER, struct md_peer, p)
		md_json_write(&w, &md_peer_schema, p);
	req_reply_close(r, 200, &w);
}

/* ---- on and off ----------------------------------------------------------------------------------- */

#define T vpn_settings
static SCHEMA(SF(1, U32, "Port", port, 0),
              SF(2, STR, "Endpoint", endpoint, 0),
              SF(3, BYTES, "private_key", private_key, SCH_INTERNAL),
              SF(4, BYTES, "public_key", public_key, SCH_INTERNAL));
#undef T

static int enable(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const struct vpn_settings *asked = r->data;
	const struct md_vpn *v = vpn_enabled(r->store);
	uint32_t number = vpn_port_after(r->store, asked);
	const struct md_port port = { .protocol = MD_PROTO_UDP, .target = number, .published = number };

	strs_clear(&r->warnings);
	int rc = vpn_enable(tx, asked, &r->warnings, err);
	if (rc || (v && v->port == number) || !r->api->ops->check_published)
		return rc;
	return r->api->ops->check_published(r->api->arg, &port, err);
}

static void enabled(struct req *r)
{
	struct jw w = jw_begin('{');
	jw_kstrs(&w, "Warnings", &r->warnings);
	req_reply_close(r, 200, &w);
}

static void api_mesh_vpn_enable(struct req *r)
{
	struct vpn_settings *asked = req_decode_data(r, &vpn_settings_schema);
	uint8_t private_key[WG_KEY], public_key[WG_KEY];
	if (!asked)
		return;
	if (wg_key_new(private_key)) {
		req_error(r, 500, "the kernel gives no random bytes for a key");
		return;
	}

	wg_key_public(private_key, public_key);
	bytes_set(&asked->private_key, private_key, WG_KEY);
	bytes_set(&asked->public_key, public_key, WG_KEY);
	mesh_wipe(private_key, WG_KEY);
	req_change(r, enable, enabled);
}

static int disable(struct req *, struct store_tx *tx, struct mesh_err *)
{
	vpn_disable(tx);
	return 0;
}

static void api_mesh_vpn_disable(struct req *r)
{
	req_change(r, disable, req_reply_no_content);
}

/* ---- peers ---------------------------------------------------------------------------------------- */

struct peer_change {
	struct peer_request asked;
	char id[MESH_ID_LEN + 1];
};
#define T peer_change
static SCHEMA(SF(1, STR, "Name", asked.name, 0),
              SF(2, BYTES, "PublicKey", asked.public_key, 0),
              SF(3, STRS, "Networks", asked.networks, 0),
              SF(4, BOOL, "Server", asked.server, 0),
              SF(5, I64, "Duration", asked.duration_ns, 0));
#undef T

static void reply_id(struct req *r, int status)
{
	const struct peer_change *change = r->data;
	struct jw w = jw_begin('{');

	jw_kstr(&w, "ID", change->id);
	req_reply_close(r, status, &w);
}

static int add(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct peer_change *change = r->data;

	api_new_id(r->api, change->id);
	return peer_add(tx, change->id, &change->asked, err);
}

static void added(struct req *r)
{
	reply_id(r, 201);
}

static void api_mesh_peer_add(struct req *r)
{
	if (req_decode_data(r, &peer_change_schema))
		req_change(r, add, added);
}

static int drop(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct peer_change *change = r->data;
	return peer_remove(tx, r->arg[0], change->id, err);
}

static void dropped(struct req *r)
{
	reply_id(r, 200);
}

static void api_mesh_peer_remove(struct req *r)
{
	req_keep(r, XNEW(struct peer_change), free);
	req_change(r, drop, dropped);
}

const struct route vpn_routes[] = {
	{ "GET", "/_mesh/vpn", api_mesh_vpn, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/vpn/enable", api_mesh_vpn_enable, R_MANAGER },
	{ "POST", "/_mesh/vpn/disable", api_mesh_vpn_disable, R_MANAGER },
	{ "GET", "/_mesh/vpn/peers", api_mesh_peer_list, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/vpn/peers", api_mesh_peer_add, R_MANAGER },
	{ "DELETE", "/_mesh/vpn/peers/{}", api_mesh_peer_remove, R_MANAGER },
	{ 0 },
};
