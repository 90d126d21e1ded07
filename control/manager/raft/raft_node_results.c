/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Callbacks of proposals and operations. They are queued, so that none is called from inside another call. */
#include "control/manager/raft/raft_node_impl.h"

#include <errno.h>
#include <stdio.h>

#include "base/os/log.h"
#include "control/model/unsure.h"

void node_later(struct raft_node *n, raft_propose_cb cb, void *arg, int status, uint64_t index,
                const struct mesh_err *err)
{
	if (!cb)
		return;
	struct outcome o = { cb, arg, status, index, err ? *err : (struct mesh_err){ 0 } };
	vec_push(&n->outcomes, o);
}

struct mesh_err node_err(int status, const char *why)
{
	struct mesh_err err = { .code = status };
	snprintf(err.msg, sizeof(err.msg), "%s", why);
	return err;
}

void node_fail_waiting(struct raft_node *n, int status, const char *why, bool dropped)
{
	struct mesh_err err = node_err(status, why);
	if (!dropped)
		(void)mesh_fail_unsure(&err, status, why);
	for (size_t i = n->waiting_head; i < n->waiting.len; i++)
		node_later(n, n->waiting.data[i].cb, n->waiting.data[i].arg, status, n->waiting.data[i].index, &err);
	n->waiting.len = n->waiting_head = 0;
}

void node_fail_all(struct raft_node *n, int status, const char *why)
{
	struct mesh_err err = node_err(status, why);
	node_fail_waiting(n, status, why, false);
	for (size_t i = 0; i < n->incoming.len; i++) {
		node_later(n, n->incoming.data[i].cb, n->incoming.data[i].arg, status, 0, &err);
		free(n->incoming.data[i].p);
	}
	n->incoming.len = 0;
	for (size_t i = 0; i < n->ops.len; i++)
		node_later(n, n->ops.data[i].cb, n->ops.data[i].arg, status, 0, &err);
	n->ops.len = 0;
}

void node_set_leads(struct raft_node *n, bool leads)
{
	if (n->leads == leads)
		return;
	n->leads = leads;
	if (n->c.on_leader)
		n->c.on_leader(n->c.arg, leads);
}

void node_die(struct raft_node *n, const struct mesh_err *err)
{
	if (n->fatal)
		return;
	n->fatal = true;
	log_error("raft: this member has stopped error=%s", err->msg);
	node_fail_all(n, -EIO, err->msg);
	node_set_leads(n, false);
	if (n->c.on_fatal && !n->opening)
		n->c.on_fatal(n->c.arg, err);
}

void node_call_outcomes(struct raft_node *n)
{
	struct outcome *o = n->outcomes.data;
	size_t len = n->outcomes.len;
	n->outcomes.data = NULL;
	n->outcomes.len = n->outcomes.cap = 0;
	for (size_t i = 0; i < len; i++)
		o[i].cb(o[i].arg, o[i].status, o[i].index, o[i].status ? &o[i].err : NULL);
	free(o);
}
