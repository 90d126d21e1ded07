/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/manager/trust.h"

#include "base/os/log.h"
#include "control/loop/loop_time.h"
#include "base/core/mem.h"
#include "control/meshd/manager/rate_limit.h"
#include "control/model/wire/tasks.h"

#define CONNECTIONS_MAX 16 /* per node; a manager needs three */
#define TEXT_MAX (64u << 10)
#define RENEWAL_WEIGHT 100 /* signing takes that much longer */

static struct rate_limit *rate_limit_of(struct agent_session *s)
{
	struct rate_limit *r = MAP_ENSURE(&s->mgr->rate_limits, s->node.s, struct rate_limit);
	return r;
}

static int removed(const struct manager *mgr, const char *node, struct mesh_err *err)
{
	const char *refusal = joins_refusal(&mgr->joins, node);
	if (refusal) {
		log_warn("refused a node that wants to join node=%s reason=\"%s\"", node, refusal);
		return mesh_fail(err, MESH_E_FORBIDDEN, "%s", refusal);
	}
	return mesh_fail(err, MESH_E_FORBIDDEN,
	                 "node %s was removed from the swarm; leave it (swarm leave --force) and join again", node);
}

static int too_much(const struct agent_session *s, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_EXHAUSTED,
	                 "node %s says more than a manager listens to (%d messages at once, %d a second)", s->node.s,
	                 RATE_LIMIT_MESSAGES, RATE_LIMIT_MESSAGES_S);
}

int trust_open(struct agent_session *s, struct mesh_err *err)
{
	const struct manager *mgr = s->mgr;
	size_t others = 0;
	for (size_t i = 0; i < mgr->open.len; i++)
		others += mgr->open.data[i] != s && ID_EQ(mgr->open.data[i]->node, s->node);
	if (others >= CONNECTIONS_MAX)
		return mesh_fail(err, MESH_E_EXHAUSTED, "node %s has %zu connections to this manager already",
		                 s->node.s, others);
	return rate_limit_wait(rate_limit_of(s), turns_now()) ? too_much(s, err) : 0;
}

int trust_hear(struct agent_session *s, uint16_t type, const uint8_t *p, size_t n, struct mesh_err *err)
{
	/* A stream that was closed here may still send hundreds of small frames: only their bytes count. */
	unsigned weight = type == NET_RENEW_CSR                                       ? RENEWAL_WEIGHT
	                  : type == NET_DATA || type == NET_END || type == NET_WINDOW ? 0
	                                                                              : 1;
	if (type == NET_RAFT || type == NET_PEER)
		return net_peer_of(s->conn)->manager
		               ? 0
		               : mesh_fail(err, MESH_E_FORBIDDEN, "node %s is a worker and has no say among managers",
		                           s->node.s);
	if (type == NET_SESSION && n && p[0] == WIRE_RUN)
		weight = 10; /* it creates an object in the store */
	return rate_limit_take(rate_limit_of(s), weight, n, turns_now()) ? 0 : too_much(s, err);
}

int trust_status(const struct agent_session *s, const struct wire_status *st, struct mesh_err *err)
{
	for (size_t i = 0; i < st->tasks.n; i++) {
		const struct md_task_status *said = &st->tasks.v[i].status;
		const struct md_task *t = store_get(s->mgr->store, STORE_TASK, st->tasks.v[i].task.s);
		if (t && !ID_EQ(t->node, s->node))
			return mesh_fail(err, MESH_E_FORBIDDEN, "node %s reports for task %s, which is not its own",
			                 s->node.s, t->meta.id);
		if ((said->message && strlen(said->message) > TEXT_MAX) || (said->err && strlen(said->err) > TEXT_MAX))
			return mesh_fail(err, MESH_E_EXHAUSTED, "node %s reports a text of more than %u bytes",
			                 s->node.s, TEXT_MAX);
	}
	return 0;
}

void trust_on_node(struct manager *mgr, const struct md_node *was, const struct md_node *is)
{
	struct mesh_err err = { 0 };
	if (!was || (is && (!was->manager || is->manager)))
		return;
	if (is)
		(void)mesh_fail(&err, MESH_E_FORBIDDEN, "node %s is no manager any more", is->meta.id);
	else
		(void)removed(mgr, was->meta.id, &err);
	for (size_t i = 0; i < mgr->open.len; i++) {
		struct agent_session *s = mgr->open.data[i];
		if (!s->conn || !streq(s->node.s, was->meta.id) || (is && !s->member))
			continue;
		log_info("ending a connection node=%s reason=\"%s\"", s->node.s, err.msg);
		net_close(s->conn, &err);
	}
	if (!is)
		free(map_del(&mgr->rate_limits, was->meta.id));
}

void trust_fini(struct manager *mgr)
{
	map_free_values(&mgr->rate_limits);
}
