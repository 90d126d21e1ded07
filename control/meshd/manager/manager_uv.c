/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/loop/loop_time.h"
#include "base/core/mem.h"
#include "control/api/mesh/why.h"
#include "control/effects/jobs.h"
#include "control/manager/store/size.h"
#include "control/manager/swarm/tuning.h"
#include "control/meshd/manager/backup.h"
#include "control/meshd/manager/finds.h"
#include "control/meshd/manager/lost_log.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/manager/peers.h"
#include "control/meshd/manager/run_requests.h"
#include "control/meshd/manager/trust.h"
#include "control/net/seal.h"

struct store *manager_store(struct manager *mgr)
{
	return mgr->store;
}

bool manager_leads(const struct manager *mgr)
{
	return mgr->orch != NULL;
}

bool manager_migrates(const struct manager *mgr)
{
	return mgr->migrating;
}

size_t manager_sessions(const struct manager *mgr)
{
	return mgr->sessions.count;
}

uint64_t manager_term(const struct manager *mgr)
{
	return mgr->raft ? raft_node_term(mgr->raft) : 0;
}

struct meshd *manager_daemon(struct manager *mgr)
{
	return mgr->m;
}

uint64_t manager_leader(const struct manager *mgr)
{
	return mgr->raft ? raft_node_leader(mgr->raft) : 0;
}

struct raft_node *manager_raft(struct manager *mgr)
{
	return mgr->raft;
}

struct peers *manager_peers(struct manager *mgr)
{
	return mgr->peers;
}

uint64_t manager_member(const struct manager *mgr)
{
	return mgr->member;
}

struct rpc_ask *manager_ask(struct manager *mgr, const struct rpc_question *q, const struct rpc_ask_ops *ops, void *arg)
{
	return rpc_ask(mgr->m->loop, mgr->mux, mgr->store, q, ops, arg);
}

struct mux *manager_mux(struct manager *mgr)
{
	return mgr->mux;
}

uv_loop_t *manager_loop(const struct manager *mgr)
{
	return mgr->m->loop;
}

int64_t manager_heartbeat_ns(const struct manager *mgr)
{
	const struct md_cluster *c = store_cluster(mgr->store);
	int64_t p = c ? c->spec.dispatcher.heartbeat_period : 0;
	return p > 0 ? p : 5 * NS_PER_SEC;
}

/* ---- store and log ---- */

/* Earlier versions of meshd refuse this node's directory before anything is in it that they would lose. */
static void mark_level(struct manager *mgr)
{
	struct mesh_err err = { 0 };
	unsigned level = store_level(mgr->store);
	if (mgr->level == level)
		return;
	mgr->level = level;
	if (state_mark(mgr->m->opt->state, level, &err))
		log_error("earlier versions of meshd may damage the state directory reason=\"%s\"", err.msg);
}

static void tune(struct manager *mgr)
{
	const struct md_cluster *c = store_cluster(mgr->store);
	mgr->tuning = tuning_raft(c ? &c->spec : NULL);
	if (mgr->raft)
		raft_node_tune(mgr->raft, &mgr->tuning);
}

static void on_store(void *arg, const struct store_event *ev)
{
	struct manager *mgr = arg;
	if (ev->object == STORE_VOLUME) {
		mgr->standby_ages.mono_ns = clock_mono_ns();
		standby_ages_event(&mgr->standby_ages, ev, clock_wall_ns());
	}
	if (ev->object == STORE_CLUSTER) {
		mark_level(mgr);
		tune(mgr);
	}
	if (ev->object == STORE_NODE && mgr->peers)
		peers_follow(mgr->peers);
	if (ev->object == STORE_NODE)
		trust_on_node(mgr, ev->old, ev->new);
	if (ev->object == STORE_CLUSTER && mgr->synced)
		mgr->m->manager_ops->on_cluster(mgr->m, mgr);
	if (!mgr->synced || !mgr->m->api)
		return;
	api_on_store_event(mgr->m->api, ev);
	api_on_openings(mgr->m->api, mgr->store, ev);
	api_why_on_store_event(mgr->m->api, ev);
	const struct md_node *was = ev->object == STORE_NODE ? ev->old : NULL, *is = ev->new;
	if (was && is && was->status.state != MD_NODE_DOWN && is->status.state == MD_NODE_DOWN)
		api_on_node_down(mgr->m->api, mgr->store, is);
}

static void on_fatal(void *, const struct mesh_err *err)
{
	log_error("the manager's log failed; stopping, nothing acknowledged is lost reason=\"%s\"",
	          mesh_err_text(err, -EIO));
	_exit(1);
}

static int on_apply(void *arg, uint64_t index, const void *p, size_t n, struct mesh_err *err)
{
	struct manager *mgr = arg;
	struct turn_piece piece;
	turn_begin(&piece, "apply", NULL);
	int rc = store_apply(mgr->store, index, p, n, err);
	turn_end(&piece);
	if (rc == MESH_E_CORRUPT || rc == MESH_E_VERSION)
		on_fatal(mgr, err); /* later entries would be applied to a wrong store */
	if (mgr->forward)
		forward_applied(mgr->forward, p, n, rc, err);
	manager_kick(mgr);
	return rc;
}

static size_t on_size(void *arg)
{
	const struct manager *mgr = arg;
	return store_bytes(mgr->store);
}

static void *on_picture(void *arg)
{
	struct manager *mgr = arg;
	struct turn_piece piece;
	turn_begin(&piece, "snapshot", NULL);
	void *picture = store_picture_take(mgr->store);
	turn_end(&piece);
	return picture;
}

static void on_picture_encode(const void *picture, struct buf *out)
{
	store_picture_encode(picture, out);
}

static void on_picture_drop(void *arg, void *picture)
{
	struct manager *mgr = arg;
	struct turn_piece piece;
	turn_begin(&piece, "snapshot", NULL);
	store_picture_drop(mgr->store, picture);
	turn_end(&piece);
}

static int on_restore(void *arg, const void *p, size_t n, struct mesh_err *err)
{
	struct manager *mgr = arg;
	int rc = store_snapshot_restore(mgr->store, p, n, err);
	if (!rc && mgr->forward)
		forward_restored(mgr->forward);
	return rc;
}

static void on_leader(void *arg, bool leads)
{
	struct manager *mgr = arg;
	leader_set(mgr, leads);
	if (mgr->forward)
		forward_kick(mgr->forward);
}

static void on_raft_send(void *arg, uint64_t to, const void *p, size_t n)
{
	struct manager *mgr = arg;
	if (mgr->peers)
		peers_send_raft(mgr->peers, to, p, n);
}

/* ---- commits ---- */

struct commit {
	api_done done;
	void *arg;
};

static void on_committed(void *arg, int status, uint64_t, const struct mesh_err *err)
{
	CLEAN_FREE struct commit *c = arg;
	c->done(c->arg, status, NULL, err);
}

static_assert(STORE_COMMAND_BYTES_MAX == RAFT_ENTRY_BYTES_MAX);

/* A command that is too large must not go to the leader: it could exceed a frame, and end the connection. */
static int encode_command(struct store_tx *tx, struct buf *cmd, struct mesh_err *err)
{
	store_tx_encode(tx, cmd);
	size_t bytes = cmd->len;
	if (bytes <= STORE_COMMAND_BYTES_MAX)
		return 0;

	buf_fini_secret(cmd);
	return mesh_fail(
		err, MESH_E_INVALID,
		"the change takes %zu KiB, and may take %zu KiB: make its objects smaller, or change fewer at once",
		bytes >> 10, STORE_COMMAND_BYTES_MAX >> 10);
}

void manager_commit(struct manager *mgr, struct store_tx *tx, api_done done, void *arg)
{
	struct buf cmd = { 0 };
	struct mesh_err err = { 0 };
	int rc = members_all_know(mgr, tx, &err);
	if (!rc)
		rc = encode_command(tx, &cmd, &err);
	store_tx_free(tx);
	if (rc) {
		done(arg, rc, NULL, &err);
		return;
	}
	if (!members_sole(mgr)) {
		forward_write(mgr->forward, &cmd, done, arg);
		return;
	}
	struct commit *c = XNEW(struct commit);
	*c = (struct commit){ done, arg };
	raft_node_propose(mgr->raft, cmd.data, cmd.len, on_committed, c);
	buf_fini(&cmd);
}

static void ignore_done(void *, int, const char *, const struct mesh_err *)
{
}

void manager_commit_only(struct manager *mgr, struct store_tx *tx)
{
	manager_commit(mgr, tx, ignore_done, NULL);
}

void manager_set_synced(struct manager *mgr)
{
	mgr->synced = true;
	mgr->m->manager_ops->on_cluster(mgr->m, mgr);
}

bool manager_sync(struct manager *mgr, api_done done, void *arg)
{
	if (members_sole(mgr) && !mgr->migrating)
		return false;
	forward_read(mgr->forward, done, arg);
	return true;
}

/* ---- open and close ---- */

int manager_open(struct meshd *m, bool bootstrap, struct manager **out, struct mesh_err *err)
{
	struct manager *mgr = XNEW(struct manager);
	char dir[512], keys[512];
	snprintf(dir, sizeof(dir), "%s/raft", m->opt->state);
	snprintf(keys, sizeof(keys), "%s/identity", m->opt->state);
	mgr->m = m;
	mgr->store = store_new();
	mgr->disp_at = mgr->orch_at = INT64_MAX;
	mgr->member = m->st.member ? m->st.member : 1;
	store_watch(mgr->store, on_store, mgr);
	uv_timer_init(m->loop, &mgr->timer);
	mgr->mux = mgr->relay.mux = mux_new(m->loop, agents_send, mgr);
	mgr->forwards.loop = mgr->tours.loop = mgr->claims.loop = mgr->refusals.loop = m->loop;
	mgr->forward = forward_new(mgr, &mgr->forwards);
	mgr->peers = peers_new(mgr);
	struct raft_node_config c = {
		.dir = dir,
		.id = mgr->member,
		.cluster = hash64(m->st.cluster.s, strlen(m->st.cluster.s)),
		.had_log = m->st.manager,
		.tuning = tuning_raft(NULL),
		.apply = on_apply,
		.size = on_size,
		.picture = on_picture,
		.picture_encode = on_picture_encode,
		.picture_drop = on_picture_drop,
		.restore = on_restore,
		.on_leader = on_leader,
		.send = on_raft_send,
		.on_fatal = on_fatal,
		.arg = mgr,
	};
	mgr->ca = ca_server_new(&admit_ops, mgr);
	int rc = m->manager_ops->open_key(m, keys, dir, &mgr->key, err);
	c.key = mgr->key;
	if (!rc)
		rc = raft_node_open(m->loop, &c, bootstrap, &mgr->raft, err);
	if (!rc)
		rc = net_listen(m->loop, m->identity, m->st.listen_addr, agents_accept, mgr, &mgr->listener, err);
	if (rc) {
		*out = NULL;
		manager_close(mgr, NULL, NULL);
		return rc;
	}
	tune(mgr);
	if (lost_log(mgr)) {
		struct mesh_err lost = { 0 };
		(void)lost_log_explain(mgr, &lost);
		log_error("%s", lost.msg);
	}
	peers_follow(mgr->peers);
	*out = mgr;
	return 0;
}

void manager_moved(struct manager *mgr, const struct mesh_err *why)
{
	struct meshd *m = mgr->m;
	struct mesh_err err = { 0 };
	if (mgr->listener)
		net_listener_close(TAKE(mgr->listener), NULL, NULL);
	int rc = net_listen(m->loop, m->identity, m->st.listen_addr, agents_accept, mgr, &mgr->listener, &err);
	if (rc)
		log_error("other nodes cannot reach this manager; restart meshd reason=\"%s\"",
		          mesh_err_text(&err, rc));
	for (size_t i = mgr->open.len; i-- > 0;)
		if (mgr->open.data[i]->conn)
			net_give_up(mgr->open.data[i]->conn, why);
	peers_again(mgr->peers, why);
	mgr->members_at = 0;
	manager_kick(mgr);
}

static void on_timer_closed(uv_handle_t *h)
{
	struct manager *mgr = CONTAINER_OF(h, struct manager, timer);
	void (*cb)(void *) = mgr->closed;
	void *arg = mgr->closed_arg;
	finds_close(mgr);
	jobs_close(mgr->jobs);
	busy_close(mgr);
	mux_free(mgr->mux, "this node is no manager any more");
	backups_manager_gone(mgr);
	orch_free(mgr->orch);
	disp_free(mgr->disp);
	ca_server_free(mgr->ca);
	store_free(mgr->store);
	standby_ages_fini(&mgr->standby_ages);
	seal_key_free(mgr->key);
	relay_fini(&mgr->relay);
	vec_fini(&mgr->open);
	vec_fini(&mgr->silent);
	map_fini(&mgr->sessions);
	map_fini(&mgr->refused);
	joins_fini(&mgr->joins);
	runs_node_gone(mgr, NULL);
	map_fini(&mgr->runs);
	trust_fini(mgr);
	free(mgr);
	if (cb)
		cb(arg);
}

/* The timer is closed last, after the listener, all connections, the peers and Raft. */
void manager_gone(struct manager *mgr)
{
	if (mgr->listener || mgr->raft || mgr->open.len || mgr->peers)
		return;
	if (!uv_is_closing((uv_handle_t *)&mgr->timer))
		uv_close((uv_handle_t *)&mgr->timer, on_timer_closed);
}

static void on_listener_closed(void *arg)
{
	struct manager *mgr = arg;
	mgr->listener = NULL;
	manager_gone(mgr);
}

static void on_peers_closed(void *arg)
{
	struct manager *mgr = arg;
	mgr->peers = NULL;
	manager_gone(mgr);
}

static void on_raft_closed(void *arg)
{
	struct manager *mgr = arg;
	mgr->raft = NULL;
	manager_gone(mgr);
}

void manager_close(struct manager *mgr, void (*cb)(void *arg), void *arg)
{
	mgr->closing = true;
	mgr->closed = cb;
	mgr->closed_arg = arg;
	uv_timer_stop(&mgr->timer);
	tours_close(mgr);
	jobs_close(TAKE(mgr->jobs));
	mgr->m->manager_ops->on_closing(mgr->m);
	for (size_t i = mgr->open.len; i-- > 0;)
		if (mgr->open.data[i]->conn)
			net_close(mgr->open.data[i]->conn, NULL);
	if (mgr->forward)
		forward_close(TAKE(mgr->forward));
	if (mgr->peers)
		peers_close(mgr->peers, on_peers_closed, mgr);
	if (mgr->listener)
		net_listener_close(mgr->listener, on_listener_closed, mgr);
	if (mgr->raft)
		raft_node_close(mgr->raft, on_raft_closed, mgr);
	manager_gone(mgr);
}
