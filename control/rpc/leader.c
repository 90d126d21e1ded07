/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/rpc/leader.h"

#include "control/model/unsure.h"
#include "control/model/wire/tasks.h"

#define ANSWER_MS 60000
#define NEEDS_MS 5000 /* enough for an election */
#define AGAIN_MS 250

struct request {
	struct rpc_request pending;
	struct rpc_leader *leader;
	struct buf message;
	bool sent;
	rpc_ran_fn ran; /* one of the three is set */
	rpc_found_fn found;
	rpc_needs_fn needs;
	void *arg;
};

static const struct mesh_err no_leader = { MESH_E_NO_LEADER, "no manager of the swarm can be reached from this node" };

bool rpc_session_send(struct net_conn *conn, enum wire_kind kind, const void *msg)
{
	CLEAN_BUF struct buf b = { 0 };
	wire_encode(kind, wire_schema(kind), msg, &b);
	return net_send(conn, NET_SESSION, 0, b.data, b.len); /* it overtakes a full queue */
}

static bool takes(const struct rpc_leader *l, enum wire_kind kind)
{
	return l->conn && (kind != WIRE_MOVED || l->has_ordered_moves);
}

bool rpc_leader_send(struct rpc_leader *l, enum wire_kind kind, const void *msg)
{
	if (!takes(l, kind))
		return false;
	rpc_session_send(l->conn, kind, msg);
	return true;
}

/* ---- answers ---- */

void rpc_leader_cancel(struct rpc_request *r)
{
	if (!r)
		return;
	rpc_request_stop(r);
	buf_fini(&((struct request *)r)->message);
	free(r);
}

static void finish(struct request *r, const struct mesh_err *err, const struct wire_found *found)
{
	struct request was = *r;
	rpc_leader_cancel(&r->pending);
	if (was.ran)
		was.ran(was.arg, err->code, err);
	else if (was.found)
		was.found(was.arg, found);
	else
		was.needs(was.arg, found->needs);
}

static void on_fail(struct rpc_request *pending, const struct mesh_err *why)
{
	struct request *r = (struct request *)pending;
	struct mesh_err err = no_leader;
	if (r->sent)
		(void)mesh_fail_unsure(&err, why->code, why->msg);
	finish(r, &err, &(struct wire_found){ 0 });
}

void rpc_leader_ran(struct rpc_leader *l, const struct wire_ran *answer)
{
	struct request *r = (struct request *)rpc_pending_get(&l->pending, answer->number);
	struct mesh_err err = { 0 };
	int code = wire_code(answer->code);
	if (code)
		(void)mesh_fail(&err, code, "%s", answer->text && *answer->text ? answer->text : mesh_code_text(code));
	if (r && r->ran)
		finish(r, &err, NULL);
}

void rpc_leader_found(struct rpc_leader *l, const struct wire_found *answer)
{
	struct request *r = (struct request *)rpc_pending_get(&l->pending, answer->number);
	if (r && r->needs && !answer->needs)
		r->sent = false;
	else if (r && !r->ran)
		finish(r, NULL, answer);
}

/* ---- requests ---- */

static void try_send(struct rpc_request *pending)
{
	struct request *r = (struct request *)pending;
	if (r->sent || !r->leader->conn)
		return;
	r->sent = true;
	(void)net_send(r->leader->conn, NET_SESSION, 0, r->message.data, r->message.len);
}

/* number is a member of msg. */
static struct rpc_request *start(struct request with, enum wire_kind kind, const void *msg, uint64_t *number)
{
	static const struct rpc_request_ops ops = { on_fail, try_send, AGAIN_MS };
	struct request *r = XNEW(struct request);
	*r = with;
	rpc_request_start(&r->leader->pending, &r->pending, &ops,
	                  r->needs || kind == WIRE_VOLUMES ? NEEDS_MS : ANSWER_MS);
	*number = r->pending.number;
	wire_encode(kind, wire_schema(kind), msg, &r->message);
	try_send(&r->pending);
	return &r->pending;
}

void rpc_leader_volumes(struct rpc_leader *l, const struct wire_volumes *report, rpc_ran_fn done, void *arg)
{
	struct wire_volumes msg = *report;
	if (!l->conn)
		done(arg, no_leader.code, &no_leader);
	else
		start((struct request){ .leader = l, .ran = done, .arg = arg }, WIRE_VOLUMES, &msg, &msg.number);
}

void rpc_leader_run(struct rpc_leader *l, const struct wire_run *run, bool wait, rpc_ran_fn done, void *arg)
{
	struct wire_run msg = *run;
	if (l->conn || wait)
		start((struct request){ .leader = l, .ran = done, .arg = arg }, WIRE_RUN, &msg, &msg.number);
	else
		done(arg, no_leader.code, &no_leader);
}

struct rpc_request *rpc_leader_find(struct rpc_leader *l, const char *image, rpc_found_fn done, void *arg)
{
	struct wire_find msg = { .image = (char *)(uintptr_t)image };
	if (!l->conn)
		return NULL;
	return start((struct request){ .leader = l, .found = done, .arg = arg }, WIRE_FIND, &msg, &msg.number);
}

struct rpc_request *rpc_leader_successor(struct rpc_leader *l, const char *volume, rpc_found_fn done, void *arg)
{
	struct wire_find msg = { .volume = (char *)(uintptr_t)volume };
	if (!l->conn)
		return NULL;
	return start((struct request){ .leader = l, .found = done, .arg = arg }, WIRE_FIND, &msg, &msg.number);
}

struct rpc_request *rpc_leader_needs(struct rpc_leader *l, rpc_needs_fn done, void *arg)
{
	struct wire_find msg = { 0 };
	return start((struct request){ .leader = l, .needs = done, .arg = arg }, WIRE_FIND, &msg, &msg.number);
}

/* ---- the session ---- */

void rpc_leader_welcomed(struct rpc_leader *l, struct net_conn *conn)
{
	l->conn = conn;
	RPC_EACH(&l->pending, struct rpc_request, r)
		try_send(r);
}

void rpc_leader_lost(struct rpc_leader *l)
{
	l->conn = NULL;
	l->has_ordered_moves = false;
	RPC_EACH(&l->pending, struct request, r)
		if (r->needs)
			r->sent = false;
		else
			on_fail(&r->pending, &(struct mesh_err){ MESH_E_CLOSED, "lost the manager of the swarm" });
}
