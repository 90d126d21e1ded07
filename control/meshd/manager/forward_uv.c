/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sends this manager's writes and reads to the leader, and again if the leader changes. */
#include <errno.h>
#include <stdio.h>

#include "base/core/mem.h"
#include "control/model/unsure.h"
#include "control/manager/raft/raft.h"
#include "control/meshd/manager/lost_log.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/peers.h"
#include "control/meshd/manager/versions.h"

#define TICK_MS 20
#define PATIENCE_MS 8000 /* until a request fails without a leader; an election takes less than a second */
#define APPLIED 16384    /* commands that are known to have been applied */

struct pending {
	struct rpc_request request;
	struct forward *f;
	bool read;
	struct buf cmd;   /* the command, of a write */
	uint64_t asked;   /* member it was sent to, 0: none */
	uint64_t refused; /* the last member that said it does not lead */
	uint64_t again;   /* next attempt: uv_now */
	uint64_t index;   /* of a read: done once this log index is applied here; 0: unknown */
	bool own;         /* a callback of the local Raft node is outstanding */
	unsigned sent;    /* so often; a leader may have committed it */
	api_done done;
	void *arg;
};
struct forward {
	struct manager *mgr;
	struct rpc_pending *pending; /* the manager's, because a callback may close this struct */
	uint64_t applied[APPLIED];   /* hashes, each at its lowest bits */
};

static uint64_t now(const struct forward *f)
{
	return uv_now(f->pending->loop);
}

static void release(struct pending *p)
{
	if (p->own)
		return; /* on_own frees it */
	buf_fini(&p->cmd);
	free(p);
}

static void finish(struct pending *p, int code, const struct mesh_err *err)
{
	rpc_request_stop(&p->request);
	p->done(p->arg, code, NULL, err);
	release(p);
}

/* Ends p for a reason that says nothing about its outcome. */
static void give_up(struct pending *p, int code, const struct mesh_err *why)
{
	struct mesh_err err = *why;
	if (!p->read && p->sent)
		(void)mesh_fail_unsure(&err, code, mesh_err_text(why, code));
	finish(p, code, &err);
}

/*
 * Ends p with the outcome of one of its copies. If that one was refused, another may still be applied, unless an object that
 * they change has changed since.
 */
static void conclude(struct pending *p, int code, const struct mesh_err *err)
{
	static const struct mesh_err none;
	if (code && code != MESH_E_OUT_OF_SEQUENCE && p->sent > 1)
		give_up(p, code, err ? err : &none);
	else
		finish(p, code, err);
}

/* ---- no leader ---- */

static const char *why_missing(const struct forward *f, const struct md_node *n)
{
	if (versions_is_refused(f->mgr, n->meta.id))
		return ", whose version does not work with this one: see the log";
	if (peers_log_lost(manager_peers(f->mgr), n->manager->raft_id))
		return ", which has lost its log and cannot vote";
	return "";
}

/* Names the managers that do not answer, or this manager's disk when that is the reason. */
static int no_leader(const struct forward *f, struct mesh_err *err)
{
	const struct mesh_err *full = manager_raft(f->mgr) ? raft_node_full(manager_raft(f->mgr)) : NULL;
	if (lost_log(f->mgr))
		return lost_log_explain(f->mgr, err);
	if (full)
		return mesh_fail(err, MESH_E_NO_LEADER,
		                 "this manager's disk is full, and it knows nothing new until there is room. Other "
		                 "managers answer: %s",
		                 full->msg);
	if (manager_raft(f->mgr) && raft_node_slow(manager_raft(f->mgr)))
		return mesh_fail(err, MESH_E_NO_LEADER,
		                 "this manager's disk is slow, and it knows nothing new until its write to %s/raft "
		                 "ends. Ask another manager",
		                 manager_daemon(f->mgr)->opt->state);
	char missing[300] = "";
	unsigned all = 0, here = 0;
	STORE_EACH(manager_store(f->mgr), STORE_NODE, struct md_node, n) {
		if (!n->manager)
			continue;
		all++;
		if (n->manager->raft_id == manager_member(f->mgr) ||
		    peers_where(manager_peers(f->mgr), n->manager->raft_id)) {
			here++;
			continue;
		}
		size_t used = strlen(missing);
		snprintf(missing + used, sizeof(missing) - used, "%s%s (%s%s)", used ? ", " : "", md_node_name(n),
		         n->manager->addr ? n->manager->addr : "?", why_missing(f, n));
	}
	return mesh_fail(
		err, MESH_E_NO_LEADER,
		"rpc error: code = Unknown desc = The swarm does not have a leader. It's possible that too few "
		"managers are online. Make sure more than half of the managers are online. %u of %u managers "
		"answer%s%s%s",
		here, all, *missing ? "; these do not: " : "", missing,
		*missing && here <= all / 2 ? ". Start them again, or go on without them if they are lost for good "
					      "(swarm init --force-new-cluster)"
					    : "");
}

/* ---- sending ---- */

/* A leader whose disk is full steps down, one whose disk fails stops. The others may have the entry already, so this is no refusal. */
static bool leads_no_more(int64_t code)
{
	return code == MESH_E_NO_LEADER || code == MESH_E_CLOSED || code == -ENOSPC || code == -EIO;
}

/* The member that was asked does not lead. Another one is asked at once, the same one after a while. */
static void ask_again(struct pending *p)
{
	p->refused = p->asked;
	p->asked = 0;
	p->again = now(p->f) + TICK_MS;
}

static void on_own(void *arg, int status, uint64_t, const struct mesh_err *err)
{
	struct pending *p = arg;
	p->own = false;
	if (!p->request.table) {
		release(p);
		return;
	}
	if (leads_no_more(status) || (p->read && manager_migrates(p->f->mgr))) {
		ask_again(p);
	} else if (p->read && !status) {
		finish(p, 0, NULL);
	} else if (status || !p->read) {
		conclude(p, status, err);
	}
}

static void ask(struct pending *p)
{
	struct forward *f = p->f;
	struct raft_node *raft = manager_raft(f->mgr);
	uint64_t leader = raft ? raft_node_leader(raft) : 0, self = manager_member(f->mgr);
	if (!leader || p->own || p->asked == leader || (leader == p->refused && now(f) < p->again))
		return;
	if (leader == self) {
		p->asked = self;
		p->sent++;
		p->own = true;
		if (p->read)
			raft_node_read(raft, on_own, p);
		else
			raft_node_propose(raft, p->cmd.data, p->cmd.len, on_own, p);
		return;
	}
	struct peer_request r = { .number = p->request.number, .command = { p->cmd.data, p->cmd.len } };
	if (peers_send(manager_peers(f->mgr), leader, p->read ? PEER_READ : PEER_WRITE, &r)) {
		p->asked = leader;
		p->sent++;
	}
}

/* A read is done once its log index is applied here. */
static void check_read(struct forward *f, struct pending *p)
{
	if (p->read && p->index && raft_node_applied(manager_raft(f->mgr)) >= p->index)
		finish(p, 0, NULL);
}

static void advance(struct rpc_request *r)
{
	struct pending *p = (struct pending *)r;
	ask(p); /* Raft calls back later */
	check_read(p->f, p);
}

void forward_kick(struct forward *f)
{
	RPC_EACH(f->pending, struct pending, p)
		advance(&p->request);
}

void forward_lost(struct forward *f, uint64_t member)
{
	RPC_EACH(f->pending, struct pending, p)
		if (p->asked == member)
			p->asked = 0;
}

static void on_fail(struct rpc_request *r, const struct mesh_err *why)
{
	struct pending *p = (struct pending *)r;
	struct mesh_err err = *why;
	give_up(p, why->code == MESH_E_TIMEOUT ? no_leader(p->f, &err) : why->code, &err);
}

static struct pending *begin(struct forward *f, api_done done, void *arg)
{
	static const struct rpc_request_ops ops = { on_fail, advance, TICK_MS };
	struct pending *p = XNEW(struct pending);
	*p = (struct pending){ .f = f, .done = done, .arg = arg };
	rpc_request_start(f->pending, &p->request, &ops, PATIENCE_MS);
	return p;
}

void forward_write(struct forward *f, struct buf *cmd, api_done done, void *arg)
{
	struct pending *p = begin(f, done, arg);
	p->cmd = *cmd;
	*cmd = (struct buf){ 0 };
	ask(p);
}

void forward_read(struct forward *f, api_done done, void *arg)
{
	struct pending *p = begin(f, done, arg);
	p->read = true;
	ask(p);
}

/* ---- answers ---- */

bool forward_knows(const struct forward *f, const void *cmd, size_t n)
{
	uint64_t hash = hash64(cmd, n);
	return f->applied[hash % APPLIED] == hash;
}

void forward_applied(struct forward *f, const void *cmd, size_t n, int rc, const struct mesh_err *err)
{
	uint64_t hash = hash64(cmd, n);
	const struct rpc_pending *pending = f->pending;
	f->applied[hash % APPLIED] = hash;
	RPC_EACH(pending, struct pending, p)
		if (!p->read && p->cmd.len == n && !memcmp(p->cmd.data, cmd, n)) {
			conclude(p, rc, err);
			break;
		}
	RPC_EACH(pending, struct pending, p)
		check_read(f, p);
}

/*
 * This store became a snapshot, which may hold what waits here. Sent again, that would be refused although it took effect.
 */
void forward_restored(struct forward *f)
{
	static const struct mesh_err why = { MESH_E_TIMEOUT, "this manager was cut off from the others" };
	RPC_EACH(f->pending, struct pending, p)
		if (!p->read && p->sent)
			give_up(p, why.code, &why);
}

void forward_done(struct forward *f, const struct peer_done *d)
{
	struct pending *p = (struct pending *)rpc_pending_get(f->pending, d->number);
	struct mesh_err err = { 0 };
	if (!p)
		return;
	if (!d->code && p->read) {
		p->index = d->index;
		check_read(f, p);
	} else if (leads_no_more(d->code)) {
		ask_again(p);
	} else if (!p->read && (d->code == MESH_E_OUT_OF_SEQUENCE || d->code == MESH_E_CONFLICT)) {
		/*
			 * Refused when it was applied. This manager applies the same log: it finds whether the command was in
			 * there before, sent to an earlier leader, and took effect.
			 */
		return;
	} else if (d->code) {
		int code = wire_code(d->code);
		(void)mesh_fail(&err, code, "%s", d->text ? d->text : "");
		conclude(p, code, &err);
	}
}

/* ---- life ---- */

struct forward *forward_new(struct manager *mgr, struct rpc_pending *pending)
{
	struct forward *f = XNEW(struct forward);
	f->mgr = mgr;
	f->pending = pending;
	return f;
}

void forward_close(struct forward *f)
{
	rpc_pending_fail(f->pending, &(struct mesh_err){ MESH_E_CLOSED, "this node is no manager any more" });
	free(f);
}
