/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Assignments go to the data plane and the agent; their reports go back. Without a manager tasks and traffic stay as
 * they are.
 */
#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/core/version.h"
#include "control/manager/store/size.h"
#include "control/manager/store/store.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/node/address.h"
#include "control/meshd/worker/discover.h"
#include "control/meshd/worker/disk.h"
#include "control/meshd/worker/manager_version.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/own_verdicts.h"
#include "control/meshd/worker/serve.h"
#include "control/meshd/worker/session.h"
#include "control/model/wire/hello.h"
#include "control/model/wire/tasks.h"
#include "control/model/wire/too_old.h"
#include "control/rpc/mux.h"

#define RETRY_MIN_MS 100
#define RETRY_MAX_MS 2000
#define RETRY_SEVERAL_MS 400 /* instead of RETRY_MAX_MS, when there are other managers to try */
#define DISCOVER_AFTER 6     /* attempts; then other nodes are asked who the managers are */
#define OPEN_MS 1500         /* with several managers: time for each answer of one, before the next is tried */
#define SILENT_BEATS 4
#define SILENT_BEATS_ALONE 10  /* with one manager: a new connection is sooner than TCP's next retransmission */
#define LEADERLESS_MS 5000     /* longer than an election, or a restart of the only manager's daemon */
#define RETRY_CLONE_MS 2000    /* a clone goes on calling, so that each leader can name it */
#define STATUS_BYTES (1 << 20) /* A message holds so much of statuses, and one more. */
#define VERSION_STAYS_MS 15000 /* a refusal for a version stays the reason while the other managers are tried */

struct session {
	struct meshd *m;
	struct net_conn *conn;
	struct mux *mux; /* the streams of conn, once it is open */
	bool welcomed, ever_welcomed, closing;
	bool by_clock;             /* the last attempt has failed for the clock */
	uint64_t by_version_until; /* uv_now */
	struct manager_version manager_version;
	unsigned attempt;
	node_id leader;             /* named by a manager that does not lead */
	cluster_id epoch;           /* of the last welcome */
	char original[280];         /* where that leader is, if it is this node and not this machine */
	char *addr;                 /* address of the manager it tries or is connected to */
	uint64_t heard, beat_ms;    /* time of the last message, and the heartbeat period; uv_now */
	struct map statuses;        /* task id -> struct md_task_status, the agent's latest */
	unsigned unanswered;        /* heartbeats since the last message */
	struct map probed;          /* node id -> enum dp_answer, as a pointer */
	struct wire_assign pending; /* assignment whose last part has not arrived */
	struct md_node_description *described;
	struct discovery discovery;
	struct own_verdicts verdicts;
	uint64_t version; /* of the last assignment */
	uv_timer_t retry, beat, leaderless;
	int handles;
	void (*closed)(void *arg);
	void *closed_arg;
};

static void on_timer(uv_timer_t *t);

static void send_message(struct session *s, enum wire_kind kind, const void *msg)
{
	if (s->conn)
		rpc_session_send(s->conn, kind, msg);
}

/* Does the change hold an object of its kind? */
static bool change_whole(const struct dp_change *c)
{
	return (c->kind == DP_NODE && c->node) || (c->kind == DP_NETWORK && c->network) ||
	       (c->kind == DP_SERVICE && c->service) || (c->kind == DP_ENDPOINT && c->endpoint) ||
	       (c->kind == DP_BANS && c->bans) || (c->kind == DP_FORMER && c->former) ||
	       (c->kind == DP_ADDRESS && c->address) || (c->kind == DP_BANDWIDTH && c->bandwidth) ||
	       (c->kind == DP_MEMBER && c->member) || (c->kind == DP_GATEWAY && c->gateway) ||
	       (c->kind == DP_DNS && c->dns);
}

/* ---- messages of the manager ---- */

/*
 * leads: the leader says who the managers are. Others may be behind: one that has just started knows those of its last snapshot.
 * So they add to what this node knows.
 */
static void take_managers(struct session *s, const struct wire_welcome *w, bool leads)
{
	struct meshd *m = s->m;
	struct mesh_err err = { 0 };
	bool news = state_take_managers(&m->st, w->managers.v, w->managers.n, leads);
	if (w->data_path_port) {
		news = news || m->st.data_path_port != w->data_path_port;
		m->st.data_path_port = w->data_path_port;
	}
	if (news && state_save(m->opt->state, &m->st, &err))
		log_warn("cannot save the addresses of the managers reason=\"%s\"", err.msg);
}

/* A manager that is told that it leads, at another address, may be the leader's clone. Only the leader can tell. */
static void take_leader(struct session *s, const struct wire_welcome *w)
{
	const struct meshd *m = s->m;
	s->leader = w->leader;
	if (!ID_EQ(w->leader, m->st.node) || (m->manager && manager_leads(m->manager)))
		return;
	LIST_EACH(&w->managers, const struct wire_manager, x)
		if (ID_EQ(x->node, w->leader) && x->addr && !streq(x->addr, m->st.announced))
			snprintf(s->original, sizeof(s->original), "%s", x->addr);
}

static void on_clone_manager_closed(void *arg)
{
	struct meshd *m = arg;
	m->role_changes = false;
}

/* Another machine is this node. Raft must not have two members with one id, so a manager's role ends. */
static void be_clone(struct meshd *m)
{
	m->clone = true;
	if (!m->manager || m->role_changes || m->leaving)
		return;
	m->role_changes = true;
	manager_close(TAKE(m->manager), on_clone_manager_closed, m);
}

static void refuse_leader(struct session *s)
{
	struct mesh_err why = { 0 };
	CLEAN_FREE char *who = xasprintf("manager %s", net_peer_of(s->conn)->node.s);
	(void)too_old_fail(&why, who, NULL);
	net_give_up(s->conn, &why);
}

/* A daemon that restarts must know that a refusal ends its join. */
static void take_joining(struct meshd *m, bool joining)
{
	struct mesh_err err = { 0 };
	if (m->st.joining == joining)
		return;

	m->st.joining = joining;
	if (joining)
		log_info("the join waits until the encryption to the other nodes works");
	if (state_save(m->opt->state, &m->st, &err))
		log_warn("cannot save the state of the join reason=\"%s\"", err.msg);
}

static void send_statuses(struct session *s)
{
	SCH_LOCAL(wire_status, part);
	size_t bytes = 0;

	MAP_FOREACH(&s->statuses, e) {
		struct wire_task_status *t = LIST_ADD(&part.tasks);
		mesh_id_set(t->task.s, e->key);
		sch_copy(&md_task_status_schema, &t->status, e->value);
		bytes += sizeof(t->task) + encoded_bytes(&md_task_status_schema, &t->status);
		if (bytes < STATUS_BYTES)
			continue;

		send_message(s, WIRE_STATUS, &part);
		sch_clear(&wire_status_schema, &part);
		bytes = 0;
	}
	if (part.tasks.n)
		send_message(s, WIRE_STATUS, &part);
}

static void on_welcome(struct session *s, const struct wire_welcome *w)
{
	struct meshd *m = s->m;
	if (w->level && store_level_too_old(w->level)) {
		refuse_leader(s);
		return;
	}
	if (w->clone) {
		be_clone(m);
		s->welcomed = true; /* for the empty assignment */
		return;
	}
	/* The cluster's level may have risen, so that the leader now stores more of the description. */
	if (s->welcomed)
		sch_free(&md_node_description_schema, TAKE(s->described));
	s->epoch = w->epoch;
	m->cert_life_ns = w->cert_life_ns;
	take_managers(s, w, true);
	m->session_ops->on_roots(m, &w->roots);
	/* A node that may yet be refused reports no volumes, which the leader would count on. */
	if (!w->joining && (!s->welcomed || m->st.joining))
		NODE_PARTS_CALL(&m->parts, welcomed, w);
	take_joining(m, w->joining);
	s->welcomed = true;
	rpc_leader_welcomed(&m->leader, s->conn);
	m->error[0] = '\0'; /* why there was no session */
	s->attempt = 0;
	s->by_version_until = 0;
	s->beat_ms = (uint64_t)(w->heartbeat_ns / NS_PER_MS);
	uv_timer_start(&s->beat, on_timer, s->beat_ms, s->beat_ms);
	network_start(m->network);
	send_statuses(s);
	if (!s->ever_welcomed && !w->joining) {
		s->ever_welcomed = true;
		m->session_ops->on_first_welcome(m);
	}
	session_describe(s);
	m->session_ops->on_role(m, w);
}

static void apply_tasks(struct session *s, struct wire_assign *a)
{
	struct agent *agent = s->m->agent;
	LIST_EACH(&a->tasks, const struct wire_task, w) {
		CLEAN_FREE const struct md_secret **secrets = xcalloc(w->secrets.n, sizeof(*secrets));
		CLEAN_FREE const struct md_config **configs = xcalloc(w->configs.n, sizeof(*configs));
		for (size_t k = 0; k < w->secrets.n; k++)
			secrets[k] = &w->secrets.v[k];
		for (size_t k = 0; k < w->configs.n; k++)
			configs[k] = &w->configs.v[k];
		struct agent_deps deps = { .secrets = secrets,
			                   .n_secrets = w->secrets.n,
			                   .configs = configs,
			                   .n_configs = w->configs.n,
			                   .node_id = s->m->st.node.s,
			                   .node_hostname = s->m->opt->hostname,
			                   .node_addr = s->m->st.advertise_addr };
		for (size_t k = 0; k < w->task.spec.networks.n; k++)
			deps.host_network |= streq(w->task.spec.networks.v[k].target, "host");
		agent_assign(agent, &w->task, &deps);
	}
	for (size_t i = 0; i < a->removed.n; i++) {
		agent_remove(agent, a->removed.v[i]);
		sch_free(&md_task_status_schema, map_del(&s->statuses, a->removed.v[i]));
	}
	if (!a->snapshot)
		return;
	const char **only = xcalloc(a->tasks.n, sizeof(*only));
	for (size_t i = 0; i < a->tasks.n; i++)
		only[i] = a->tasks.v[i].task.meta.id;
	agent_assign_only(agent, only, a->tasks.n);
	free(only);
}

static void finish_assign(struct session *s)
{
	struct wire_assign a = s->pending;
	s->pending = (struct wire_assign){ 0 };
	a.net.version = a.version;
	a.net.snapshot = a.snapshot;
	a.net.self = s->m->st.node;
	s->version = a.version;
	own_verdicts_follow(&s->verdicts, &s->statuses, &a);
	NODE_PARTS_CALL(&s->m->parts, follow, &a);

	struct dp_delta *d = xmemdup(&a.net, sizeof(a.net));
	a.net = (struct dp_delta){ 0 };
	rpc_port_follow(&s->m->port, d);
	discover_follow(s->m, d);
	/* Networks before tasks: tasks attach to them. */
	network_submit(s->m->network, d);
	apply_tasks(s, &a);
	sch_clear(&wire_assign_schema, &a);
}

/* Moves all elements without copying what they point to. */
#define MOVE_LIST(to, from)                                                                                            \
	do {                                                                                                           \
		for (size_t i_ = 0; i_ < (from)->n; i_++)                                                              \
			*LIST_ADD(to) = (from)->v[i_];                                                                 \
		free((from)->v);                                                                                       \
		(from)->v = NULL;                                                                                      \
		(from)->n = 0;                                                                                         \
	} while (0)

static int on_assign(struct session *s, struct wire_assign *part)
{
	for (size_t i = 0; i < part->net.changes.n; i++)
		if (!change_whole(&part->net.changes.v[i]))
			return MESH_E_PROTOCOL;
	if (part->snapshot)
		sch_clear(&wire_assign_schema, &s->pending);
	s->pending.snapshot |= part->snapshot;
	s->pending.version = part->version;
	MOVE_LIST(&s->pending.tasks, &part->tasks);
	MOVE_LIST(&s->pending.net.changes, &part->net.changes);
	MOVE_LIST(&s->pending.door.changes, &part->door.changes);
	strs_add_all(&s->pending.removed, &part->removed);
	if (!part->more)
		finish_assign(s);
	return 0;
}

static void on_moves(struct session *s, const struct wire_moves *m)
{
	s->m->leader.has_ordered_moves = true;
	NODE_PARTS_CALL(&s->m->parts, moves, m);
}

static void on_leaderless(uv_timer_t *t)
{
	const struct session *s = t->data;
	network_leaderless(s->m->network, true);
}

static void await_leader(struct session *s)
{
	uv_timer_start(&s->leaderless, on_leaderless, LEADERLESS_MS + s->beat_ms, 0);
}

static int on_message(struct session *s, const uint8_t *p, size_t n)
{
	union {
		struct wire_welcome welcome;
		struct wire_assign assign;
		struct wire_ran ran;
		struct wire_found found;
		struct wire_moves moves;
	} msg = { 0 };
	s->heard = uv_now(s->m->loop);
	s->unanswered = 0;
	if (s->welcomed && !s->closing) {
		network_leaderless(s->m->network, false);
		await_leader(s);
	}
	if (n && p[0] == WIRE_HEARTBEAT)
		return 0;
	bool first = n && (p[0] == WIRE_WELCOME || p[0] == WIRE_ELSEWHERE);
	if (!first && (!n || (p[0] != WIRE_ASSIGN && p[0] != WIRE_RAN && p[0] != WIRE_FOUND && p[0] != WIRE_MOVES) ||
	               !s->welcomed))
		return MESH_E_PROTOCOL;
	const struct schema *schema = wire_schema(p[0]);
	int rc = sch_decode(schema, &msg, p + 1, n - 1);
	if (!rc && p[0] == WIRE_WELCOME)
		on_welcome(s, &msg.welcome);
	else if (!rc && p[0] == WIRE_ELSEWHERE) {
		take_managers(s, &msg.welcome, false);
		take_leader(s, &msg.welcome);
	} else if (!rc && p[0] == WIRE_RAN)
		rpc_leader_ran(&s->m->leader, &msg.ran);
	else if (!rc && p[0] == WIRE_FOUND)
		rpc_leader_found(&s->m->leader, &msg.found);
	else if (!rc && p[0] == WIRE_MOVES)
		on_moves(s, &msg.moves);
	else if (!rc)
		rc = on_assign(s, &msg.assign);
	sch_clear(schema, &msg);
	return rc;
}

/* ---- the connection ---- */

static struct md_node_description *describe(struct session *s)
{
	struct md_node_description *d = sch_new(&md_node_description_schema);
	struct meshd *m = s->m;
	agent_describe(m->agent, d);
	options_describe(m->opt, d);
	str_set(&d->data_path_addr, state_data_path(&m->st));
	d->leaving = m->machine_leaves;
	d->level = store_level_known;
	network_describe(m->network, d);
	d->driver_cause = network_driver_cause(m->network);
	if (*network_driver_failure(m->network))
		str_set(&d->driver_failure, network_driver_failure(m->network));
	disk_describe(m->disk, d);
	struct bytes issuer = net_identity_issuer(m->identity);
	d->tls.trust_root = ca_pem_of(net_identity_root(m->identity));
	if (ca_tls_info(&issuer, &d->tls.issuer_subject, &d->tls.issuer_public_key))
		log_debug("no issuer in the root certificate");
	return d;
}

static void say_hello(struct session *s)
{
	sch_free(&md_node_description_schema, s->described);
	s->described = describe(s);
	struct wire_hello hello = { .description = *s->described,
		                    .meshd_version = (char *)(uintptr_t)mesh_version,
		                    .availability = s->m->st.availability,
		                    .echo = true,
		                    .clone = s->m->clone };
	send_message(s, WIRE_HELLO, &hello);
}

static void on_manager_version(void *arg, const struct mesh_err *why)
{
	struct session *s = arg;
	if (why)
		net_give_up(s->conn, why);
	else
		say_hello(s);
}

/* A manager that is too old gets no hello, after which it would give this node tasks. */
static void on_open(void *arg, struct net_conn *c, const struct net_peer *peer)
{
	struct session *s = arg;
	s->mux = mux_new(s->m->loop, mux_send_conn, c);
	if (peer->may_be_too_old)
		manager_version_ask(&s->manager_version, s->m, peer, on_manager_version, s);
	else
		say_hello(s);
}

static void on_frame(void *arg, struct net_conn *c, uint16_t type, uint32_t stream, const uint8_t *p, size_t n)
{
	struct session *s = arg;
	struct mesh_err err = { 0 };
	const struct rpc_server server = { serve_methods, s->m, false, serve_other };
	int rc = type == NET_SESSION ? on_message(s, p, n) : rpc_serve(&server, s->mux, c, type, stream, p, n);
	if (rc) {
		mesh_fail(&err, rc, "manager sent a message this meshd cannot read (type %u)", type);
		net_close(c, &err);
	}
}

static void on_drain(void *arg, struct net_conn *)
{
	struct session *s = arg;
	if (s->mux)
		mux_drain(s->mux, NULL);
}

static void session_gone(struct session *s);

static void schedule_retry(struct session *s)
{
	uint64_t ms = RETRY_MIN_MS << (s->attempt < 5 ? s->attempt : 5);
	uint64_t most = s->m->st.managers.n > 1 ? RETRY_SEVERAL_MS : RETRY_MAX_MS;
	if (ms > most)
		ms = most;
	if (s->m->clone)
		ms = RETRY_CLONE_MS;
	if (!ID_EMPTY(s->leader))
		ms = 1; /* go to the named leader at once */
	ms += mesh_rng_below(&s->m->rng, ms / 4 + 1);
	if (++s->attempt > DISCOVER_AFTER)
		discover_ask(&s->discovery, s->m);
	uv_timer_start(&s->retry, on_timer, ms, 0);
}

static void on_conn_closed(void *arg, struct net_conn *, const struct mesh_err *err)
{
	struct session *s = arg;
	if (s->mux)
		mux_free(TAKE(s->mux), NULL);
	s->conn = NULL;
	manager_version_cancel(&s->manager_version);
	uv_timer_stop(&s->beat);
	sch_clear(&wire_assign_schema, &s->pending);
	if (s->closing) {
		session_gone(s);
		return;
	}
	rpc_leader_lost(&s->m->leader);
	if (s->m->st.joining && err && err->code == MESH_E_FORBIDDEN) {
		s->welcomed = false;
		schedule_retry(s);
		s->m->session_ops->on_refused(s->m, err);
		return;
	}

	/* Log the loss of a session, the first failed attempt, and later ones only when their reason changes. */
	char why[sizeof(s->m->error)];
	snprintf(why, sizeof(why), "%s", mesh_err_text(err, MESH_E_CLOSED));
	if (s->m->clone) {
		if (s->welcomed)
			log_error("this machine is a clone, and has ended the node's tasks reason=\"%s\"", why);
		if (s->welcomed || (err && err->code == MESH_E_CONFLICT))
			snprintf(s->m->error, sizeof(s->m->error), "%s", why);
		s->welcomed = false;
		schedule_retry(s);
		return;
	}

	uint64_t now = uv_now(s->m->loop);
	bool version_is_said = now < s->by_version_until;
	if (err && err->code == MESH_E_VERSION)
		s->by_version_until = now + VERSION_STAYS_MS;
	if (version_is_said && s->m->error[0]) {
		schedule_retry(s);
		return;
	}

	/* The text about a clock has the time, which changes with each attempt. */
	bool by_clock = err && err->cause == CAUSE_CLOCK, same = (by_clock && s->by_clock) || streq(why, s->m->error);
	s->by_clock = by_clock;
	if (s->welcomed || s->attempt == 0 || !same)
		log_warn("lost the manager; tasks and traffic stay as they are, trying again reason=\"%s\"", why);
	snprintf(s->m->error, sizeof(s->m->error), "%s", s->welcomed ? "" : why);
	s->welcomed = false;
	schedule_retry(s);
}

static const struct net_conn_ops conn_ops = { on_open, on_frame, on_drain, on_conn_closed };

/* Address of a manager: as announced, except this node's own, which is reached where it listens. */
static int manager_address(const struct node_state *st, const struct wire_manager *to, char host[64], uint16_t *port,
                           struct mesh_err *err)
{
	bool own = st->manager && ID_EQ(to->node, st->node) && st->listen_addr;
	int rc = address_resolve(own ? st->listen_addr : to->addr, MESH_PORT, false, host, port, err);
	if (!rc && own && address_is_any(host))
		(void)state_on_link(st, st->advertise_addr, host);
	return rc;
}

static void try_connect(struct session *s)
{
	struct node_state *st = &s->m->st;
	struct mesh_err err = { 0 };
	char host[64];
	uint16_t port;
	if (!st->managers.n || s->conn)
		return;
	const struct wire_manager *to = &st->managers.v[s->attempt % st->managers.n];
	for (size_t i = 0; i < st->managers.n && !ID_EMPTY(s->leader); i++)
		if (ID_EQ(st->managers.v[i].node, s->leader))
			to = &st->managers.v[i];
	s->leader = (node_id){ 0 };
	bool original = s->original[0] && ID_EQ(to->node, st->node);
	str_set(&s->addr, original ? s->original : to->addr);
	s->original[0] = '\0';
	int rc = original ? address_resolve(s->addr, MESH_PORT, false, host, &port, &err)
	                  : manager_address(st, to, host, &port, &err);
	if (!rc)
		rc = net_connect(s->m->loop, s->m->identity, host, port,
		                 ID_EMPTY(to->node) ? NET_EXPECT_MANAGER : to->node.s, &conn_ops, s, &s->conn, &err);
	if (rc) {
		log_warn("cannot reach the manager addr=%s reason=\"%s\"", to->addr, mesh_err_text(&err, rc));
		schedule_retry(s);
	} else if (st->managers.n > 1) {
		uv_timer_start(&s->retry, on_timer, OPEN_MS, 0);
	}
}

static void give_up(struct session *s, const char *why)
{
	struct mesh_err err = MESH_ERR(MESH_E_TIMEOUT, "%s", why);
	net_give_up(s->conn, &err);
}

static void check_progress(struct session *s)
{
	uint64_t silent_ms = uv_now(s->m->loop) - net_progress_ms(s->conn);
	if (silent_ms < OPEN_MS)
		uv_timer_start(&s->retry, on_timer, OPEN_MS - silent_ms, 0);
	else
		give_up(s, "no answer; there are other managers");
}

static void add_probed(struct wire_status *st, const char *node, enum dp_answer is)
{
	strs_add(is == DP_ANSWER_COMES ? &st->reached : &st->unreached, node);
}

/* The leader forgets what the probes said after three heartbeats. */
static void beat(struct session *s)
{
	SCH_LOCAL(wire_status, st);
	s->unanswered++;
	send_message(s, WIRE_HEARTBEAT, NULL);
	MAP_FOREACH(&s->probed, e)
		add_probed(&st, e->key, (enum dp_answer)(uintptr_t)e->value);
	if (s->probed.count)
		send_message(s, WIRE_STATUS, &st);
}

static void on_timer(uv_timer_t *t)
{
	struct session *s = t->data;
	if (t == &s->retry && !s->conn)
		try_connect(s);
	else if (t == &s->retry && !s->welcomed)
		check_progress(s);
	else if (t == &s->beat && s->m->st.managers.n > 1 && uv_now(t->loop) - s->heard > SILENT_BEATS * s->beat_ms)
		give_up(s, "the manager is silent; there are others");
	else if (t == &s->beat && s->unanswered >= SILENT_BEATS_ALONE)
		give_up(s, "the manager is silent");
	else if (t == &s->beat)
		beat(s);
}

const char *session_addr(const struct session *s)
{
	return s->addr;
}

void session_again(struct session *s)
{
	if (s && s->conn)
		net_close(s->conn, NULL);
}

void session_move(struct session *s, const node_id *to, const struct mesh_err *why)
{
	if (to)
		s->leader = *to;
	if (s->conn)
		net_give_up(s->conn, why);
}

/* A daemon that starts opens its agent after the session, and before the loop runs. */
static void on_start(uv_timer_t *t)
{
	struct session *s = t->data;
	struct meshd *m = s->m;
	node_parts_open(&m->parts, network_env(m->network), NODE_SESSION);
	await_leader(s);
	try_connect(s);
}

struct session *session_open(struct meshd *m)
{
	struct session *s = XNEW(struct session);
	uv_timer_t *const timers[] = { &s->retry, &s->beat, &s->leaderless };
	s->m = m;
	m->clone = false;
	for (size_t i = 0; i < ARRAY_SIZE(timers); i++) {
		uv_timer_init(m->loop, timers[i]);
		timers[i]->data = s;
		s->handles++;
	}
	uv_timer_start(&s->retry, on_start, 0, 0);
	return s;
}

static void on_timer_closed(uv_handle_t *h)
{
	struct session *s = h->data;
	s->handles--;
	session_gone(s);
}

/* Frees the session once the connection and all timers are closed. */
static void session_gone(struct session *s)
{
	if (s->conn || s->handles)
		return;
	void (*cb)(void *) = s->closed;
	void *arg = s->closed_arg;
	MAP_FOREACH(&s->statuses, e)
		sch_free(&md_task_status_schema, e->value);
	map_fini(&s->statuses);
	own_verdicts_fini(&s->verdicts);
	manager_version_fini(&s->manager_version);
	map_fini(&s->probed);
	sch_clear(&wire_assign_schema, &s->pending);
	free(s->addr);
	sch_free(&md_node_description_schema, s->described);
	free(s);
	if (cb)
		cb(arg);
}

void session_close(struct session *s, bool say_leave, void (*cb)(void *arg), void *arg)
{
	s->closing = true;
	if (s->mux)
		mux_lost(s->mux, NULL);
	node_parts_close(&s->m->parts, NODE_SESSION);
	s->closed = cb;
	s->closed_arg = arg;
	discover_close(&s->discovery);
	rpc_leader_lost(&s->m->leader);
	uv_close((uv_handle_t *)&s->retry, on_timer_closed);
	uv_close((uv_handle_t *)&s->beat, on_timer_closed);
	uv_close((uv_handle_t *)&s->leaderless, on_timer_closed);
	if (!s->conn)
		return;
	if (say_leave && s->welcomed)
		send_message(s, WIRE_LEAVE, NULL);
	else if (s->welcomed)
		send_message(s, WIRE_STATUS, &(struct wire_status){ .farewell = true });
	net_close(s->conn, NULL);
}

/* The change repeats the last version, so it acknowledges nothing new. */
static void apply_own_verdict(struct session *s, const char *task, const struct md_task_status *st)
{
	struct wire_assign a = { .version = s->version, .net = { .version = s->version, .self = s->m->st.node } };
	if (s->closing)
		return;

	own_verdicts_take(&s->verdicts, task, st, &a.net);
	if (!a.net.changes.n)
		return;
	NODE_PARTS_CALL(&s->m->parts, follow, &a);
	network_submit(s->m->network, xmemdup(&a.net, sizeof(a.net)));
}

void session_status(struct session *s, const char *task, const struct md_task_status *st)
{
	sch_free(&md_task_status_schema, map_put(&s->statuses, task, sch_dup(&md_task_status_schema, st)));
	apply_own_verdict(s, task, st);
	if (!s->welcomed)
		return;
	SCH_LOCAL(wire_status, one);
	struct wire_task_status *t = LIST_ADD(&one.tasks);
	mesh_id_set(t->task.s, task);
	sch_copy(&md_task_status_schema, &t->status, st);
	send_message(s, WIRE_STATUS, &one);
}

void session_called(struct session *s, const char *service)
{
	SCH_LOCAL(wire_status, st);
	strs_add(&st.called, service);
	if (s->welcomed)
		send_message(s, WIRE_STATUS, &st);
}

void session_probed(struct session *s, const char *node, enum dp_answer is)
{
	if (!node) {
		map_fini(&s->probed);
		return;
	}
	if (is == DP_ANSWER_UNKNOWN) {
		map_del(&s->probed, node);
		return;
	}
	SCH_LOCAL(wire_status, st);
	map_put(&s->probed, node, (void *)(uintptr_t)is);
	add_probed(&st, node, is);
	if (s->welcomed)
		send_message(s, WIRE_STATUS, &st);
}

void session_applied(struct session *s, uint64_t version)
{
	struct wire_ack ack = { version };
	if (s->welcomed && version)
		send_message(s, WIRE_ACK, &ack);
}

void session_describe(struct session *s)
{
	if (!s->welcomed)
		return;
	struct md_node_description *d = describe(s);
	if (!s->described || !sch_equal(&md_node_description_schema, d, s->described))
		send_message(s, WIRE_DESCRIBE, d);
	sch_free(&md_node_description_schema, s->described);
	s->described = d;
}

void session_run(struct session *s, unsigned op, const struct md_task *t, agent_done_fn done, void *arg)
{
	/* swarm init answers while the node still connects to its own manager. */
	bool wait = !s->ever_welcomed && s->conn && s->m->manager && manager_leads(s->m->manager);
	rpc_leader_run(&s->m->leader, &(struct wire_run){ .op = op, .task = *t }, wait, done, arg);
}

bool session_welcomed(const struct session *s)
{
	return s->welcomed;
}

const char *session_epoch(const struct session *s)
{
	return s && s->welcomed ? s->epoch.s : "";
}

bool session_alive(const struct session *s)
{
	return s->welcomed && uv_now(s->m->loop) - s->heard <= 2 * s->beat_ms;
}

void session_ping(struct session *s)
{
	if (s->welcomed)
		send_message(s, WIRE_HEARTBEAT, NULL);
}

uint64_t session_heard(const struct session *s)
{
	return s->welcomed ? s->heard : 0;
}

const char *session_manager(const struct session *s)
{
	return s->conn && s->welcomed ? net_peer_of(s->conn)->node.s : NULL;
}
