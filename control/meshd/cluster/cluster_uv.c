/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/net/underlay.h"
#include "control/model/unsure.h"
#include "control/loop/handle_uv.h"
#include "control/manager/swarm/bootstrap.h"
#include "control/manager/swarm/joins.h"
#include "control/meshd/cluster/certificate.h"
#include "control/meshd/cluster/cluster.h"
#include "control/meshd/cluster/force_new_cluster.h"
#include "control/meshd/cluster/lock.h"
#include "control/meshd/cluster/move.h"
#include "control/meshd/cluster/role.h"
#include "control/meshd/manager/lost_log.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/roots.h"
#include "control/meshd/manager/update.h"
#include "control/meshd/node/address.h"
#include "control/meshd/node/mend.h"
#include "control/meshd/node/state_disk.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/port.h"
#include "control/meshd/worker/session.h"
#include "control/net/pair.h"

#define ALREADY                                                                                                        \
	"This node is already part of a swarm. Use \"docker swarm leave\" to leave this swarm and join another one."
#define JOIN_TIMEOUT_MS 20000
#define JOIN_POLL_MS 100
#define HAND_OVER_MS 5000

/* An init, join or leave; one at a time. */
struct step {
	struct meshd *m;
	api_done done; /* NULL: the request went to an earlier daemon */
	void *arg;
	uv_timer_t timeout;
	bool timed, manager;
	bool welcomed;            /* the session of a node that joins has opened */
	char outside[64];         /* join: the address of the router that this node is behind, or empty */
	struct str_list remotes;  /* join: the addresses of managers, */
	size_t tried;             /* how many of them were tried, */
	struct mesh_err failures; /* and why in vain; leave: why the join has failed, if that is its cause */
	char *token;
	uint64_t until;            /* end of the wait for a welcome, a vote or another leader, uv_now */
	struct md_cluster cluster; /* init: objects of the first commit */
	struct md_node node;
};
static struct step *joining;      /* a join that waits for the manager's first welcome */
static struct step *initializing; /* an init that waits until this node leads */

static struct step *step_new(struct meshd *m, api_done done, void *arg)
{
	struct step *s = XNEW(struct step);
	*s = (struct step){ .m = m, .done = done, .arg = arg };
	m->busy = true;
	return s;
}

static void step_end(struct step *s, int code, const char *text, const struct mesh_err *err)
{
	s->m->busy = false;
	sch_clear(&md_cluster_schema, &s->cluster);
	sch_clear(&md_node_schema, &s->node);
	strs_clear(&s->remotes);
	if (s->token)
		mesh_wipe(s->token, strlen(s->token));
	free(s->token);
	if (s->done)
		s->done(s->arg, code, text, err);
	if (s->timed)
		handle_close_free(&s->timeout, s);
	else
		free(s);
}

static int refuse_if_in_swarm(struct meshd *m, struct mesh_err *err)
{
	if (m->in_swarm)
		return mesh_fail(err, MESH_E_NOT_MANAGER, ALREADY);
	if (m->busy)
		return mesh_fail(err, MESH_E_CONFLICT, "another swarm operation is under way on this node; try again");
	return 0;
}

void cluster_undo(struct meshd *m)
{
	m->in_swarm = m->locked = false;
	state_disk_unmark(m->opt);
	state_forget(m->opt->state);
	if (m->identity)
		net_identity_free(TAKE(m->identity));
	sch_clear(&node_state_schema, &m->st);
	bytes_set(&m->roots, NULL, 0);
	bytes_set(&m->unlock, NULL, 0);
}

/* Resolves an address that is announced to other nodes, so 0.0.0.0 and :: are refused. */
static int resolve_announced(const char *what, const char *text, uint16_t def, char addr[64], uint16_t *port,
                             struct mesh_err *err)
{
	int rc = address_resolve_announced(text, def, addr, port, err);
	if (!rc && address_is_any(addr))
		return mesh_fail(err, MESH_E_INVALID,
		                 "%s must be a non-zero IP address or network interface (with optional port number)",
		                 what);
	return rc ? mesh_wrap(err, rc, "%s", what) : 0;
}

int cluster_addresses(struct meshd *m, const char *advertise, const char *listen, const char *data_path,
                      struct mesh_err *err)
{
	char addr[64], text[80];
	uint16_t port = MESH_PORT, bound;
	int rc = address_resolve(listen && *listen ? listen : "0.0.0.0", MESH_PORT, true, addr, &port, err);
	if (rc)
		return mesh_wrap(err, rc, "listen address");
	bound = port;
	str_set(&m->st.listen_addr, net_addr_format(addr, port, text, sizeof(text)));
	if (!advertise || !*advertise)
		advertise = m->opt->advertise_addr;
	/* Without a port of its own the advertised address has the port this node listens on. */
	if (advertise)
		rc = resolve_announced("advertise address", advertise, port, addr, &port, err);
	else if (address_is_any(addr))
		rc = address_default(addr, err);
	if (rc)
		return rc;
	str_set(&m->st.advertise_addr, addr);
	state_note_translated(&m->st, addr);
	/* 0.0.0.0 is every client's default. For a node that others find by IPv6 it means all addresses, not all of IPv4. */
	if (strchr(addr, ':') && starts_with(m->st.listen_addr, "0.0.0.0:"))
		str_set(&m->st.listen_addr, net_addr_format("::", bound, text, sizeof(text)));
	(void)net_addr_format(addr, port, text, sizeof(text));
	if (data_path && *data_path) {
		rc = resolve_announced("data path address", data_path, 0, addr, NULL, err);
		if (rc)
			return rc;
		str_set(&m->st.data_path_addr, addr);
		state_note_translated(&m->st, addr);
	}
	str_set(&m->st.announced, text);
	pair_key_make(&m->st.hello_key);
	(void)move_note(&m->st); /* the caller saves the state */
	struct wire_manager *self = LIST_ADD(&m->st.managers);
	self->node = m->st.node;
	self->addr = xstrdup(text);
	return 0;
}

/* ---- init ---- */

static int make_identity(struct meshd *m, struct md_cluster *c, struct mesh_err *err)
{
	struct bytes key = { 0 }, cert = { 0 };
	char dir[512];
	snprintf(dir, sizeof(dir), "%s/identity", m->opt->state);
	int rc = ca_root_make(clock_wall_ns(), &c->root_cert, &c->root_key, err);
	if (!rc)
		rc = certificate_issue(m, c, true, &key, &cert, err);
	if (!rc)
		rc = net_identity_new(&c->root_cert, &cert, &key, &m->identity, err);
	if (!rc)
		rc = net_identity_save(m->identity, dir, err);
	if (!rc) {
		update_token(&c->root_cert, &c->tokens.worker);
		update_token(&c->root_cert, &c->tokens.manager);
		rc = roots_show(c, &c->root_cert);
	}
	bytes_set(&key, NULL, 0);
	bytes_set(&cert, NULL, 0);
	return rc;
}

static void fill_cluster(struct meshd *m, const struct api_init_request *r, struct md_cluster *c)
{
	mesh_id_set(c->meta.id, m->st.cluster.s);
	sch_copy(&md_cluster_spec_schema, &c->spec, &r->spec);
	md_cluster_spec_defaults(&c->spec);
	update_unlock_key(c, true);
	c->subnet_size = r->subnet_size ? r->subnet_size : 24;
	c->level = store_level_known;
	c->data_path_port = r->data_path_port ? r->data_path_port : MESH_VXLAN_PORT;
	strs_add_all(&c->default_addr_pool, &r->default_addr_pool);
}

static void fill_first_node(struct meshd *m, const struct api_init_request *r, struct md_node *n)
{
	mesh_id_set(n->meta.id, m->st.node.s);
	n->spec.role = MD_ROLE_MANAGER;
	n->spec.availability = r->availability;
	n->status.state = MD_NODE_READY;
	str_set(&n->status.addr, m->st.advertise_addr);
	agent_describe(m->agent, &n->description);
	options_describe(m->opt, &n->description);
	network_describe(m->network, &n->description);
	n->manager = XNEW(struct md_manager_status);
	n->manager->leader = true;
	n->manager->reachability = MD_REACH_REACHABLE;
	n->manager->raft_id = 1;
	str_set(&n->manager->addr, m->st.managers.v[0].addr);
}

static void on_init_abandoned(void *arg)
{
	struct step *s = arg;
	struct mesh_err err = { 0 };
	cluster_undo(s->m);
	int rc = mesh_fail(&err, MESH_E_CLOSED, "the first commit of the new swarm failed; nothing was kept");
	step_end(s, rc, NULL, &err);
}

static void on_bootstrapped(void *arg, int code, const char *, const struct mesh_err *err)
{
	struct step *s = arg;
	struct meshd *m = s->m;
	if (code) {
		log_error("cannot make the swarm reason=\"%s\"", mesh_err_text(err, code));
		manager_close(TAKE(m->manager), on_init_abandoned, s);
		return;
	}
	state_disk_mark(m->opt);
	log_info("swarm initialized cluster=%s node=%s", m->st.cluster.s, m->st.node.s);
	network_start(m->network);
	m->session = session_open(m);
	port_start(m);
	certificate_watch(m);
	step_end(s, 0, m->st.node.s, NULL);
}

void cluster_leads(struct meshd *m)
{
	struct step *s = TAKE(initializing);
	if (!s)
		return;
	struct store_tx *tx = store_tx_new(manager_store(m->manager), clock_wall_ns());
	orch_bootstrap(tx, &s->cluster, &s->node, &m->rng);
	manager_commit(m->manager, tx, on_bootstrapped, s);
}

static int prepare_init(struct meshd *m, const struct api_init_request *r, struct step *s, struct mesh_err *err)
{
	mesh_id_make(&m->rng, m->st.node.s);
	mesh_id_make(&m->rng, m->st.cluster.s);
	m->st.manager = true;
	int rc = cluster_addresses(m, r->advertise_addr, r->listen_addr, r->data_path_addr, err);
	if (rc)
		return rc;
	fill_cluster(m, r, &s->cluster);
	m->st.data_path_port = s->cluster.data_path_port;
	fill_first_node(m, r, &s->node);
	rc = make_identity(m, &s->cluster, err);
	if (!rc)
		rc = state_save(m->opt->state, &m->st, err);
	return rc;
}

void cluster_init(struct meshd *m, const struct api_init_request *r, api_done done, void *arg)
{
	struct mesh_err err = { 0 };
	int rc = 0;
	if (r->force_new_cluster && m->in_swarm) {
		force_new_cluster(m, r, done, arg);
		return;
	}
	rc = refuse_if_in_swarm(m, &err);
	if (rc) {
		done(arg, rc, NULL, &err);
		return;
	}
	struct step *s = step_new(m, done, arg);
	rc = prepare_init(m, r, s, &err);
	if (!rc) {
		m->in_swarm = true;
		initializing = s;
		rc = manager_open(m, true, &m->manager, &err);
	}
	if (rc) {
		initializing = NULL;
		cluster_undo(m);
		step_end(s, rc, NULL, &err);
		return;
	}
	if (manager_leads(m->manager))
		cluster_leads(m);
}

/* ---- join ---- */

static void on_join_undone(void *arg)
{
	struct step *s = arg;
	struct mesh_err err = { 0 };
	const char *why = "the manager accepted this node but did not open a session";
	if (s->m->error[0])
		why = s->m->error;
	else if (s->welcomed)
		why = "the manager accepted this node, but its copy of the state did not arrive in time: managers must "
		      "reach each other's advertised address";

	int rc = mesh_fail(&err, MESH_E_TIMEOUT, "%s", why);
	if (s->manager && s->outside[0])
		rc = mesh_fail(
			&err, rc,
			"this node is behind NAT, and nodes must be able to connect to a manager: join as a worker, "
			"or forward the cluster's ports at the router and give --advertise-addr %s",
			s->outside);
	s->m->error[0] = '\0';
	log_warn("could not join the swarm reason=\"%s\"", mesh_err_text(&err, rc));
	cluster_undo(s->m);
	step_end(s, rc, NULL, &err);
}

static void on_join_parts_stopped(void *arg)
{
	struct step *s = arg;
	s->m->leaving = false;
	if (s->m->manager)
		manager_close(TAKE(s->m->manager), on_join_undone, s);
	else
		on_join_undone(s);
}

/* The leader may have given the node work already, such as a standby. That needs the identity which is about to go. */
static void on_join_session_closed(void *arg)
{
	struct step *s = arg;
	s->m->leaving = true;
	port_stop(s->m, on_join_parts_stopped, s);
}

static void leave_session(struct step *s);

/* The data plane has started, so the node leaves as any other does. */
static void abandon_join(struct step *s, int code, const char *why)
{
	s->failures = MESH_ERR(code, "%s", why);
	log_warn("could not join the swarm reason=\"%s\"", why);
	if (s->timed)
		uv_timer_stop(&s->timeout);
	s->m->leaving = true;
	leave_session(s);
}

void cluster_refused(struct meshd *m, const struct mesh_err *why)
{
	if (m->stopping || (m->busy && !joining))
		return;
	abandon_join(joining ? TAKE(joining) : step_new(m, NULL, NULL), MESH_E_INVALID, why->msg);
}

/* The leader has a limit of its own for a node that it lets wait, so this one counts only if there is no leader. */
static void on_awaiting_welcome(uv_timer_t *t)
{
	struct step *s = CONTAINER_OF(t, struct step, timeout);
	struct meshd *m = s->m;
	struct mesh_err err = { 0 };
	uint64_t now = uv_now(t->loop);

	if (m->st.joining && m->stopping) {
		step_end(TAKE(joining), mesh_fail_unsure(&err, MESH_E_CLOSED, "the daemon stops"), NULL, &err);
	} else if (m->st.joining && now >= s->until + JOINS_LIMIT_NS / NS_PER_MS) {
		abandon_join(TAKE(joining), MESH_E_TIMEOUT,
		             "the leader was lost while it tested the encryption to this node: join again");
	} else if (!m->st.joining && now >= s->until) {
		joining = NULL;
		uv_timer_stop(t);
		session_close(TAKE(m->session), false, on_join_session_closed, s);
	}
}

static void join_done(struct meshd *m)
{
	struct step *s = TAKE(joining);
	state_disk_mark(m->opt);
	log_info("joined the swarm cluster=%s node=%s", m->st.cluster.s, m->st.node.s);
	port_start(m);
	certificate_watch(m);
	step_end(s, 0, m->st.node.s, NULL);
}

/* A node that joins as a manager has joined when its store is up to date and it votes (cluster_managed). */
void cluster_welcomed(struct meshd *m)
{
	if (!joining)
		return;

	joining->welcomed = true;
	joining->until = uv_now(m->loop) + JOIN_TIMEOUT_MS;
	if (!joining->manager)
		join_done(m);
}

/* The join is not undone when the time is over: the leader may make this manager a voter at any moment. */
static void on_catching_up(uv_timer_t *t)
{
	struct step *s = CONTAINER_OF(t, struct step, timeout);
	struct meshd *m = s->m;
	struct mesh_err err = { 0 };
	if (m->stopping)
		step_end(TAKE(joining), mesh_fail_unsure(&err, MESH_E_CLOSED, "the daemon stops"), NULL, &err);
	else if (!m->manager || manager_votes(m->manager, manager_member(m->manager)) || uv_now(t->loop) >= s->until)
		join_done(m);
}

void cluster_managed(struct meshd *m)
{
	if (!joining)
		return;
	joining->until = uv_now(m->loop) + JOIN_TIMEOUT_MS;
	uv_timer_start(&joining->timeout, on_catching_up, 0, 10);
}

/*
 * A manager has seen this node come from an address that it neither has nor knows of. Its tunnels would be translated
 * likewise, so a worker takes a name as its data path address. One that the user gave stays.
 */
static void notice_nat(struct step *s, const char *seen)
{
	struct node_state *st = &s->m->st;
	char text[IP_ADDR_TEXT_MAX];
	struct ip_addr name = underlay_nat_name(st->node.s);
	if (!*seen || address_is_local(seen) || st->data_path_addr || st->translated.n)
		return;
	snprintf(s->outside, sizeof(s->outside), "%s", seen);
	if (s->manager)
		return;
	str_set(&st->data_path_addr, ip_addr_format(&name, text));
	log_info("this node is behind NAT outside=%s data_path_addr=%s", seen, text);
}

static void ask_next_manager(struct step *s);

/* Each manager refuses a wrong token with the same words. */
static void note_failure(struct step *s, int code, const struct mesh_err *why)
{
	const struct mesh_err before = s->failures;
	const char *text = mesh_err_text(why, code);
	if (!before.code)
		s->failures.code = code;
	if (!strstr(before.msg, text))
		snprintf(s->failures.msg, sizeof(s->failures.msg), "%s%s%s", before.msg, *before.msg ? "; " : "", text);
}

static void on_joined(void *arg, int code, const struct ca_joined *j, const struct mesh_err *why)
{
	struct step *s = arg;
	struct meshd *m = s->m;
	struct mesh_err err = { 0 };
	char dir[512];
	if (code) {
		note_failure(s, code, why);
		ask_next_manager(s);
		return;
	}
	snprintf(dir, sizeof(dir), "%s/identity", m->opt->state);
	m->st.node = j->node;
	m->st.cluster = j->cluster;
	s->manager = j->manager;
	notice_nat(s, j->seen);
	m->identity = j->identity;
	int rc = net_identity_save(m->identity, dir, &err);
	if (!rc)
		rc = state_save(m->opt->state, &m->st, &err);
	if (rc) {
		cluster_undo(m);
		step_end(s, rc, NULL, &err);
		return;
	}
	m->in_swarm = true;
	joining = s;
	s->timed = true;
	uv_timer_init(m->loop, &s->timeout);
	s->until = uv_now(m->loop) + JOIN_TIMEOUT_MS;
	uv_timer_start(&s->timeout, on_awaiting_welcome, JOIN_POLL_MS, JOIN_POLL_MS);
	m->session = session_open(m);
}

static void ask_next_manager(struct step *s)
{
	struct meshd *m = s->m;
	while (s->tried < s->remotes.n && !m->stopping) {
		struct mesh_err err = { 0 };
		char host[64], to[80];
		uint16_t port;
		int rc = address_resolve(s->remotes.v[s->tried++], MESH_PORT, false, host, &port, &err);
		if (rc) {
			note_failure(s, rc, &err);
			continue;
		}

		const struct ca_found_at at = { m->st.advertise_addr,
			                        m->st.data_path_addr ? m->st.data_path_addr : m->st.advertise_addr };
		str_set(&m->st.managers.v[0].addr, net_addr_format(host, port, to, sizeof(to)));
		ca_join(m->loop, to, s->token, &at, on_joined, s);
		return;
	}

	log_warn("could not join the swarm reason=\"%s\"", s->failures.msg);
	cluster_undo(m);
	step_end(s, s->failures.code, NULL, &s->failures);
}

void cluster_join(struct meshd *m, const struct api_join_request *r, api_done done, void *arg)
{
	struct mesh_err err = { 0 };
	int rc = refuse_if_in_swarm(m, &err);
	if (!rc && !r->remote_addrs.n)
		rc = mesh_fail(&err, MESH_E_INVALID, "at least one RemoteAddr is required to join");
	if (!rc)
		rc = ca_token_check_form(r->token ? r->token : "", &err);
	if (!rc)
		rc = cluster_addresses(m, r->advertise_addr, r->listen_addr, r->data_path_addr, &err);
	if (rc) {
		if (!m->in_swarm)
			sch_clear(&node_state_schema, &m->st);
		done(arg, rc, NULL, &err);
		return;
	}

	struct step *s = step_new(m, done, arg);
	strs_add_all(&s->remotes, &r->remote_addrs);
	s->token = xstrdup(r->token);
	m->st.managers.v[0].node = (node_id){ 0 };
	m->st.availability = r->availability;
	ask_next_manager(s);
}

/* ---- leave ---- */

static void on_purged(void *arg)
{
	struct step *s = arg;
	struct meshd *m = s->m;
	cluster_undo(m);
	network_alone(m->network);
	m->error[0] = '\0';
	m->leaving = false;
	if (!s->done)
		snprintf(m->error, sizeof(m->error), "%.*s", (int)sizeof(m->error) - 1, s->failures.msg);
	log_info("left the swarm");
	step_end(s, s->failures.code, NULL, s->failures.code ? &s->failures : NULL);
}

static void on_manager_closed(void *arg)
{
	struct step *s = arg;
	agent_purge(s->m->agent, on_purged, s);
}

static void on_port_stopped(void *arg)
{
	struct step *s = arg;
	if (s->m->manager)
		manager_close(TAKE(s->m->manager), on_manager_closed, s);
	else
		on_manager_closed(s);
}

static void on_session_closed(void *arg)
{
	struct step *s = arg;
	port_stop(s->m, on_port_stopped, s);
}

static void leave_session(struct step *s)
{
	if (s->m->session)
		session_close(TAKE(s->m->session), true, on_session_closed, s);
	else
		on_session_closed(s);
}

static void on_handing_over(uv_timer_t *t)
{
	struct step *s = CONTAINER_OF(t, struct step, timeout);
	bool there = !manager_leads(s->m->manager) && s->m->session && session_welcomed(s->m->session);
	if (!there && uv_now(t->loop) < s->until)
		return;
	uv_timer_stop(t);
	leave_session(s);
}

void cluster_leave(struct meshd *m, bool force, api_done done, void *arg)
{
	struct mesh_err err = { 0 };
	int rc = 0;
	if (!m->in_swarm)
		rc = mesh_fail(&err, MESH_E_NOT_MANAGER, "This node is not part of a swarm");
	else if (m->busy)
		rc = mesh_fail(&err, MESH_E_CONFLICT, "another swarm operation is under way on this node; try again");
	else if (m->manager && !force)
		rc = mesh_fail(&err, MESH_E_NOT_MANAGER,
		               "You are attempting to leave the swarm on a node that is participating as a manager. "
		               "Removing the last manager erases all current state of the swarm. Use `--force` to "
		               "ignore this message. ");
	if (rc) {
		done(arg, rc, NULL, &err);
		return;
	}
	struct step *s = step_new(m, done, arg);
	m->leaving = true;
	if (!m->manager || !manager_leads(m->manager) || !manager_hand_over(m->manager)) {
		leave_session(s);
		return;
	}
	/* Another manager takes over first; the new leader then receives this node's WIRE_LEAVE. */
	s->timed = true;
	s->until = uv_now(m->loop) + HAND_OVER_MS;
	uv_timer_init(m->loop, &s->timeout);
	uv_timer_start(&s->timeout, on_handing_over, 20, 20);
}

/* ---- after a restart ---- */

int cluster_start(struct meshd *m, struct mesh_err *err)
{
	int rc = m->st.manager ? lost_log_open(m, err) : 0;
	if (rc == MESH_E_LOCKED)
		lock_found(m);
	else if (rc)
		return rc;
	if (m->manager)
		role_sync(m);
	m->in_swarm = true;
	state_disk_mark(m->opt);
	network_start(m->network);
	m->session = session_open(m);
	if (m->agent) /* not yet when the daemon starts */
		port_start(m);
	return 0;
}

int cluster_resume(struct meshd *m, struct mesh_err *err)
{
	char dir[512];
	int rc = state_load(m->opt->state, &m->st, err);
	if (rc == MESH_E_NOT_FOUND)
		return 0;
	snprintf(dir, sizeof(dir), "%s/identity", m->opt->state);
	if (!rc)
		rc = net_identity_load(dir, &m->identity, err);
	if (rc)
		return mend_way_out(m->opt->state, rc, err);
	(void)move_choose(m); /* nothing uses the addresses yet */
	return cluster_start(m, err);
}
