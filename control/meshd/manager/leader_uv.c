/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What only the leader does. It works in passes: the dispatcher and the orchestrator put what changed or came due into one
 * transaction, Raft commits it, and each node is sent the changes it needs. Before the first pass, both learn of all tasks, in
 * pieces: clients' writes and heartbeats go on meanwhile. Before both exist, the store is converted (control/migrate/store.h).
 */
#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/loop/loop_time.h"
#include "base/core/mem.h"
#include "control/effects/jobs.h"
#include "control/manager/dispatcher/task_size.h"
#include "control/manager/orchestrator/services/busy.h"
#include "control/manager/orchestrator/step/budget.h"
#include "control/manager/orchestrator/tasks/lost.h"
#include "control/manager/orchestrator/placement/room.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/manager/roots.h"
#include "control/meshd/manager/run_requests.h"
#include "control/migrate/store.h"
#include "control/model/objects/network.h"
#include "control/model/wire/tasks.h"

#define RETRY_MS 200
#define WATCH_COMMIT_MS 1000
#define PIECE 500            /* tasks */
#define BUSY (5 * NS_PER_MS) /* in one turn of the loop, with what can go on in the next one */
#define CLOCK_CHECK (30 * NS_PER_SEC)

static_assert(TASK_MESSAGE_BYTES_MAX < NET_FRAME_MAX);

static void on_timer(uv_timer_t *t);
static void migrate(struct manager *mgr);

/* ---- passes ---- */

void manager_kick(struct manager *mgr)
{
	if (mgr->orch && !mgr->closing)
		uv_timer_start(&mgr->timer, on_timer, 0, 0);
}

static bool has_work(const struct manager *mgr)
{
	return !mgr->knows || mgr->tells || disp_pending(mgr->disp) || orch_pending(mgr->orch);
}

/* Starts the timer for the next deadline, or at once when there is work. */
static void arm(struct manager *mgr)
{
	if (mgr->closing)
		return;
	if (mgr->in_flight) {
		uv_timer_start(&mgr->timer, on_timer, WATCH_COMMIT_MS, 0);
		return;
	}
	if (has_work(mgr)) {
		manager_kick(mgr);
		return;
	}
	int64_t wait = INT64_MAX;
	if (mgr->disp_at != INT64_MAX)
		wait = mgr->disp_at - turns_now();
	if (mgr->members_at != INT64_MAX && mgr->members_at - turns_now() < wait)
		wait = mgr->members_at - turns_now();
	if (mgr->orch_at != INT64_MAX && mgr->orch_at - clock_wall_ns() < wait)
		wait = mgr->orch_at - clock_wall_ns();
	/* The timer does not see that the wall clock is set. */
	if (mgr->orch_at != INT64_MAX && wait > CLOCK_CHECK)
		wait = CLOCK_CHECK;
	if (wait == INT64_MAX)
		uv_timer_stop(&mgr->timer);
	else
		uv_timer_start(&mgr->timer, on_timer, wait <= 0 ? 0 : (uint64_t)(wait / NS_PER_MS) + 1, 0);
}

void manager_wake_at(struct manager *mgr, int64_t at)
{
	if (!mgr->orch || at >= mgr->orch_at)
		return;
	mgr->orch_at = at;
	arm(mgr);
}

static void flush(struct manager *mgr)
{
	node_id node;
	struct wire_assign a;
	struct turn_piece piece;
	turn_begin(&piece, "tell nodes", NULL);
	moves_tell(mgr); /* first, because a node starts no task on a volume whose last pass it believes to run */
	while ((mgr->tells = disp_next(mgr->disp, &node, &a))) {
		if (!manager_send(mgr, node.s, WIRE_ASSIGN, &a))
			disp_congested(mgr->disp, node.s);
		sch_clear(&wire_assign_schema, &a);
		if (turns_busy() > BUSY)
			break;
	}
	turn_end(&piece);
}

static void on_committed(void *arg, int status, uint64_t, const struct mesh_err *err)
{
	struct manager *mgr = arg;
	mgr->in_flight = false;
	if (!mgr->disp)
		return;
	disp_settled(mgr->disp, status == 0);
	jobs_settled(mgr->jobs, status == 0);
	if (status == 0) {
		commits_succeeded(&mgr->commits);
		flush(mgr);
		arm(mgr);
		return;
	}
	bool is_news = commits_refused(&mgr->commits, status, err);
	orch_retry(mgr->orch);
	if (status == MESH_E_OUT_OF_SEQUENCE || status == MESH_E_CONFLICT) {
		manager_kick(mgr);
		return;
	}
	if (is_news)
		log_error("cannot write to the log; trying again reason=\"%s\"", mesh_err_text(err, status));
	if (!mgr->closing)
		uv_timer_start(&mgr->timer, on_timer, RETRY_MS, 0);
}

static void learn(struct manager *mgr)
{
	struct turn_piece piece;
	turn_begin(&piece, "learn", NULL);
	bool all;
	do {
		all = orch_learn(mgr->orch, PIECE);
		all = disp_learn(mgr->disp, PIECE) && all;
	} while (!all && turns_busy() < BUSY);
	mgr->knows = all;
	turn_end(&piece);
	manager_kick(mgr);
}

struct absences {
	struct orch *orch;
	int64_t now; /* by the orchestrator's clock */
};

static void on_absent(void *arg, const char *node, const struct md_absence *a)
{
	const struct absences *to = arg;
	orch_absent(to->orch, node, a, to->now);
}

/* The orchestrator counts silences by the dispatcher's clock, so a pause of the leader does not count for it either. */
static void step_dispatcher(struct manager *mgr, struct store_tx *tx)
{
	int64_t now = turns_now();
	bool doubted = disp_doubts(mgr->disp);
	mgr->disp_at = disp_step(mgr->disp, tx, now);
	disp_each_absent(mgr->disp, now, on_absent, &(struct absences){ mgr->orch, store_tx_now(tx) });
	if (!doubted && disp_doubts(mgr->disp))
		log_warn("most nodes are silent; this leader suspects its own network and replaces no task for now "
		         "seconds=%lld",
		         (long long)(disp_config_of(manager_heartbeat_ns(mgr)).doubt_ns / NS_PER_SEC));
}

static bool is_connected(void *arg, const char *node)
{
	return map_has(&((const struct manager *)arg)->sessions, node);
}

static bool is_known(void *arg, const char *node)
{
	return disp_acknowledged(((const struct manager *)arg)->disp, 'N', node);
}

static void step_joins(struct manager *mgr, struct store_tx *tx)
{
	const struct joins_view view = { is_connected, is_known, mgr, &mgr->m->rng };
	int64_t at = joins_step(&mgr->joins, tx, &view, turns_now());
	mgr->disp_at = MIN(mgr->disp_at, at);
}

static void decide(struct manager *mgr)
{
	struct turn_piece piece;
	turn_begin(&piece, "decide", NULL);
	struct store_tx *tx = store_tx_new(mgr->store, clock_wall_ns());
	mgr->standby_ages.mono_ns = clock_mono_ns();
	step_dispatcher(mgr, tx);
	mgr->orch_at = orch_step(mgr->orch, tx);
	busy_ask(mgr);
	if (mgr->members_at <= turns_now())
		members_pass(mgr, tx);
	roots_pass(mgr, tx);
	int64_t jobs_at = jobs_pass(mgr->jobs, tx);
	step_joins(mgr, tx);
	mgr->orch_at = MIN(mgr->orch_at, jobs_at);
	if (store_tx_changes(tx)) {
		CLEAN_BUF struct buf cmd = { 0 };
		store_tx_encode(tx, &cmd);
		mgr->in_flight = true;
		commits_proposed(&mgr->commits, turns_now());
		raft_node_propose(mgr->raft, cmd.data, cmd.len, on_committed, mgr);
	} else {
		commits_succeeded(&mgr->commits);
		disp_settled(mgr->disp, true);
		jobs_settled(mgr->jobs, true);
	}
	store_tx_free(tx);
	turn_end(&piece);
	flush(mgr);
	arm(mgr);
}

/*
 * After long work the next pass waits for a fifth of that time, since a client's write takes several turns of the loop. With
 * no wait at all, libuv before 1.45 would run the timer again without reading any socket.
 */
static void rest(struct manager *mgr)
{
	int64_t busy = turns_busy() < TURN_MAX_NS ? turns_busy() : TURN_MAX_NS;
	if (busy < BUSY || !uv_is_active((uv_handle_t *)&mgr->timer) || uv_timer_get_due_in(&mgr->timer))
		return;
	uv_update_time(mgr->timer.loop);
	uv_timer_start(&mgr->timer, on_timer, (uint64_t)(busy / BUSY), 0);
}

/* No step follows one whose write hangs, but the owner must hear of that. */
static void watch_commit(struct manager *mgr)
{
	if (commits_are_stuck(&mgr->commits, turns_now())) {
		struct store_tx *tx = store_tx_new(mgr->store, clock_wall_ns());
		jobs_pass_without_log(mgr->jobs, tx);
		store_tx_free(tx);
	}
	arm(mgr);
}

static void on_timer(uv_timer_t *t)
{
	struct manager *mgr = CONTAINER_OF(t, struct manager, timer);
	if (mgr->migrating) {
		migrate(mgr);
		return;
	}
	if (!mgr->orch)
		return;
	if (mgr->in_flight) {
		watch_commit(mgr);
		return;
	}
	if (mgr->knows)
		decide(mgr);
	else
		learn(mgr);
	rest(mgr);
}

/* ---- events of the store ---- */

/* Agents learn a new heartbeat period at the moment the dispatcher's timeouts change to it. */
static void on_cluster(struct manager *mgr, const struct md_cluster *was, const struct md_cluster *is)
{
	mgr->members_at = 0;
	if (!was || !is)
		return;
	if (!bytes_equal(&was->root_cert, &is->root_cert) || was->level != is->level)
		manager_welcome_all(mgr);
	if (was->spec.dispatcher.heartbeat_period == is->spec.dispatcher.heartbeat_period)
		return;
	struct disp_config c = disp_config_of(manager_heartbeat_ns(mgr));
	disp_configure(mgr->disp, &c, turns_now());
	manager_welcome_all(mgr);
}

/* Reacts to changes of the cluster, nodes and tasks, and logs nodes that go down or come back. */
static void on_store(void *arg, const struct store_event *ev)
{
	static const struct md_manager_status none;
	struct manager *mgr = arg;
	const struct md_node *was = ev->old, *is = ev->new;
	moves_on_store(mgr, ev);
	if (ev->object == STORE_CLUSTER)
		on_cluster(mgr, ev->old, ev->new);
	if (ev->object == STORE_TASK && ev->new)
		runs_on_task(mgr, ev->new);
	const struct md_network *net = ev->new, *net_was = ev->old;
	if (ev->object == STORE_NETWORK && net && net->filling && !(net_was && net_was->filling))
		log_warn("a network is nearly full network=%s reason=\"%s\"", net->spec.name, net->filling);
	if (ev->object != STORE_NODE)
		return;
	mgr->members_at = 0;
	if (was && is && joins_waits(&mgr->joins, was) && !is->joining)
		manager_welcome(mgr, is->meta.id);
	if (!was || !is ||
	    !sch_equal(&md_manager_status_schema, was->manager ? was->manager : &none,
	               is->manager ? is->manager : &none))
		manager_welcome_all(mgr);
	if (!was || !is || was->status.state == is->status.state)
		return;
	const char *hostname = is->description.hostname ? is->description.hostname : "?";
	if (is->status.state == MD_NODE_DOWN)
		log_warn("node is down node=%s hostname=%s", is->meta.id, hostname);
	else if (is->status.state == MD_NODE_DISCONNECTED)
		log_warn("node is silent; it gets no new tasks node=%s hostname=%s", is->meta.id, hostname);
	else if (md_node_absent(was))
		log_info("node is back node=%s hostname=%s", is->meta.id, hostname);
}

bool manager_network_usage(const struct manager *mgr, const char *id, size_t *used, size_t *total)
{
	return mgr->orch && orch_network_usage(mgr->orch, id, used, total);
}

void manager_check(const struct manager *mgr, struct findings *out)
{
	jobs_check(mgr ? mgr->jobs : NULL, out);
	if (!mgr || !mgr->orch)
		return;

	CLEAN_STRS struct str_list oversized = { 0 };
	oversized_names(mgr->orch, &oversized);
	commits_check(&mgr->commits, &oversized, turns_now(), out);
}

bool manager_delivered(const struct manager *mgr)
{
	return mgr->disp && !mgr->in_flight && !has_work(mgr) && disp_delivered(mgr->disp);
}

struct listing {
	void (*fn)(void *arg, const char *node, bool connected, uint64_t sent, uint64_t acked);
	void *arg;
	bool unsent;
};

static void on_session(void *arg, const char *node, bool connected, uint64_t sent, uint64_t acked)
{
	const struct listing *to = arg;
	to->fn(to->arg, node, connected, sent + to->unsent, acked);
}

/* A pass that is due or under way may concern any node, so it counts as one more version for each. */
void manager_each_session(const struct manager *mgr,
                          void (*fn)(void *arg, const char *node, bool connected, uint64_t sent, uint64_t acked),
                          void *arg)
{
	if (mgr->disp)
		disp_each_session(mgr->disp, on_session, &(struct listing){ fn, arg, mgr->in_flight || has_work(mgr) });
}

/* ---- beginning and end of leadership ---- */

static int load_zone(const char *name, struct zone **out, struct mesh_err *err)
{
	struct mesh_err why = { 0 };
	int rc = zone_load(name, out, &why);
	if (rc)
		log_error("jobs with this time zone do not run reason=\"%s\"", why.msg);
	return rc ? mesh_fail(err, rc, "%s", why.msg) : 0;
}

static void on_feature_due(void *mgr, int64_t at)
{
	manager_wake_at(mgr, at);
}

static struct jobs *open_jobs(struct manager *mgr)
{
	const struct options *opt = mgr->m->opt;
	return jobs_open(&(struct jobs_env){ mgr->m->loop, mgr->store, mgr->orch, mgr->disp, mgr->mux, &mgr->m->rng,
	                                     opt->run, opt->shim, opt->socket, opt->acme_dns_program, opt->public_acme,
	                                     on_feature_due, mgr, opt->state, &mgr->m->api });
}

static void begin_to_lead(struct manager *mgr)
{
	struct disp_config c = disp_config_of(manager_heartbeat_ns(mgr));
	mgr->disp = disp_new(mgr->store, &c, turns_now());
	mgr->orch = orch_new(mgr->store, &mgr->m->rng);
	orch_zones(mgr->orch, load_zone);
	orch_may_ask(mgr->orch);
	orch_standby_ages(mgr->orch, &mgr->standby_ages);
	mgr->knows = mgr->tells = false;
	mgr->commits = (struct commits){ 0 };
	store_watch(mgr->store, on_store, mgr);
	mgr->jobs = open_jobs(mgr);
	manager_set_synced(mgr);
	mgr->members_at = 0;
	mgr->silent.len = 0;
	mgr->m->leads_since = uv_now(mgr->m->loop);
	log_info("this node leads the swarm");
	manager_kick(mgr);
	if (mgr->m->manager) /* NULL while manager_open runs; cluster_init checks afterwards */
		mgr->m->manager_ops->on_leads(mgr->m);
}

static void cease_to_lead(struct manager *mgr)
{
	store_unwatch(mgr->store, on_store, mgr);
	jobs_close(TAKE(mgr->jobs));
	orch_free(TAKE(mgr->orch));
	disp_free(TAKE(mgr->disp));
	joins_fini(&mgr->joins);
	log_warn("this node does not lead the swarm any more");
	agents_send_elsewhere(mgr);
	mgr->m->manager_ops->on_leads_no_more(mgr->m);
}

/* MESH_E_OUT_OF_SEQUENCE means that another write was first. The next attempt converts its result. */
static void on_migrated(void *arg, int status, uint64_t, const struct mesh_err *err)
{
	struct manager *mgr = arg;
	if (!mgr->migrating || mgr->closing)
		return;

	bool failed = status && status != MESH_E_OUT_OF_SEQUENCE;
	if (failed && status != mgr->migration_status)
		log_error("cannot convert what an earlier version has stored; trying again reason=\"%s\"",
		          mesh_err_text(err, status));
	mgr->migration_status = status;
	uv_timer_start(&mgr->timer, on_timer, failed ? RETRY_MS : 0, 0);
}

/* Returns false if no conversion has work. */
static bool next_conversion(const struct manager *mgr, struct buf *cmd)
{
	struct store_tx *tx = store_tx_new(mgr->store, clock_wall_ns());
	bool has_work = migrate_store(tx);
	if (has_work)
		store_tx_encode(tx, cmd);
	store_tx_free(tx);
	return has_work;
}

static void migrate(struct manager *mgr)
{
	CLEAN_BUF struct buf cmd = { 0 };
	if (next_conversion(mgr, &cmd)) {
		raft_node_propose(mgr->raft, cmd.data, cmd.len, on_migrated, mgr);
		return;
	}

	mgr->migrating = false;
	log_info("converted what an earlier version has stored level=%u", store_level(mgr->store));
	begin_to_lead(mgr);
	forward_kick(mgr->forward);
}

void leader_set(struct manager *mgr, bool leads)
{
	mgr->migrating = false;
	if (!leads && mgr->orch)
		cease_to_lead(mgr);
	if (!leads || mgr->orch)
		return;

	/* Raft may still be opening, so the first proposal waits for the timer. */
	CLEAN_BUF struct buf cmd = { 0 };
	mgr->migrating = next_conversion(mgr, &cmd);
	if (!mgr->migrating)
		begin_to_lead(mgr);
	else if (!mgr->closing)
		uv_timer_start(&mgr->timer, on_timer, 0, 0);
}
