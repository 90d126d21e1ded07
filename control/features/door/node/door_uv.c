/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * This node's front door keeps its state, has a proxy run while that has a route, and says which version of the leader's
 * messages is in force (docs/internals/front-door.md). The proxy outlives the daemon, and the next one adopts it.
 *
 * The steps to a running proxy: the ports are opened and given to mesh-door, its network namespace is attached, and
 * control/features/door/haproxy/proxy_uv.h writes the files and asks for a process. What fails is tried again at each look.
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

#define LOOK_MS 1000
#define LINGER_MS 10000 /* the proxy finishes the requests of tasks after their last route has gone */
#define HUNG_LOOKS 10   /* for so long after a missed answer, hung processes are looked for */

enum wiring { WIRING_NONE, WIRING_ASKED, WIRING_DONE };

/* The first that has a text is the door's problem. */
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
	bool saved; /* the directory has this state */
	struct door_node node;
	struct map silent, lowered;
	struct door_ack ack;
	uint64_t acknowledged;
	uint64_t bans_version;         /* of the last change of bans, until the proxy has it; else 0 */
	struct supervisor *supervisor; /* NULL: none runs */
	struct door_place place;       /* of the supervisor */
	pid_t pid;                     /* of the supervisor; 0: its namespace may not exist yet */
	enum wiring wiring;
	bool heard;                     /* the supervisor has said whether a process runs */
	bool runs;                      /* one does */
	bool ever_ran;                  /* in this supervisor */
	struct door_proxy *proxy;       /* exists once the supervisor is attached and heard, and the state is known */
	struct door_webhooks *webhooks; /* with proxy, while a stack takes any */
	struct door_handover handover;
	uint64_t linger_until;
	char *problems[PROBLEM_MAX];
	char *deaf_link;
	ino_t sockets[DOOR_PORT_SOCKETS]; /* that this daemon opened last */
	struct door_probe probe;
	struct door_verdict verdict;
	struct door_processes suspects;
	unsigned hung_looks; /* that are left */
	uv_timer_t look;
};

static void reconcile(struct door *d);
static void on_attached(struct door *d, const char *why);

/* ---- what the daemon is told ---- */

/* Why the proxy does not answer as it should, and what to do; NULL: it does, or no service has a route. */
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
	if (d->state.whole && !d->state.routes.count) /* no client of an address needs the proxy */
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

static void tell_fault(const struct door *d)
{
	if (*d->env->dp)
		dp_addresses_proxy_fault(*d->env->dp, fault_of(d), d->verdict.certain, is_unknown(d));
}

/* Until an adopted supervisor has spoken, the data plane keeps what it has. */
static void tell_proxied(struct door *d)
{
	if (!d->supervisor || d->heard)
		door_handover_tell(&d->handover, d->runs && !d->verdict.silent, *d->env->dp);
}

static void tell_changed(const struct door *d)
{
	tell_fault(d);
	d->env->changed(d->env->arg);
}

static void set_problem(struct door *d, enum problem kind, const char *text)
{
	CLEAN_FREE char *line = xstrdup(text);
	for (size_t i = 0; line && line[i]; i++)
		line[i] = line[i] == '\n' ? ' ' : line[i];
	if (streq(line, d->problems[kind]))
		return;
	str_set(&d->problems[kind], line);
	if (line && kind == PROBLEM_SILENT)
		log_warn("the front door does not answer on this node");
	else if (line)
		log_error("the front door has a problem on this node reason=\"%s\"", line);
	else if (!door_problem(d) && d->runs)
		log_info("the front door works again");
	tell_changed(d);
}

/* Can this node's proxy send requests to tasks, now or in a moment? */
static bool is_awaited(const struct door *d)
{
	return d->supervisor && (d->runs || (!d->problems[PROBLEM_NETWORK] && !d->problems[PROBLEM_PROCESS]));
}

static void acknowledge(struct door *d)
{
	if (!is_awaited(d))
		door_ack_proxy(&d->ack, d->ack.received, uv_now(d->loop));
	uint64_t version = door_ack_due(&d->ack, uv_now(d->loop));
	set_problem(d, PROBLEM_LATE,
	            d->ack.late ? "HAProxy does not take changes, and updates of services no longer wait for it"
	                        : NULL);
	if (version <= d->acknowledged)
		return;
	d->acknowledged = version;
	d->env->applied(d->env->arg, version);
}

/* ---- what HAProxy is told ---- */

static void on_reload(void *arg)
{
	struct door *d = arg;
	CLEAN_FREE char *program = door_program_find(d->env->haproxy, NULL);
	if (d->proxy)
		door_handover_narrow(&d->handover, door_proxy_want(d->proxy), d->place.addr);
	tell_proxied(d);
	/* The supervisor refuses a program that was removed, and says so. */
	supervisor_load(d->supervisor, program ? program : d->env->haproxy);
}

/* HAProxy refuses new connections and requests. This ends the others, such as WebSockets, in old processes too. */
static void close_banned(struct door *d)
{
	static const uint16_t ports[] = { DOOR_HTTP_PORT, DOOR_HTTPS_PORT };
	d->bans_version = 0;
	int rc = d->state.bans.count ? dp_close_banned(&d->state.bans, ports, ARRAY_SIZE(ports)) : 0;
	if (rc)
		log_warn("open connections of banned clients to the front door stay reason=\"%s\"", mesh_code_text(rc));
}

static void on_proxy_applied(void *arg, uint64_t version)
{
	struct door *d = arg;
	if (d->bans_version && version >= d->bans_version)
		close_banned(d);
	door_handover_set(&d->handover, door_proxy_want(d->proxy), d->place.addr);
	tell_proxied(d);
	door_ack_proxy(&d->ack, version, uv_now(d->loop));
	acknowledge(d);
}

static void on_proxy_problem(void *arg, const char *text)
{
	set_problem(arg, PROBLEM_STATE, text);
}

static void on_checked(void *arg, const char *task, uint32_t port)
{
	const struct door *d = arg;
	CLEAN_FREE char *word = xasprintf(DOOR_CHECKED, port);
	if (*d->env->agent)
		agent_ingress_note(*d->env->agent, task, word);
}

static void update_proxy(struct door *d, unsigned changed)
{
	if (changed & DOOR_CHANGED_BANS)
		d->bans_version = d->state.version;
	if (!d->state.settings.webhooks.n)
		door_webhooks_close(TAKE(d->webhooks));
	if (d->proxy && d->state.settings.webhooks.n && !d->webhooks &&
	    !(d->webhooks = door_webhooks_open(d->loop, d->dir, d->env->api)))
		log_warn("this node takes no webhooks reason=\"%s\"", strerror(errno));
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

static void probe_anew(struct door *d)
{
	door_probe_close(&d->probe);
	if (d->runs)
		door_probe_open(&d->probe, d->dir);
}

static enum door_sign find_sign(const struct door *d)
{
	if (!d->runs || !d->pid)
		return door_problem(d) ? DOOR_SIGN_ABSENT : DOOR_SIGN_STARTS;
	if (door_probe_answered(&d->probe))
		return DOOR_SIGN_ANSWER;
	return door_process_is_busy(d->pid) ? DOOR_SIGN_BUSY : DOOR_SIGN_IDLE;
}

/* True: a process was killed, and its clients connect again. */
static bool end_hung(struct door *d, enum door_sign sign)
{
	d->hung_looks = sign != DOOR_SIGN_ANSWER ? HUNG_LOOKS : d->hung_looks - (d->hung_looks > 0);
	if (d->hung_looks && d->pid)
		return door_hung_end(d->pid, &d->suspects);
	d->suspects.n = 0;
	return false;
}

static void replace(struct door *d)
{
	log_warn("HAProxy does not answer, and gets a successor");
	if (d->proxy)
		door_proxy_replace(d->proxy);
	else
		on_reload(d);
}

static const char *silence_text(const struct door_verdict *v)
{
	if (!v->silent)
		return NULL;
	return v->certain ? "HAProxy does not answer requests, and is replaced"
	                  : "HAProxy does not answer requests in time: the node may lack CPU time or memory";
}

static void tell_link(struct door *d)
{
	CLEAN_FREE char *text = NULL;
	if (d->deaf_link && d->state.routes.count)
		text = xasprintf(
			"no neighbour answers on the link %s: check its cable, and its port and VLAN at the switch",
			d->deaf_link);
	set_problem(d, PROBLEM_LINK, text);
}

static void judge(struct door *d)
{
	if (d->runs && !d->probe.open) {
		probe_anew(d);
		return;
	}
	enum door_sign sign = find_sign(d);
	bool replaces = door_verdict_look(&d->verdict, sign);
	if (end_hung(d, sign))
		door_verdict_ended(&d->verdict);
	else if (replaces)
		replace(d);
	if (d->verdict.missed % VERDICT_SILENT_LOOKS == 0)
		probe_anew(d);
	set_problem(d, PROBLEM_SILENT, silence_text(&d->verdict));
	tell_proxied(d);
}

/* ---- the supervisor ---- */

/* Leaves the files and the problems. */
static void stop(struct door *d)
{
	if (!d->supervisor)
		return;
	door_handover_clear(&d->handover);
	door_handover_tell(&d->handover, false, *d->env->dp);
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
	d->wiring = WIRING_NONE;
	d->heard = d->runs = d->ever_ran = false;
	tell_changed(d);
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
	CLEAN_FREE char *text = *why ? xasprintf("HAProxy does not run, and is started again: %s", why) : NULL;
	d->runs = false;
	if (text)
		set_problem(d, PROBLEM_PROCESS, text);
}

static void on_up(struct door *d)
{
	if (!d->ever_ran)
		log_info("the front door is open address=%s", d->place.addr);
	d->runs = d->ever_ran = true;
	if (!door_probe_answered(&d->probe)) /* the process before may have taken it along */
		probe_anew(d);
	set_problem(d, PROBLEM_PROCESS, NULL);
}

/* The proxy outlives a daemon, and the next one may have another --haproxy. */
static void follow_program(struct door *d)
{
	if (!d->supervisor || !door_program_note(d->dir, d->env->haproxy) || !d->runs)
		return;
	if (d->proxy)
		door_proxy_renew(d->proxy);
	else
		on_reload(d);
}

static void on_supervisor(void *arg, enum supervisor_event what, const char *text)
{
	struct door *d = arg;
	if (what == SUPERVISOR_GONE) {
		on_gone(d);
		acknowledge(d);
		return;
	}
	if (what == SUPERVISOR_DOWN)
		on_down(d, text);
	else if (what != SUPERVISOR_REFUSED)
		on_up(d);
	if (d->proxy && what == SUPERVISOR_UP)
		door_proxy_started(d->proxy);
	else if (d->proxy && what != SUPERVISOR_DOWN)
		door_proxy_reloaded(d->proxy, what == SUPERVISOR_REFUSED ? text : NULL);
	if (!d->heard) {
		d->heard = true;
		d->pid = supervisor_pid(d->dir);
		reconcile(d);
		follow_program(d);
	}
	tell_proxied(d);
	acknowledge(d);
}

static int open_ports(struct door *d, int ports[DOOR_PORT_SOCKETS], struct mesh_err *err)
{
	unsigned port;
	int rc = door_ports_open(ports, &port, err);
	struct stat st;
	for (size_t i = 0; !rc && i < DOOR_PORT_SOCKETS; i++)
		d->sockets[i] = fstat(ports[i], &st) ? 0 : st.st_ino;
	if (rc != -EADDRINUSE)
		return rc;

	const struct dp_host *host = *d->env->host;
	const char *who = NULL;
	for (size_t i = 0; host && !who && i < host->ports.len; i++) {
		const struct dp_host_port *p = &host->ports.data[i];
		if (p->protocol == IPPROTO_TCP && p->port == port && p->process[0])
			who = p->process;
	}
	*err = (struct mesh_err){ 0 };
	return mesh_fail(err, MESH_E_IN_USE, "port %u is in use by %s on this node: stop it, or give it another port",
	                 port, who ? who : "another program");
}

/* Tasks need no ports. So with routes for them, follow_ports opens those later. */
static int start(struct door *d, struct door_place *at, struct mesh_err *err)
{
	int ports[DOOR_PORT_SOCKETS];
	memset(ports, -1, sizeof(ports));
	at->ports = d->state.routes.count && !d->state.internal.count ? DOOR_PORTS_OPEN : DOOR_PORTS_CLOSED;
	struct supervisor_setup s = { .dir = d->dir, .shim = d->env->shim, .ports = ports };
	CLEAN_FREE char *program = door_program_find(d->env->haproxy, err);
	if (!program)
		return MESH_E_NOT_FOUND;
	supervisor_end(d->dir); /* one that could not be adopted */
	s.user = door_user_find();
	int rc = door_dir_make(d->dir, s.user, err);
	if (rc)
		return rc;
	rc = door_place_save(d->dir, at, err);
	if (rc)
		return rc;
	rc = at->ports == DOOR_PORTS_OPEN ? open_ports(d, ports, err) : 0;
	if (rc)
		return rc;
	CLEAN_CLOSE int requests = s.requests = door_requests_open(d->env->run_dir);
	rc = supervisor_spawn(d->loop, &s, err);
	door_ports_close(ports);
	if (rc)
		return rc;
	d->place = *at;
	d->supervisor = supervisor_open(d->loop, d->dir, on_supervisor, d);
	if (!d->supervisor)
		return mesh_fail(err, MESH_E_RUNTIME, "the proxy's supervisor, mesh-door, has ended at once");
	tell_changed(d);
	return 0;
}

static void attach(struct door *d)
{
	d->wiring = WIRING_ASKED;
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

/* False: the leader has given the proxy no address. */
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

static void shut(struct door *d)
{
	if (d->ever_ran)
		log_info("the front door is closed");
	stop(d);
	fs_remove_tree(d->dir);
	d->verdict = (struct door_verdict){ 0 };
	d->saved = false;
	for (int i = 0; i < PROBLEM_MAX; i++)
		set_problem(d, i, NULL);
}

/* Host names come and go while the proxy keeps the connections of tasks. */
static int follow_ports(struct door *d, struct mesh_err *err)
{
	int ports[DOOR_PORT_SOCKETS];
	bool wanted = d->state.routes.count;
	if (d->place.ports == DOOR_PORTS_FIXED || wanted == (d->place.ports == DOOR_PORTS_OPEN))
		return 0;
	int rc = wanted ? open_ports(d, ports, err) : 0;
	if (rc)
		return rc;

	supervisor_give_ports(d->supervisor, wanted ? ports : NULL);
	if (wanted)
		door_ports_close(ports);
	d->place.ports = wanted ? DOOR_PORTS_OPEN : DOOR_PORTS_CLOSED;
	d->node.portless = !wanted;
	update_proxy(d, 0);
	tell_changed(d);
	return door_place_save(d->dir, &d->place, err);
}

static void follow_place(struct door *d)
{
	struct mesh_err err = { 0 };
	struct door_place at;
	bool placed = wanted_place(d, &at);
	if (!placed || !same_place(&at, &d->place))
		stop(d);
	if (!placed)
		return;
	int rc = d->supervisor ? 0 : start(d, &at, &err);
	d->node.portless = d->place.ports == DOOR_PORTS_CLOSED;
	set_problem(d, PROBLEM_START, rc || follow_ports(d, &err) ? err.msg : NULL);
}

static void reconcile(struct door *d)
{
	if (d->state.internal.count)
		d->linger_until = uv_now(d->loop) + LINGER_MS;
	bool lingers = d->runs && d->state.address && uv_now(d->loop) < d->linger_until;
	if (d->state.whole && !has_routes(d) && !lingers) {
		shut(d);
		return;
	}
	if (d->state.whole)
		follow_place(d);
	if (d->pid && d->wiring == WIRING_NONE)
		attach(d);
	if (d->state.whole && d->heard && d->wiring == WIRING_DONE && !d->proxy)
		open_proxy(d);
}

static void save(struct door *d)
{
	struct mesh_err err = { 0 };
	if (d->saved || !d->supervisor || !d->state.whole)
		return;
	d->saved = true; /* after a failure, the next change tries again */
	if (door_state_save(d->dir, &d->state, &d->node.self, &err))
		log_warn("cannot save the front door's state for a restart reason=\"%s\"", err.msg);
}

static void on_look(uv_timer_t *t)
{
	struct door *d = t->data;
	struct door_place at;
	reconcile(d);
	save(d);
	/* The address comes a moment after the first route, so only a look calls its absence a problem. */
	if (has_routes(d) && !wanted_place(d, &at))
		set_problem(d, PROBLEM_START, "the proxy has no address: the ingress network has no free one");
	if (d->supervisor || has_routes(d))
		judge(d);
	tell_link(d);
	acknowledge(d);
	if (!d->supervisor && !has_routes(d))
		uv_timer_stop(t);
}

static void keep_looking(struct door *d)
{
	if ((d->supervisor || has_routes(d)) && !uv_is_active((uv_handle_t *)&d->look))
		uv_timer_start(&d->look, on_look, LOOK_MS, LOOK_MS);
}

/* ---- news ---- */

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
		tell_changed(d);
	else if (changed & DOOR_CHANGED_ROUTES)
		tell_fault(d);
	keep_looking(d);
	acknowledge(d);
}

static void on_leaderless(void *self, bool is)
{
	struct door *d = self;
	d->node.leaderless = is;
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
	tell_fault(d);
	door_handover_forget_told(&d->handover);
	tell_proxied(d);
}

/* why: NULL, or what went wrong. */
static void on_attached(struct door *d, const char *why)
{
	if (!d->pid)
		return;
	CLEAN_FREE char *text = why ? xasprintf("the proxy has no way to tasks: %s", why) : NULL;
	d->wiring = why ? WIRING_NONE : WIRING_DONE;
	set_problem(d, PROBLEM_NETWORK, text);

	/* Clients would wait in vain. A proxy that runs may still have the interface that an earlier daemon gave it. */
	if (why && d->heard && !d->runs)
		stop(d);
	if (!why)
		reconcile(d);
	acknowledge(d);
}

static void on_host(struct door *d, const struct dp_host *host)
{
	if (dp_keys_exist(&host->keys) != d->node.encrypts) {
		d->node.encrypts = !d->node.encrypts;
		update_proxy(d, 0);
	}

	const char *deaf = NULL;
	LIST_EACH(&host->addresses, const struct dp_address_status, st)
		if (!deaf && st->fault == DP_FAULT_LINK_DEAF)
			deaf = st->link;
	str_set(&d->deaf_link, deaf);
	tell_link(d);
}

static bool on_report(void *self, const struct dp_report *r)
{
	struct door *d = self;
	bool own = r->kind == DP_ATTACHED && streq(r->task.s, d->place.node.s);
	if (own) {
		on_attached(d, r->code ? r->text : NULL);
	} else if (r->kind == DP_APPLIED) {
		door_ack_kernel(&d->ack, r->version);
		acknowledge(d);
	} else if (r->kind == DP_HOST) {
		on_host(d, r->host);
	} else if (r->kind == DP_SILENT) {
		enum silence how = r->late ? SILENCE_LONG : SILENCE_SHORT;
		silence_set(&d->silent, &r->node, r->probed == DP_ANSWER_NONE ? how : SILENCE_NONE);
		update_proxy(d, 0);
	}
	return own || r->kind == DP_APPLIED;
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
	if (door_proxy_major(((struct door *)self)->proxy) == 2)
		finding_add(
			out, FINDING_INFO, "haproxy", NULL,
			"if a service needs that: HAProxy 3.0, as Debian 13 has it, or a published port",
			"with HTTP/2, HAProxy 2 cancels a gRPC call or an upload that is answered before its end, and "
			"passes an answer that breaks off as whole unless it has a length; it does not compress "
			"streams");
}

/* A socket that the node saw before the supervisor had it keeps the name of another process. */
static const char *listener(void *self, const struct dp_host_port *p)
{
	const struct door *d = self;
	bool ours = (d->supervisor && !d->node.portless) || streq(p->process, DOOR_PROGRAM);
	for (size_t i = 0; p->inode && i < DOOR_PORT_SOCKETS; i++)
		ours |= d->sockets[i] == p->inode;
	return ours && p->protocol == IPPROTO_TCP && (p->port == DOOR_HTTP_PORT || p->port == DOOR_HTTPS_PORT)
	               ? "the front door"
	               : NULL;
}

static const char *health(void *self, unsigned port)
{
	const struct door *d = self;
	if ((port != DOOR_HTTP_PORT && port != DOOR_HTTPS_PORT) ||
	    (!d->state.routes.count && (!d->supervisor || d->node.portless)))
		return NULL;
	if (d->verdict.serves && !d->node.portless)
		return d->problems[PROBLEM_LINK] ?: "";
	return door_problem(d) ?: "the proxy starts";
}

static const struct door_state *routes(void *self)
{
	return &((struct door *)self)->state;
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
	return d->wiring == WIRING_DONE ? d->pid : 0;
}

static int ask_route(void *self, const char *route)
{
	int fd = door_probe_route(((struct door *)self)->dir, route);
	return MAX(fd, 0);
}

static int route_answer(void *self, int fd)
{
	(void)self;
	return door_probe_route_result(fd) ?: 1;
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
	/* Until the data plane says otherwise, no task is left out. The kernel sends nothing in clear that must not be. */
	d->node = (struct door_node){ .silent = &d->silent,
		                      .lowered = &d->lowered,
		                      .encrypts = true,
		                      .ipv6 = !access("/proc/sys/net/ipv6", F_OK) };
	uv_timer_init(loop, &d->look);
	d->look.data = d;
	d->saved = door_state_load(d->dir, &d->state, &d->node.self);
	if (door_place_load(d->dir, &d->place))
		d->supervisor = supervisor_open(loop, d->dir, on_supervisor, d);
	if (d->supervisor)
		d->pid = supervisor_pid(d->dir);
	d->node.portless = d->place.ports == DOOR_PORTS_CLOSED;
	keep_looking(d);
	return d;
}

static void door_end(void *self)
{
	struct door *d = self;
	shut(d);
	door_state_fini(&d->state);
	d->ack = (struct door_ack){ 0 };
}

static void door_purge(const char *run_dir)
{
	CLEAN_FREE char *dir = dir_of(run_dir), *requests = xasprintf("%s/" DOOR_REQUESTS_FILE, run_dir);
	supervisor_end(dir);
	fs_remove_tree(dir);
	(void)unlink(requests); /* no proxy may have run */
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
	uv_close((uv_handle_t *)&d->look, on_closed);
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
