/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * This node's front door keeps its state, has a proxy run while that has a route, and says which version of the leader's
 * messages is in force (docs/internals/front-door.md). The proxy outlives the daemon, and the next one adopts it.
 *
 * The steps to a running proxy: the ports are opened and given to mesh-door, its network namespace is attached, and
 * control/features/door/haproxy/proxy_uv.h writes the files and asks for a process. Each poll retries what failed.
 */
#include <errno.h>
#include <netinet/in.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/agent/task/assign.h"
#include "control/effects/node.h"
#include "control/features/door/haproxy/proxy_uv.h"
#include "control/features/door/helpers/supervisor/door.h"
#include "control/features/door/meter/pipe.h"
#include "control/features/door/node/ack.h"
#include "control/features/door/node/handover.h"
#include "control/features/door/node/hung.h"
#include "control/features/door/node/probe.h"
#include "control/features/door/node/saved.h"
#include "control/features/door/node/supervisor.h"
#include "control/features/door/node/webhooks.h"
#include "control/features/door/node/verdict.h"
#include "control/features/door/routes/checks.h"
#include "control/model/objects/node.h"
#include "control/model/wire/tasks.h"
#include "dataplane/state/silence.h"

#define POLL_MS 1000
#define LINGER_MS 10000 /* The proxy stays this long after the last route has gone, to finish the requests of tasks. */
#define HUNG_POLLS 10   /* After a missed answer, this many polls search for hung processes. */

enum attachment { ATTACH_NONE, ATTACH_PENDING, ATTACH_DONE };

/* The door reports the first of these problems that has a text. */
enum problem {
	PROBLEM_START,
	PROBLEM_NETWORK,
	PROBLEM_PROCESS,
	PROBLEM_SILENT,
	PROBLEM_LINK,
	PROBLEM_STATE,
	PROBLEM_LATE,
	PROBLEM_MAX
};

struct door {
	uv_loop_t *loop;
	const struct node_env *env;
	char *dir;

	struct door_state state;
	bool saved; /* The directory has this state. */
	struct door_node node;
	struct map silent, lowered;
	struct door_ack ack;
	uint64_t acknowledged;
	uint64_t bans_version; /* This is the version of a change of bans that the proxy lacks, or 0. */

	struct supervisor *supervisor; /* It is NULL if no supervisor runs. */
	struct door_place place;       /* The supervisor has this place on the ingress network. */
	pid_t pid;                     /* The supervisor's pid is 0 until its namespace is known to exist. */
	enum attachment attachment;
	bool heard;               /* The supervisor has said whether HAProxy runs. */
	bool running;             /* HAProxy runs. */
	bool ever_ran;            /* HAProxy has run under this supervisor. */
	struct door_proxy *proxy; /* This exists once the supervisor is attached and heard, and the state is known. */
	struct door_webhooks *webhooks; /* This exists while `proxy` does and a stack takes webhooks. */
	struct door_handover handover;
	bool reload_waits; /* The data plane may still pass connections to a listener that the reload closes. */
	uint64_t linger_until;

	char *problems[PROBLEM_MAX];
	char *deaf_link;
	ino_t sockets[DOOR_PORT_SOCKETS]; /* This daemon opened these listening sockets last. */
	struct door_probe probe;
	struct door_verdict verdict;
	struct door_processes suspects;
	unsigned hung_polls; /* This many more polls search for hung processes. */
	uv_timer_t timer;
};

static void reconcile(struct door *d);
static void on_attached(struct door *d, const char *error);

/* ---- what the daemon is told ---- */

/* Returns why the proxy does not answer as it should, and what to do. Returns NULL if nothing is wrong. */
static const char *door_problem(const struct door *d)
{
	for (size_t i = 0; i < PROBLEM_MAX; i++)
		if (d->problems[i])
			return d->problems[i];
	return NULL;
}

static bool has_routes(const struct door *d)
{
	return d->state.routes.count || d->state.internal.count;
}

/* The data plane knows itself which addresses a deaf link concerns. */
static enum dp_fault fault_of(const struct door *d)
{
	if (d->state.whole && !d->state.routes.count) /* No client of an address needs the proxy. */
		return DP_FAULT_NONE;
	if (d->verdict.silent)
		return DP_FAULT_PROXY_SILENT;
	for (size_t i = 0; i < PROBLEM_MAX; i++)
		if (d->problems[i] && i != PROBLEM_LINK)
			return DP_FAULT_PROXY_PROBLEM;
	return DP_FAULT_NONE;
}

/* No proxy runs, and no manager has said whether one should, as after a boot. */
static bool is_unknown(const struct door *d)
{
	return !d->state.whole && !d->supervisor;
}

static void publish_fault(const struct door *d)
{
	if (*d->env->dp)
		dp_addresses_proxy_fault(*d->env->dp, fault_of(d), d->verdict.certain, is_unknown(d));
}

/* Until an adopted supervisor has reported its state, the data plane keeps the listeners that it has. */
static void publish_listeners(struct door *d)
{
	if (d->supervisor && !d->heard)
		return;

	if (d->running && !d->verdict.silent)
		door_handover_publish(&d->handover, *d->env->dp);
	else
		door_handover_withdraw(&d->handover, *d->env->dp);
}

static void notify_changed(const struct door *d)
{
	publish_fault(d);
	d->env->changed(d->env->arg);
}

static void set_problem(struct door *d, enum problem kind, const char *text)
{
	CLEAN_FREE char *line = xstrdup(text);
	for (char *c = line; *c; c++)
		if (*c == '\n')
			*c = ' ';
	if (streq(line, d->problems[kind]))
		return;

	str_set(&d->problems[kind], line);
	if (kind == PROBLEM_SILENT)
		log_warn("the front door does not answer on this node");
	else
		log_error("the front door has a problem on this node reason=\"%s\"", line);
	notify_changed(d);
}

static void clear_problem(struct door *d, enum problem kind)
{
	if (!d->problems[kind])
		return;

	free(TAKE(d->problems[kind]));
	if (!door_problem(d) && d->running)
		log_info("the front door works again");
	notify_changed(d);
}

/* Can this node's proxy send requests to tasks, now or in a moment? */
static bool is_awaited(const struct door *d)
{
	bool cannot_start = d->problems[PROBLEM_NETWORK] || d->problems[PROBLEM_PROCESS];
	return d->supervisor && (d->running || !cannot_start);
}

static void acknowledge(struct door *d)
{
	if (!is_awaited(d))
		door_ack_proxy(&d->ack, d->ack.received, uv_now(d->loop));
	uint64_t version = door_ack_due(&d->ack, uv_now(d->loop));

	if (d->ack.late)
		set_problem(d, PROBLEM_LATE,
		            "HAProxy does not take changes, and updates of services no longer wait for it");
	else
		clear_problem(d, PROBLEM_LATE);

	if (version <= d->acknowledged)
		return;
	d->acknowledged = version;
	d->env->applied(d->env->arg, version);
}

/* ---- what HAProxy is told ---- */

static void reload_if_waiting(struct door *d)
{
	if (!d->reload_waits)
		return;
	d->reload_waits = false;

	/* The supervisor refuses a program that was removed, and says so. */
	CLEAN_FREE char *program = door_program_find(d->env->haproxy, NULL);
	if (d->supervisor)
		supervisor_load(d->supervisor, program ? program : d->env->haproxy);
}

static void on_reload(void *arg)
{
	struct door *d = arg;
	size_t listeners = d->handover.listening.len;
	unsigned unanswered = d->handover.unanswered;
	if (d->proxy)
		door_handover_narrow(&d->handover, door_proxy_want(d->proxy), d->place.addr);
	publish_listeners(d);

	d->reload_waits = true;
	if (!listeners || d->handover.unanswered == unanswered)
		reload_if_waiting(d);
}

static void on_proxied(struct door *d)
{
	if (d->handover.unanswered)
		d->handover.unanswered--;
	if (!d->handover.unanswered)
		reload_if_waiting(d);
}

/* HAProxy refuses only new connections and requests of banned clients. This ends open ones, such as WebSockets. */
static void close_banned(struct door *d)
{
	static const uint16_t ports[] = { DOOR_HTTP_PORT, DOOR_HTTPS_PORT };
	d->bans_version = 0;
	if (!d->state.bans.count)
		return;

	int rc = dp_close_banned(&d->state.bans, ports, ARRAY_SIZE(ports));
	if (rc)
		log_warn("open connections of banned clients to the front door stay reason=\"%s\"", mesh_code_text(rc));
}

static void on_proxy_applied(void *arg, uint64_t version)
{
	struct door *d = arg;
	if (d->bans_version && version >= d->bans_version)
		close_banned(d);

	door_handover_set(&d->handover, door_proxy_want(d->proxy), d->place.addr);
	publish_listeners(d);
	door_ack_proxy(&d->ack, version, uv_now(d->loop));
	acknowledge(d);
}

static void on_proxy_problem(void *arg, const char *text)
{
	if (text)
		set_problem(arg, PROBLEM_STATE, text);
	else
		clear_problem(arg, PROBLEM_STATE);
}

static void on_checked(void *arg, const char *task, uint32_t port)
{
	const struct door *d = arg;
	CLEAN_FREE char *word = xasprintf(DOOR_CHECKED, port);
	if (*d->env->agent)
		agent_ingress_note(*d->env->agent, task, word);
}

static void update_webhooks(struct door *d)
{
	if (!d->state.settings.webhooks.n) {
		door_webhooks_close(TAKE(d->webhooks));
		return;
	}
	if (!d->proxy || d->webhooks)
		return;

	d->webhooks = door_webhooks_open(d->loop, d->dir, d->env->api);
	if (!d->webhooks)
		log_warn("this node takes no webhooks reason=\"%s\"", strerror(errno));
}

/* changed has the DOOR_CHANGED_ bits of d->state. It is 0 if only d->node has changed. */
static void update_proxy(struct door *d, unsigned changed)
{
	if (changed & DOOR_CHANGED_BANS)
		d->bans_version = d->state.version;

	update_webhooks(d);
	if (d->proxy)
		door_proxy_update(d->proxy, &d->state, changed, &d->node);
}

static void open_proxy(struct door *d)
{
	const struct door_proxy_opts o = { .loop = d->loop,
		                           .dir = d->dir,
		                           .reload = on_reload,
		                           .applied = on_proxy_applied,
		                           .problem = on_proxy_problem,
		                           .checked = on_checked,
		                           .arg = d };
	d->proxy = door_proxy_new(&o);
	update_proxy(d, DOOR_CHANGED_ALL);
}

/* ---- the verdict ---- */

static void restart_probe(struct door *d)
{
	door_probe_close(&d->probe);
	if (d->running)
		door_probe_open(&d->probe, d->dir);
}

static enum door_sign find_sign(const struct door *d)
{
	if (!d->running || !d->pid)
		return door_problem(d) ? DOOR_SIGN_ABSENT : DOOR_SIGN_STARTS;
	if (door_probe_answered(&d->probe))
		return DOOR_SIGN_ANSWER;
	return door_process_is_busy(d->pid) ? DOOR_SIGN_BUSY : DOOR_SIGN_IDLE;
}

/* Returns whether a process was killed. Its clients then connect again. */
static bool kill_hung(struct door *d, enum door_sign sign)
{
	if (sign != DOOR_SIGN_ANSWER)
		d->hung_polls = HUNG_POLLS;
	else if (d->hung_polls)
		d->hung_polls--;

	if (!d->hung_polls || !d->pid) {
		d->suspects.n = 0;
		return false;
	}
	return door_hung_kill(d->pid, &d->suspects) > 0;
}

static void replace(struct door *d)
{
	log_warn("HAProxy does not answer, and gets a successor");
	if (d->proxy)
		door_proxy_replace(d->proxy);
	else
		on_reload(d);
}

static void update_silence_problem(struct door *d)
{
	if (!d->verdict.silent)
		clear_problem(d, PROBLEM_SILENT);
	else if (d->verdict.certain)
		set_problem(d, PROBLEM_SILENT, "HAProxy does not answer requests, and is replaced");
	else
		set_problem(d, PROBLEM_SILENT,
		            "HAProxy does not answer requests in time: the node may lack CPU time or memory");
}

static void update_link_problem(struct door *d)
{
	if (!d->deaf_link || !d->state.routes.count) {
		clear_problem(d, PROBLEM_LINK);
		return;
	}

	CLEAN_FREE char *text =
		xasprintf("no neighbour answers on the link %s: check its cable, and its port and VLAN at the switch",
	                  d->deaf_link);
	set_problem(d, PROBLEM_LINK, text);
}

static void check_health(struct door *d)
{
	if (d->running && !d->probe.open) {
		restart_probe(d);
		return;
	}

	enum door_sign sign = find_sign(d);
	bool needs_successor = door_verdict_update(&d->verdict, sign);
	if (kill_hung(d, sign))
		door_verdict_reset_backoff(&d->verdict);
	else if (needs_successor)
		replace(d);

	if (d->verdict.missed % VERDICT_SILENT_POLLS == 0)
		restart_probe(d);
	update_silence_problem(d);
	publish_listeners(d);
}

/* ---- the supervisor ---- */

/* Ends the supervisor and HAProxy. The door's files and problems stay. */
static void stop(struct door *d)
{
	if (!d->supervisor)
		return;

	door_handover_clear(&d->handover);
	door_handover_withdraw(&d->handover, *d->env->dp);
	door_probe_close(&d->probe);
	door_proxy_close(TAKE(d->proxy));
	door_webhooks_close(TAKE(d->webhooks));
	supervisor_close(TAKE(d->supervisor));
	supervisor_end(d->dir);

	task_id task;
	mesh_id_set(task.s, d->place.node.s);
	if (d->pid && *d->env->dp)
		dp_detach_task(*d->env->dp, task);

	d->pid = 0;
	d->attachment = ATTACH_NONE;
	d->heard = d->running = d->ever_ran = d->reload_waits = false;
	notify_changed(d);
}

static void on_gone(struct door *d)
{
	bool worked = d->ever_ran;
	stop(d);
	set_problem(d, PROBLEM_PROCESS, "the proxy's supervisor, mesh-door, has ended; it is started again");
	if (worked)
		reconcile(d);
}

static void on_down(struct door *d, const char *why)
{
	d->running = false;
	if (!*why)
		return;

	CLEAN_FREE char *text = xasprintf("HAProxy does not run, and is started again: %s", why);
	set_problem(d, PROBLEM_PROCESS, text);
}

static void on_up(struct door *d)
{
	if (!d->ever_ran)
		log_info("the front door is open address=%s", d->place.addr);
	d->running = d->ever_ran = true;

	if (!door_probe_answered(&d->probe)) /* The probe may have gone to the previous process. */
		restart_probe(d);
	clear_problem(d, PROBLEM_PROCESS);
}

/* The proxy outlives a daemon, and the next one may have another --haproxy. */
static void follow_program(struct door *d)
{
	if (!d->supervisor)
		return;
	bool changed = door_program_note(d->dir, d->env->haproxy);
	if (!changed || !d->running)
		return;

	if (d->proxy)
		door_proxy_renew(d->proxy);
	else
		on_reload(d);
}

static void on_supervisor(void *arg, enum supervisor_event what, const char *text)
{
	struct door *d = arg;

	switch (what) {
	case SUPERVISOR_GONE:
		on_gone(d);
		acknowledge(d);
		return;
	case SUPERVISOR_DOWN:
		on_down(d, text);
		break;
	case SUPERVISOR_UP:
		on_up(d);
		if (d->proxy)
			door_proxy_started(d->proxy);
		break;
	case SUPERVISOR_LOADED:
		on_up(d);
		if (d->proxy)
			door_proxy_reloaded(d->proxy, NULL);
		break;
	case SUPERVISOR_REFUSED:
		if (d->proxy)
			door_proxy_reloaded(d->proxy, text);
		break;
	}

	if (!d->heard) {
		d->heard = true;
		d->pid = supervisor_pid(d->dir);
		reconcile(d);
		follow_program(d);
	}

	publish_listeners(d);
	acknowledge(d);
}

/* Returns the name of the program that has a TCP port, or NULL if it is not known. */
static const char *port_owner(const struct dp_host *host, unsigned port)
{
	if (!host)
		return NULL;

	VEC_EACH(&host->ports, const struct dp_host_port, p)
		if (p->protocol == IPPROTO_TCP && p->port == port && p->process[0])
			return p->process;
	return NULL;
}

static int open_ports(struct door *d, int ports[DOOR_PORT_SOCKETS], struct mesh_err *err)
{
	unsigned port;
	int rc = door_ports_open(ports, &port, err);
	if (rc == -EADDRINUSE) {
		const char *owner = port_owner(*d->env->host, port) ?: "another program";
		*err = (struct mesh_err){ 0 };
		return mesh_fail(err, MESH_E_IN_USE,
		                 "port %u is in use by %s on this node: stop it, or give it another port", port, owner);
	}
	if (rc)
		return rc;

	for (size_t i = 0; i < DOOR_PORT_SOCKETS; i++) {
		struct stat st;
		d->sockets[i] = fstat(ports[i], &st) ? 0 : st.st_ino;
	}
	return 0;
}

static int spawn_supervisor(struct door *d, const struct door_place *at, struct door_user user, struct mesh_err *err)
{
	int ports[DOOR_PORT_SOCKETS];
	memset(ports, -1, sizeof(ports));
	if (at->ports == DOOR_PORTS_OPEN) {
		int rc = open_ports(d, ports, err);
		if (rc)
			return rc;
	}

	CLEAN_CLOSE int requests = door_requests_open(d->env->run_dir);
	const struct supervisor_setup setup = {
		.dir = d->dir, .shim = d->env->shim, .user = user, .ports = ports, .requests = requests
	};
	int rc = supervisor_spawn(d->loop, &setup, err);
	door_ports_close(ports);
	return rc;
}

static int start(struct door *d, struct door_place *at, struct mesh_err *err)
{
	/* Routes between tasks must work while a port is in use. So with those, follow_ports() opens the ports later. */
	bool only_public = d->state.routes.count && !d->state.internal.count;
	at->ports = only_public ? DOOR_PORTS_OPEN : DOOR_PORTS_CLOSED;

	CLEAN_FREE char *program = door_program_find(d->env->haproxy, err);
	if (!program)
		return MESH_E_NOT_FOUND;
	supervisor_end(d->dir); /* A supervisor that could not be adopted may still run. */

	struct door_user user = door_user_find();
	int rc = door_dir_make(d->dir, user, err);
	if (rc)
		return rc;
	rc = door_place_save(d->dir, at, err);
	if (rc)
		return rc;
	rc = spawn_supervisor(d, at, user, err);
	if (rc)
		return rc;

	d->place = *at;
	d->supervisor = supervisor_open(d->loop, d->dir, on_supervisor, d);
	if (!d->supervisor)
		return mesh_fail(err, MESH_E_RUNTIME, "the proxy's supervisor, mesh-door, has ended at once");
	notify_changed(d);
	return 0;
}

static void attach(struct door *d)
{
	d->attachment = ATTACH_PENDING;
	if (!*d->env->dp) {
		on_attached(d, d->env->why_no_dp);
		return;
	}

	struct dp_attach *a = XNEW(struct dp_attach);
	*a = (struct dp_attach){ .pid = d->pid, .dns_udp_fd = -1, .dns_tcp_fd = -1 };
	mesh_id_set(a->task.s, d->place.node.s);
	*LIST_ADD(&a->nets) = (struct dp_attach_net){ .network = d->place.network, .addr = xstrdup(d->place.addr) };
	dp_attach_task(*d->env->dp, a);
}

/* ---- want and have ---- */

/* Returns false if the leader has given the proxy no address. */
static bool wanted_place(const struct door *d, struct door_place *out)
{
	if (!d->state.ingress || !d->state.address)
		return false;

	*out = (struct door_place){ .node = d->node.self, .network = d->state.ingress->id };
	snprintf(out->addr, sizeof(out->addr), "%s", d->state.address);
	return true;
}

static bool same_place(const struct door_place *a, const struct door_place *b)
{
	return ID_EQ(a->node, b->node) && ID_EQ(a->network, b->network) && streq(a->addr, b->addr);
}

static void tear_down(struct door *d)
{
	if (d->ever_ran)
		log_info("the front door is closed");
	stop(d);
	fs_remove_tree(d->dir);

	d->verdict = (struct door_verdict){ 0 };
	d->saved = false;
	for (int i = 0; i < PROBLEM_MAX; i++)
		clear_problem(d, i);
}

/* Keeps the ports open only while there are host names. The proxy keeps the connections of tasks meanwhile. */
static int follow_ports(struct door *d, struct mesh_err *err)
{
	bool wanted = d->state.routes.count > 0;
	bool are_open = d->place.ports == DOOR_PORTS_OPEN;
	if (d->place.ports == DOOR_PORTS_FIXED || wanted == are_open)
		return 0;

	if (wanted) {
		int ports[DOOR_PORT_SOCKETS];
		int rc = open_ports(d, ports, err);
		if (rc)
			return rc;
		supervisor_give_ports(d->supervisor, ports);
		door_ports_close(ports);
		d->place.ports = DOOR_PORTS_OPEN;
	} else {
		supervisor_drop_ports(d->supervisor);
		d->place.ports = DOOR_PORTS_CLOSED;
	}

	d->node.portless = !wanted;
	update_proxy(d, 0);
	notify_changed(d);
	return door_place_save(d->dir, &d->place, err);
}

static int ensure_started(struct door *d, struct door_place *at, struct mesh_err *err)
{
	int rc = 0;
	if (!d->supervisor)
		rc = start(d, at, err);
	d->node.portless = d->place.ports == DOOR_PORTS_CLOSED;
	if (rc)
		return rc;

	return follow_ports(d, err);
}

static void follow_place(struct door *d)
{
	struct door_place at;
	if (!wanted_place(d, &at)) {
		stop(d);
		return;
	}
	if (!same_place(&at, &d->place))
		stop(d);

	struct mesh_err err = { 0 };
	if (ensure_started(d, &at, &err))
		set_problem(d, PROBLEM_START, err.msg);
	else
		clear_problem(d, PROBLEM_START);
}

static void reconcile(struct door *d)
{
	if (d->state.internal.count)
		d->linger_until = uv_now(d->loop) + LINGER_MS;
	bool lingers = d->running && d->state.address && uv_now(d->loop) < d->linger_until;
	if (d->state.whole && !has_routes(d) && !lingers) {
		tear_down(d);
		return;
	}

	if (d->state.whole)
		follow_place(d);
	if (d->pid && d->attachment == ATTACH_NONE)
		attach(d);
	if (d->state.whole && d->heard && d->attachment == ATTACH_DONE && !d->proxy)
		open_proxy(d);
}

static void save(struct door *d)
{
	struct mesh_err err = { 0 };
	if (d->saved || !d->supervisor || !d->state.whole)
		return;

	d->saved = true; /* After a failure, the next change tries again. */
	if (door_state_save(d->dir, &d->state, &d->node.self, &err))
		log_warn("cannot save the front door's state for a restart reason=\"%s\"", err.msg);
}

static bool needs_polling(const struct door *d)
{
	return d->supervisor || has_routes(d);
}

static void on_poll(uv_timer_t *t)
{
	struct door *d = t->data;
	struct door_place at;
	reload_if_waiting(d); /* A data plane that has failed gives no answer. */
	reconcile(d);
	save(d);

	/* The address comes a moment after the first route, so only a poll calls its absence a problem. */
	if (has_routes(d) && !wanted_place(d, &at))
		set_problem(d, PROBLEM_START, "the proxy has no address: the ingress network has no free one");
	if (needs_polling(d))
		check_health(d);
	update_link_problem(d);
	acknowledge(d);

	if (!needs_polling(d))
		uv_timer_stop(t);
}

static void start_polling(struct door *d)
{
	if (needs_polling(d) && !uv_is_active((uv_handle_t *)&d->timer))
		uv_timer_start(&d->timer, on_poll, POLL_MS, POLL_MS);
}

/* ---- events ---- */

static void follow(void *self, const struct wire_assign *a)
{
	struct door *d = self;
	const struct dp_delta *net = &a->net;
	bool was_unknown = is_unknown(d);
	unsigned changed = door_state_apply(&d->state, net, &a->door);
	d->node.self = net->self;

	if (net->snapshot)
		d->acknowledged = 0;
	door_ack_received(&d->ack, net->version, net->snapshot, changed, uv_now(d->loop));

	if (changed && d->saved) {
		door_state_forget(d->dir);
		d->saved = false;
	}
	if (changed & (DOOR_CHANGED_ROUTES | DOOR_CHANGED_ADDRESS))
		reconcile(d);
	if (changed)
		update_proxy(d, changed);

	if (was_unknown)
		notify_changed(d);
	else if (changed & DOOR_CHANGED_ROUTES)
		publish_fault(d);
	start_polling(d);
	acknowledge(d);
}

static void on_leaderless(void *self, bool leaderless)
{
	struct door *d = self;
	d->node.leaderless = leaderless;
	update_proxy(d, 0);
}

static void on_dp_opens(void *self)
{
	struct door *d = self;
	if (d->silent.count) {
		map_fini(&d->silent);
		update_proxy(d, 0);
	}

	if (d->pid)
		attach(d);
	publish_fault(d);
	door_handover_forget_sent(&d->handover);
	publish_listeners(d);
}

/* error is NULL if the data plane has attached the proxy's namespace. */
static void on_attached(struct door *d, const char *error)
{
	if (!d->pid)
		return;

	if (error) {
		CLEAN_FREE char *text = xasprintf("the proxy has no way to tasks: %s", error);
		d->attachment = ATTACH_NONE;
		set_problem(d, PROBLEM_NETWORK, text);

		/* Clients would wait in vain at the ports. A running proxy may still have an earlier daemon's interface. */
		if (d->heard && !d->running)
			stop(d);
	} else {
		d->attachment = ATTACH_DONE;
		clear_problem(d, PROBLEM_NETWORK);
		reconcile(d);
	}

	acknowledge(d);
}

static const char *first_deaf_link(const struct dp_host *host)
{
	LIST_EACH(&host->addresses, const struct dp_address_status, st)
		if (st->fault == DP_FAULT_LINK_DEAF && st->link)
			return st->link;
	return NULL;
}

static void on_host(struct door *d, const struct dp_host *host)
{
	bool encrypts = dp_keys_exist(&host->keys);
	if (encrypts != d->node.encrypts) {
		d->node.encrypts = encrypts;
		update_proxy(d, 0);
	}

	str_set(&d->deaf_link, first_deaf_link(host));
	update_link_problem(d);
}

static enum silence reported_silence(const struct dp_report *r)
{
	if (r->probed != DP_ANSWER_NONE)
		return SILENCE_NONE;
	return r->late ? SILENCE_LONG : SILENCE_SHORT;
}

static bool on_report(void *self, const struct dp_report *r)
{
	struct door *d = self;

	switch (r->kind) {
	case DP_ATTACHED:
		if (!streq(r->task.s, d->place.node.s))
			return false;
		on_attached(d, r->code ? r->text : NULL);
		return true;
	case DP_APPLIED:
		door_ack_kernel(&d->ack, r->version);
		acknowledge(d);
		return true;
	case DP_PROXIED:
		on_proxied(d);
		return true;
	case DP_HOST:
		on_host(d, r->host);
		return false;
	case DP_SILENT:
		silence_set(&d->silent, &r->node, reported_silence(r));
		update_proxy(d, 0);
		return false;
	default:
		return false;
	}
}

/* Clients with kept connections connect again, without a failed request. */
static void dismiss(void *self)
{
	struct door *d = self;
	if (d->proxy)
		door_proxy_renew(d->proxy);
}

/* ---- questions ---- */

static void describe(void *self, struct md_node_description *out)
{
	str_set(&out->proxy_problem, door_problem(self));
}

static void check(void *self, struct findings *out)
{
	const struct door *d = self;
	if (door_proxy_major(d->proxy) == 2)
		finding_add(
			out, FINDING_INFO, FOUND_HAPROXY, NULL,
			"if a service needs that: HAProxy 3.0, as Debian 13 has it, or a published port",
			"with HTTP/2, HAProxy 2 cancels a gRPC call or an upload that is answered before its end, and "
			"passes an answer that breaks off as whole unless it has a length; it does not compress "
			"streams");
}

static bool is_door_port(unsigned port)
{
	return port == DOOR_HTTP_PORT || port == DOOR_HTTPS_PORT;
}

static bool holds_ports(const struct door *d)
{
	return d->supervisor && !d->node.portless;
}

static bool has_opened(const struct door *d, const struct dp_host_port *p)
{
	if (!p->inode)
		return false;

	for (size_t i = 0; i < DOOR_PORT_SOCKETS; i++)
		if (d->sockets[i] == p->inode)
			return true;
	return false;
}

static const char *listener(void *self, const struct dp_host_port *p)
{
	const struct door *d = self;
	if (p->protocol != IPPROTO_TCP || !is_door_port(p->port))
		return NULL;

	/* A socket that the node saw before the supervisor had it keeps the name of another process. */
	if (holds_ports(d) || streq(p->process, DOOR_PROGRAM) || has_opened(d, p))
		return "the front door";
	return NULL;
}

static const char *health(void *self, unsigned port)
{
	const struct door *d = self;
	if (!is_door_port(port))
		return NULL;
	if (!d->state.routes.count && !holds_ports(d))
		return NULL;

	if (d->verdict.serves && !d->node.portless)
		return d->problems[PROBLEM_LINK] ?: "";
	return door_problem(d) ?: "the proxy starts";
}

static const struct door_state *routes(void *self)
{
	const struct door *d = self;
	return &d->state;
}

static void lower_shares(void *self, struct map *percent)
{
	struct door *d = self;
	map_fini(&d->lowered);
	d->lowered = *percent;
	*percent = (struct map){ 0 };
	update_proxy(d, 0);
}

static pid_t process(void *self)
{
	const struct door *d = self;
	return d->attachment == ATTACH_DONE ? d->pid : 0;
}

static int ask_route(void *self, const char *route)
{
	const struct door *d = self;
	int fd = door_probe_route(d->dir, route);
	return MAX(fd, 0);
}

static int route_answer(void *self, int fd)
{
	(void)self;
	int rc = door_probe_route_result(fd);
	return rc < 0 ? rc : 1;
}

/* ---- life ---- */

static char *dir_of(const char *run_dir)
{
	return xasprintf("%s/door", run_dir);
}

static void *door_open(const struct node_env *env)
{
	uv_loop_t *loop = env->loop;
	struct door *d = XNEW(struct door);
	*d = (struct door){ .loop = loop, .env = env, .dir = dir_of(env->run_dir) };

	/*
	 * Until the data plane reports, the node is assumed to encrypt, so that no task is left out.
	 * The kernel never sends in clear what must be encrypted.
	 */
	d->node = (struct door_node){ .silent = &d->silent,
		                      .lowered = &d->lowered,
		                      .encrypts = true,
		                      .ipv6 = !access("/proc/sys/net/ipv6", F_OK) };
	uv_timer_init(loop, &d->timer);
	d->timer.data = d;

	d->saved = door_state_load(d->dir, &d->state, &d->node.self);
	if (door_place_load(d->dir, &d->place))
		d->supervisor = supervisor_open(loop, d->dir, on_supervisor, d);
	if (d->supervisor)
		d->pid = supervisor_pid(d->dir);
	d->node.portless = d->place.ports == DOOR_PORTS_CLOSED;

	start_polling(d);
	return d;
}

static void door_end(void *self)
{
	struct door *d = self;
	tear_down(d);
	door_state_fini(&d->state);
	d->ack = (struct door_ack){ 0 };
}

static void door_purge(const char *run_dir)
{
	CLEAN_FREE char *dir = dir_of(run_dir);
	CLEAN_FREE char *requests = xasprintf("%s/" DOOR_REQUESTS_FILE, run_dir);

	supervisor_end(dir);
	fs_remove_tree(dir);
	(void)unlink(requests); /* The pipe is missing if no proxy has run. */
}

static void on_closed(uv_handle_t *h)
{
	CLEAN_FREE struct door *d = h->data;
	door_state_fini(&d->state);
	map_fini(&d->silent);
	map_fini(&d->lowered);
	door_handover_fini(&d->handover);
	for (size_t i = 0; i < PROBLEM_MAX; i++)
		free(d->problems[i]);
	free(d->deaf_link);
	free(d->dir);
}

static void door_close(void *self)
{
	struct door *d = self;
	save(d);
	door_probe_close(&d->probe);
	door_proxy_close(d->proxy);
	door_webhooks_close(d->webhooks);
	supervisor_close(d->supervisor);
	uv_close((uv_handle_t *)&d->timer, on_closed);
}

const struct node_hooks door_node = {
	.open = door_open,
	.close = door_close,
	.alone = door_end,
	.purge = door_purge,
	.dismiss = dismiss,
	.follow = follow,
	.leaderless = on_leaderless,
	.dp_opens = on_dp_opens,
	.report = on_report,
	.describe = describe,
	.check = check,
	.listener = listener,
	.health = health,
	.routes = routes,
	.lower_shares = lower_shares,
	.process = process,
	.ask_route = ask_route,
	.route_answer = route_answer,
};
