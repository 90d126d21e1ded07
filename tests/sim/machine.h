/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A machine of the simulated cluster: its disk, its containers, and what its kernel routes to outlive the daemon, which is the
 * product's own from the session on (session_uv, role_uv, manager_uv, members_uv, peers_uv, forward_uv, raft_node_uv and all
 * that they call). Simulated are the agent's shell around the real life of a task (control/agent/core/task_state.c), and the data plane.
 */
#pragma once

#include "control/agent/containers.h"
#include "control/agent/core/task_state.h"
#include "control/agent/volume/stamps.h"
#include "control/agent/volume/survey.h"
#include "control/agent/volume/volume_keep.h"
#include "control/manager/swarm/members.h"
#include "control/manager/raft/raft_node.h"
#include "control/meshd/cluster/certificate.h"
#include "control/meshd/cluster/cluster.h"
#include "control/meshd/cluster/lock.h"
#include "control/meshd/cluster/move.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/manager/peers.h"
#include "control/meshd/node/mend.h"
#include "control/features/volumes/node/copy.h"
#include "control/features/volumes/transfer/transfer.h"
#include "control/meshd/worker/discover.h"
#include "control/features/images/node/holdings.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/port.h"
#include "control/meshd/worker/session.h"
#include "control/features/images/node/share.h"
#include "control/model/objects/task.h"
#include "tests/sim/disk.h"
#include "tests/sim/links.h"
#include "tests/sim/raft_rules.h"

struct agent {
	struct machine *mc;
};
struct network {
	struct machine *mc;
	int64_t last; /* when the last change is in the kernel */
	struct node_env env;
};

struct daemon {
	struct process p; /* first */
	struct meshd m;
	struct options opt;
	struct agent agent;
	struct network network;
	struct machine *mc;
	struct inventory *const *inventory; /* Its fence reports to this. */
	struct raft *core;                  /* of its manager role */
	uint64_t applied;
	int (*apply)(void *arg, uint64_t index, const void *p, size_t n, struct mesh_err *err);
};

/* A container, and what the agent knows of it. */
struct box {
	struct machine *mc;
	char id[MESH_ID_LEN + 1];
	struct tk sm;
	struct md_task_status status;
	char keys[3][2 * MESH_ID_LEN + 2]; /* of its endpoints: "task/network" */
	uint64_t timer;
	bool gone, runs;
	bool succeeds; /* its exit code is 0 */
};

static struct machine {
	int host;
	char name[8], addr[16];
	struct daemon *d; /* NULL: down */
	struct node_state st;
	struct net_identity id;
	int64_t skew;
	unsigned level;    /* If it is not 0, its daemon says that it has this one. */
	bool clone;        /* it has the identity of another machine */
	struct map boxes;  /* task id -> struct box */
	struct map routes; /* endpoint -> enum dp_backend_state + 1 */
} machines[HOSTS_MAX];
static int n_machines;

/* What the test looks at. */
static void on_started(struct box *b);
static void on_stops(struct box *b);
static void on_removal(struct box *b);
static int on_applied(struct daemon *d, void *arg, uint64_t index, const void *p, size_t n, struct mesh_err *err);

/* A test may simulate the programs in the containers itself. Each function may be NULL. */
static struct programs {
	bool (*does)(struct box *b, const struct tk_action *a); /* true: it has carried out the action */
	void (*is_gone)(struct box *b);                         /* no program runs in it any more */
	void (*list)(struct machine *mc, const struct str_list *looks, struct wire_volumes *out);
	void (*move)(struct machine *mc, const struct wire_moves *orders);
	void (*stamp)(struct machine *mc, const struct md_stamps *stamps);
	void (*assign)(const struct md_task *t);
	void (*node)(struct machine *mc, const struct dp_node *n); /* The machine's data plane has got this node. */
	void (*power_off)(struct machine *mc);
} programs;

static struct daemon *daemon_of(struct process *p)
{
	return CONTAINER_OF(p, struct daemon, p);
}

static bool flaky; /* containers fail */

/* ---- the agent ---- */

static void box_event(struct box *b, enum tk_event_kind kind);

static void box_due(void *arg, uint64_t kind)
{
	struct box *b = arg;
	if (b->gone)
		return;
	if (!b->mc->d || b->mc->d->p.stopped_until > sim.now) {
		later(NULL, 50 * MS, box_due, b, kind); /* its daemon sees it when it is there */
		return;
	}
	sim.running = &b->mc->d->p;
	if (kind >> 8 && kind >> 8 != b->timer)
		return;
	box_event(b, (enum tk_event_kind)(kind & 255));
}

static void box_soon(struct box *b, enum tk_event_kind kind)
{
	later(NULL, (int64_t)below(chance(90) ? 100 * MS : 2 * SEC), box_due, b, kind);
}

static void box_says(struct box *b, const struct tk_action *a)
{
	b->status.state = a->state;
	b->status.traffic = a->traffic;
	b->status.timestamp = clock_wall_ns();
	str_set(&b->status.message, a->msg);
	str_set(&b->status.err, a->err);
	b->status.cause = a->cause;
	if (b->mc->d->m.session)
		session_status(b->mc->d->m.session, b->id, &b->status);
}

static void box_forget(struct box *b)
{
	b->gone = true;
	sch_clear(&md_task_status_schema, &b->status);
	map_del(&b->mc->boxes, b->id);
}

static void box_does(struct box *b, const struct tk_action *a)
{
	if (programs.does && programs.does(b, a))
		return;
	switch (a->kind) {
	case TK_A_STATUS:
		box_says(b, a);
		break;
	case TK_A_PULL:
		box_soon(b, flaky && chance(2) ? TK_IMAGE_FAILED : TK_IMAGE_OK);
		break;
	case TK_A_PREPARE:
		box_soon(b, TK_PREPARED);
		break;
	case TK_A_SPAWN:
		on_started(b);
		b->runs = true;
		box_soon(b, TK_CREATED);
		break;
	case TK_A_ATTACH:
		box_soon(b, TK_ATTACHED);
		break;
	case TK_A_GO:
		box_soon(b, TK_STARTED);
		if (flaky && chance(5))
			later(NULL, (int64_t)below(20 * SEC), box_due, b, TK_EXIT);
		break;
	case TK_A_WATCH_LISTEN:
		box_soon(b, TK_LISTENING);
		break;
	case TK_A_WATCH_FLOWS:
		box_soon(b, TK_FLOWS_ENDED);
		break;
	case TK_A_TIMER:
		b->timer = ++sim.starts;
		if (a->ms)
			later(NULL, a->ms * MS, box_due, b, TK_TIMEOUT | b->timer << 8);
		break;
	case TK_A_SIGNAL:
	case TK_A_KILL:
		on_stops(b);
		box_soon(b, TK_EXIT);
		break;
	case TK_A_FORGET:
		box_forget(b);
		break;
	case TK_A_DETACH:
	case TK_A_DELIVER:
	case TK_A_RESET:
	case TK_A_RELEASE:
	case TK_A_HEALTH:
	case TK_A_HEALTH_STOP:
		break;
	}
}

static void box_step(struct box *b, const struct tk_event *e)
{
	struct tk_actions out;
	if (e->kind == TK_EXIT)
		b->runs = false;
	if (e->kind == TK_EXIT && programs.is_gone)
		programs.is_gone(b);
	tk_step(&b->sm, e, &out);
	for (size_t i = 0; i < out.n; i++)
		box_does(b, &out.v[i]);
}

static void box_event(struct box *b, enum tk_event_kind kind)
{
	struct tk_event e = { .kind = kind, .serves = true, .code = kind == TK_EXIT && !b->succeeds };
	box_step(b, &e);
}

static struct box *box_new(struct machine *mc, const struct md_task *t)
{
	struct box *b = keep(XNEW(struct box));
	b->mc = mc;
	mesh_id_set(b->id, t->meta.id);
	b->sm.has_ports = t->endpoint.ports.n > 0;
	b->sm.grace_ms = 3000;
	for (size_t i = 0; i < t->attachments.n && i < ARRAY_SIZE(b->keys); i++)
		snprintf(b->keys[i], sizeof(b->keys[i]), "%s/%s", b->id, t->attachments.v[i].network.s);
	map_put(&mc->boxes, b->id, b);
	return b;
}

void agent_assign(struct agent *a, const struct md_task *t, const struct agent_deps *)
{
	struct box *b = map_get(&a->mc->boxes, t->meta.id);
	if (!b)
		b = box_new(a->mc, t);
	if (programs.assign)
		programs.assign(t);
	box_step(b, &(struct tk_event){ .kind = TK_ASSIGN, .desired = t->desired_state, .drained = t->drained });
}

void agent_remove(struct agent *a, const char *task)
{
	struct box *b = map_get(&a->mc->boxes, task);
	if (!b)
		return;
	on_removal(b);
	box_event(b, TK_REMOVE);
}

void agent_assign_only(struct agent *a, const char *const *tasks, size_t n)
{
	struct str_list gone = { 0 };
	MAP_FOREACH(&a->mc->boxes, e) {
		size_t i = 0;
		while (i < n && strcmp(tasks[i], e->key))
			i++;
		if (i == n)
			strs_add(&gone, e->key);
	}
	for (size_t i = 0; i < gone.n; i++)
		agent_remove(a, gone.v[i]);
	strs_clear(&gone);
}

/* No simulated task is at work. */
void agent_each_container(struct agent *, bool, bool (*)(void *arg, const struct agent_container *c), void *arg)
{
	(void)arg;
}

void agent_survey_volumes(struct agent *a, const struct survey_spec *spec, agent_survey_fn cb, void *arg)
{
	struct wire_volumes found = { 0 };
	if (programs.list)
		programs.list(a->mc, spec->looks, &found);
	cb(arg, programs.list ? &found : NULL);
	sch_clear(&wire_volumes_schema, &found);
}

void agent_describe(struct agent *, struct md_node_description *d)
{
	str_set(&d->platform.os, "linux");
	str_set(&d->platform.architecture, "x86_64");
	d->resources.nano_cpus = 4000000000;
	d->resources.memory_bytes = 8LL << 30;
}

/* ---- the data plane ---- */

struct submitted {
	struct machine *mc;
	struct dp_delta *d;
};

static void in_kernel(void *arg, uint64_t)
{
	struct submitted *s = arg;
	struct machine *mc = s->mc;
	struct dp_delta *d = s->d;
	char key[2 * MESH_ID_LEN + 2];
	if (!sim.running->dead && d->snapshot)
		map_fini(&mc->routes);
	for (size_t i = 0; !sim.running->dead && i < d->changes.n; i++) {
		const struct dp_endpoint *e = d->changes.v[i].endpoint;
		if (d->changes.v[i].node && programs.node)
			programs.node(mc, d->changes.v[i].node);
		if (!e)
			continue;
		snprintf(key, sizeof(key), "%s/%s", e->task.s, e->network.s);
		if (d->changes.v[i].del)
			(void)map_del(&mc->routes, key);
		else
			(void)map_put(&mc->routes, key, (void *)(uintptr_t)(e->state + 1));
	}
	if (!sim.running->dead && mc->d->m.session)
		session_applied(mc->d->m.session, d->version);
	dp_delta_free(d);
	free(s);
}

void network_submit(struct network *n, struct dp_delta *d)
{
	struct submitted *s = XNEW(struct submitted);
	int64_t at = sim.now + (int64_t)below(chance(90) ? 20 * MS : 500 * MS);
	*s = (struct submitted){ n->mc, d };
	n->last = at > n->last ? at : n->last + 1000;
	later(sim.running, n->last - sim.now, in_kernel, s, 0);
}

/* Only volumes and images have parts here. The others would look for processes. */
extern const struct node_hooks volumes_agent, volumes_session, images_agent;
static const struct node_hooks *more_hooks; /* a test's own part */

void node_parts_open(struct node_parts *all, const struct node_env *env, enum node_stage stage)
{
	const struct node_hooks *const hooks[] = { &volumes_agent, &images_agent, more_hooks, &volumes_session };
	for (size_t i = 0; i < ARRAY_SIZE(hooks); i++)
		if (hooks[i] && stage == (hooks[i] == &volumes_session ? NODE_SESSION : NODE_AGENT)) {
			const struct node_part part = { hooks[i], stage, hooks[i]->open(env) };
			vec_push(all, part);
		}
}

const struct node_env *network_env(const struct network *n)
{
	return &n->env;
}

static uint64_t no_room(void *)
{
	return 0;
}

void network_leaderless(struct network *, bool)
{
}

void network_start(struct network *)
{
}

void network_describe(struct network *n, struct md_node_description *d)
{
	NODE_PARTS_CALL(n->env.parts, describe, d);
	if (n->mc->level)
		d->level = n->mc->level;
}

enum cause network_driver_cause(const struct network *)
{
	return CAUSE_NONE;
}

const char *network_driver_failure(const struct network *)
{
	return "";
}

/* Machines keep their addresses. */
bool move_choose(struct meshd *)
{
	return false;
}

/* ---- what nodes ask each other: no images, only who the managers are ---- */

static void on_question(void *arg, struct net_conn *c, uint16_t type, uint32_t stream, const uint8_t *p, size_t n)
{
	struct daemon *d = arg;
	struct mux *calls = mux_new(d->m.loop, mux_send_conn, c);
	CHECK(!rpc_serve(&d->m.port.server, calls, c, type, stream, p, n), "a call cannot be read");
	mux_free(calls, NULL);
}

static void on_asker(void *, struct net_conn *, const struct net_peer *)
{
}

static void on_asker_gone(void *, struct net_conn *, const struct mesh_err *)
{
}

static int take_question(void *arg, const struct net_peer *, const struct net_conn_ops **ops, void **conn_arg)
{
	static const struct net_conn_ops answers = { on_asker, on_question, NULL, on_asker_gone };
	*ops = &answers;
	*conn_arg = arg;
	return 0;
}

void port_start(struct meshd *)
{
}

void port_stop(struct meshd *, void (*cb)(void *arg), void *arg)
{
	cb(arg);
}

void rpc_port_follow(struct rpc_port *, const struct dp_delta *)
{
}

void holdings_tell(struct agent *, const struct str_list *, struct wire_holdings *)
{
}

void copies_discard_leftovers(struct agent *)
{
}

struct fence *fence_open(const struct fence_env *env)
{
	env->agent->mc->d->inventory = env->inventory;
	return NULL;
}

void fence_close(struct fence *)
{
}

void share_free(struct share *)
{
}

struct share *share_new(const struct share_env *)
{
	return NULL;
}

void transfers_follow(struct transfers *, const struct wire_moves *orders)
{
	if (programs.move && !sim.running->dead)
		programs.move(daemon_of(sim.running)->mc, orders);
}

void volumes_stamp(struct agent *a, const struct md_stamps *stamps, void (*done)(struct agent *a, void *arg), void *arg)
{
	if (programs.stamp)
		programs.stamp(a->mc, stamps);
	done(a, arg);
}

void agent_volumes_keep(struct agent *, const struct wire_moves *)
{
}

void share_describe(const struct share *, const char *, struct wire_has *)
{
}

/* ---- what else a daemon has on its machine ---- */

static struct machine *here(void)
{
	return daemon_of(sim.running)->mc;
}

int state_save(const char *, const struct node_state *st, struct mesh_err *)
{
	if (sim.running->dead)
		return 0;
	sch_clear(&node_state_schema, &here()->st);
	sch_copy(&node_state_schema, &here()->st, st);
	return 0;
}

int state_load(const char *, struct node_state *out, struct mesh_err *)
{
	sch_copy(&node_state_schema, out, &here()->st);
	return 0;
}

int state_mark(const char *, unsigned, struct mesh_err *)
{
	return 0;
}

void state_forget_manager(const char *)
{
	if (sim.running->dead)
		return;
	disk_forget(&disks[sim.running->host]);
	disk_forget(&copies[sim.running->host]);
}

bool mend_has_log_or_key(const char *)
{
	return true;
}

int seal_key_load(const char *, const struct bytes *, struct seal_key **out, struct mesh_err *)
{
	static char key;
	*out = (struct seal_key *)(void *)&key;
	return 0;
}

void seal_key_free(struct seal_key *)
{
}

const struct bytes *seal_key_kept(const struct seal_key *)
{
	static const struct bytes none;
	return &none;
}

/* Autolock and certificates are not simulated. */
void lock_follow(struct manager *, bool)
{
}

int lock_save_identity(struct meshd *, struct mesh_err *)
{
	return 0;
}

bool certificate_follow_store(struct meshd *, const struct md_cluster *)
{
	return false;
}

void certificate_follow(struct meshd *, const struct bytes *)
{
}

struct bytes net_identity_issuer(const struct net_identity *)
{
	return (struct bytes){ 0 };
}

int net_identity_load(const char *, struct net_identity **out, struct mesh_err *)
{
	*out = &here()->id;
	return 0;
}

int net_identity_save(const struct net_identity *, const char *, struct mesh_err *)
{
	return 0;
}

void net_identity_free(struct net_identity *)
{
}

const struct net_peer *net_identity_self(const struct net_identity *id)
{
	return &id->peer;
}

const struct bytes *net_identity_root(const struct net_identity *)
{
	static const struct bytes none;
	return &none;
}

char *ca_pem_of(const struct bytes *)
{
	return xstrdup("a root");
}

int ca_tls_info(const struct bytes *, struct bytes *, struct bytes *)
{
	return 0;
}

/* A certificate for the role that the manager who is asked knows of. */
struct renewal {
	struct net_identity *id;
	char addr[64];
	ca_join_cb cb;
	void *arg;
};

static void renewed(void *arg, uint64_t)
{
	struct renewal *r = arg;
	unsigned last = 0;
	if (sim.running->dead)
		return;
	struct process *asked = sscanf(r->addr, "10.0.0.%u", &last) == 1 ? links.host[last - 1] : NULL;
	struct manager *mgr = asked && path_open(sim.running->host, asked->host) ? daemon_of(asked)->m.manager : NULL;
	const struct md_node *node = mgr ? store_get(manager_store(mgr), STORE_NODE, r->id->peer.node.s) : NULL;
	struct mesh_err err = reason(MESH_E_NO_LEADER, "no manager signs");
	struct ca_joined j = { .node = r->id->peer.node, .cluster = r->id->peer.cluster, .identity = r->id };
	if (!node) {
		r->cb(r->arg, err.code, NULL, &err);
		return;
	}
	r->id->peer.manager = j.manager = node->spec.role == MD_ROLE_MANAGER;
	r->id->peer.not_before = members_issued(node, clock_wall_ns()) - CA_EARLY_NS;
	r->cb(r->arg, 0, &j, NULL);
}

void ca_renew(uv_loop_t *loop, struct net_identity *id, const char *addr, ca_join_cb cb, void *arg)
{
	struct renewal *r = keep(XNEW(struct renewal));
	*r = (struct renewal){ .id = id, .cb = cb, .arg = arg };
	snprintf(r->addr, sizeof(r->addr), "%s", addr ? addr : "");
	later(process_of(loop), 5 * MS + latency(), renewed, r, 0);
}

/* ---- between the daemon and its Raft: --wrap (tests/tests.mk) ---- */

int __real_raft_node_open(uv_loop_t *loop, const struct raft_node_config *c, bool bootstrap, struct raft_node **out,
                          struct mesh_err *err);
int __wrap_raft_node_open(uv_loop_t *loop, const struct raft_node_config *c, bool bootstrap, struct raft_node **out,
                          struct mesh_err *err);
struct raft *__real_raft_new(const struct raft_config *c, const struct raft_saved *saved);
struct raft *__wrap_raft_new(const struct raft_config *c, const struct raft_saved *saved);
void __real_raft_free(struct raft *r);
void __wrap_raft_free(struct raft *r);
[[noreturn]] void __wrap__exit(int code);

static int apply_seen(void *arg, uint64_t index, const void *p, size_t n, struct mesh_err *err)
{
	return on_applied(daemon_of(sim.running), arg, index, p, n, err);
}

int __wrap_raft_node_open(uv_loop_t *loop, const struct raft_node_config *c, bool bootstrap, struct raft_node **out,
                          struct mesh_err *err)
{
	struct raft_node_config own = *c;
	daemon_of(sim.running)->apply = c->apply;
	own.apply = apply_seen;
	return __real_raft_node_open(loop, &own, bootstrap, out, err);
}

struct raft *__wrap_raft_new(const struct raft_config *c, const struct raft_saved *saved)
{
	struct daemon *d = daemon_of(sim.running);
	d->applied = saved->snap_index;
	d->core = __real_raft_new(c, saved);
	return d->core;
}

void __wrap_raft_free(struct raft *r)
{
	if (r && daemon_of(sim.running)->core == r)
		daemon_of(sim.running)->core = NULL;
	__real_raft_free(r);
}

void __wrap__exit(int code)
{
	broken("the daemon ends itself with %d", code);
	abort();
}

/* ---- life ---- */

static void daemon_start(struct machine *mc, void (*begin)(struct daemon *d))
{
	struct daemon *d = mc->d = keep(XNEW(struct daemon));
	d->mc = d->agent.mc = d->network.mc = mc;
	d->p.host = mc->host;
	d->p.skew = &mc->skew;
	d->opt.hostname = mc->name;
	d->opt.state = mc->name;
	d->opt.socket = d->opt.config = "";
	d->m.loop = &d->p.loop;
	d->m.opt = &d->opt;
	cluster_set_callbacks(&d->m);
	d->m.agent = &d->agent;
	d->m.network = &d->network;
	mesh_rng_seed(&d->m.rng, mesh_rng_next(&sim.rng));
	links.host[mc->host] = &d->p;
	links.among_nodes[mc->host] = keep(XNEW(struct net_listener));
	*links.among_nodes[mc->host] = (struct net_listener){ take_question, d };
	sim.running = &d->p;
	static const bool in_swarm = true;
	d->network.env = (struct node_env){ d->m.loop,
		                            .parts = &d->m.parts,
		                            .leader = &d->m.leader,
		                            .agent = &d->m.agent,
		                            .in_swarm = &in_swarm,
		                            .room_for_images = no_room };
	node_parts_open(&d->m.parts, &d->network.env, NODE_AGENT);
	begin(d);
	/* What its containers have done meanwhile. */
	MAP_FOREACH(&mc->boxes, e) {
		struct box *b = e->value;
		if (b->status.state)
			session_status(d->m.session, b->id, &b->status);
	}
	sim.running = NULL;
}

static void resume(struct daemon *d)
{
	struct mesh_err err = { 0 };
	int rc = cluster_resume(&d->m, &err);
	CHECK(!rc, "a daemon does not start again: %s", mesh_err_text(&err, rc));
}

static void machine_on(struct machine *mc)
{
	links.on[mc->host] = true;
	tell("n%d starts", mc->host);
	MAP_FOREACH(&mc->boxes, e)
		((struct box *)e->value)->sm.halted &= ((struct box *)e->value)->runs;
	daemon_start(mc, resume);
	links_changed();
}

static void on_buried(void *arg)
{
	struct daemon *d = arg;
	if (!d->m.session && !d->m.manager)
		sch_clear(&node_state_schema, &d->m.st);
}

/* kill -9, or the machine's power. */
static void machine_off(struct machine *mc, bool power)
{
	struct daemon *d = mc->d;
	sim.running = &d->p;
	disk_crash(mc->host);
	links_of_dead(&d->p, power);
	d->p.dead = true;
	d->p.stopped_until = 0;
	mc->d = NULL;
	links.on[mc->host] = !power;
	MAP_FOREACH(&mc->boxes, e) {
		struct box *b = e->value;
		if (power && b->runs)
			box_soon(b, TK_EXIT);
		if (power && b->runs && programs.is_gone)
			programs.is_gone(b);
	}
	if (power) {
		map_fini(&mc->routes);
		marks[mc->host].cached = marks[mc->host].synced;
	}
	if (power && programs.power_off)
		programs.power_off(mc);
	d->m.stopping = true;
	struct session *s = TAKE(d->m.session);
	struct manager *mgr = TAKE(d->m.manager);
	if (s)
		session_close(s, false, on_buried, d);
	if (mgr)
		manager_close(mgr, on_buried, d);
	node_parts_close(&d->m.parts, NODE_DAEMON);
	sim.running = NULL;
}
