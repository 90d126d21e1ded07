/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/rpc/call.h"

#include "base/core/version.h"
#include "control/model/json.h"
#include "control/rpc/mux.h"

const struct rpc_method *rpc_method_of(const struct rpc_method *methods, const struct rpc_call *call, bool node_port)
{
	for (const struct rpc_method *m = methods; m->name; m++)
		if (streq(m->name, call->request->what ?: "") && node_port == !!(m->flags & RPC_NODE_PORT))
			return m;
	return NULL;
}

static void dispatch(const struct rpc_server *s, struct rpc_call *call)
{
	const char *name = call->request->what ?: "";
	call->method = rpc_method_of(s->methods, call, s->node_port);
	if (!call->method && s->other)
		call->method = s->other(call, s->node_port);
	if (call->method) {
		call->method->handler(call);
		return;
	}
	CLEAN_FREE char *why =
		xasprintf("this node's meshd %s does not know \"%.32s\": upgrade it", mesh_version, name);
	rpc_fail(call, MESH_E_UNSUPPORTED, why);
}

int rpc_serve(const struct rpc_server *s, struct mux *t, struct net_conn *conn, uint16_t type, uint32_t id,
              const uint8_t *p, size_t n)
{
	struct wire_call request = { 0 };
	if (type != NET_CALL) {
		(void)mux_frame(t, "", type, id, p, n); /* its call may have ended here */
		return 0;
	}
	int rc = id ? sch_decode(&wire_call_schema, &request, p, n) : MESH_E_PROTOCOL;
	if (!rc) {
		struct rpc_call *call = mux_accept(t, id);
		call->request = &request;
		call->context = s->context;
		call->conn = conn;
		dispatch(s, call);
	}
	sch_clear(&wire_call_schema, &request);
	return rc;
}

void rpc_defer(struct rpc_call *call, void (*cancel)(void *job), void *job)
{
	call->cancel = cancel;
	call->arg = job;
}

bool rpc_write(struct rpc_call *call, const void *p, size_t n)
{
	return mux_send(call, p, n, 0);
}

bool rpc_write_with_credit(struct rpc_call *call, const void *p, size_t n)
{
	return mux_send(call, p, n, n);
}

void rpc_send(struct rpc_call *call, const void *record)
{
	struct jw w = { 0 };
	if (call->method->flags & RPC_JSON)
		md_json_write(&w, call->method->schema, record);
	else
		sch_encode(call->method->schema, record, &w.b);
	(void)rpc_write(call, w.b.data, w.b.len); /* call->waits has the result */
	buf_fini(&w.b);
}

void rpc_answer(struct rpc_call *call, const void *record)
{
	rpc_send(call, record);
	rpc_end(call, 0, NULL);
}

void rpc_answer_json(struct rpc_call *call, struct jw *w)
{
	(void)rpc_write(call, w->b.data, w->b.len); /* nothing follows that would have to wait */
	buf_fini(&w->b);
	rpc_end(call, 0, NULL);
}

void rpc_fail(struct rpc_call *call, int code, const char *why)
{
	struct mesh_err err = { 0 };
	rpc_end(call, mesh_fail(&err, code, "%s", why), &err);
}
