/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/agent/logs/access.h"
#include "control/agent/adopt.h"
#include "control/agent/core/overlays.h"
#include "control/agent/standalone/containers.h"
#include "control/agent/standalone/endpoints.h"
#include "control/agent/standalone/leases.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/worker/disk.h"
#include "control/meshd/node/address.h"
#include "control/meshd/worker/behind_nat.h"
#include "control/meshd/worker/lans.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/session.h"
#include "control/manager/store/drill.h"
#include "control/model/labels/egress.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/network.h"
#include "control/model/objects/task.h"
#include "control/net/pair.h"
#include "dataplane/dp.h"
#include "dataplane/state/listener.h"
#include "control/model/labels/stateful.h"

#define CGROUP2_MAGIC 0x63677270
#define NOT_YET "it starts with the first container, or when the node joins a swarm"

struct network {
	struct meshd *m;
	struct dp *dp;            /* opens on its own thread; requests wait in its queue meanwhile */
	bool open, stop, destroy; /* stop and destroy: a stop was requested before dp was open */
	bool adopted;             /* the agent has found the tasks of the daemon before */
	bool leaderless;
	struct dp_config config;
	struct node_env env;
	char why_not[400]; /* why dp is NULL, for error messages */
	char driver[DP_DRIVER_TEXT];
	char run_dir[PATH_MAX], cgroup[PATH_MAX], underlay[64], public_addr[64];
	struct dp_host *host; /* from the latest DP_HOST report */
	struct map published; /* "SERVICE NETWORK" -> struct dp_service that publishes ports, from the manager */
	struct network_watcher {
		network_event_fn fn; /* NULL: the entry is free */
		void *arg;
	} watchers[DP_WATCHERS_MAX];
	uv_async_t wake;
	uv_mutex_t lock;
	struct VEC(struct dp_report) reports; /* under lock */
	void (*freed)(void *arg);
	void *freed_arg;
};

static void on_dp_thread(void *arg, struct dp_report *r)
{
	struct network *n = arg;
	uv_mutex_lock(&n->lock);
	vec_push(&n->reports, *r);
	uv_mutex_unlock(&n->lock);
	uv_async_send(&n->wake);
}

static task_id id_of(const char *task)
{
	task_id id;
	mesh_id_set(id.s, task);
	return id;
}

static void acknowledge(void *arg, uint64_t version)
{
	const struct network *n = arg;
	if (n->m->session)
		session_applied(n->m->session, version);
}

static bool read_stats(void *network, struct dp_stats *out)
{
	return network_stats(network, out);
}

static bool read_tunnel(void *network, char out[DP_TUNNEL_TEXT_MAX])
{
	const struct network *n = network;
	if (n->open)
		dp_tunnel_format(n->dp, out);
	return n->open;
}

static uint64_t room_for_images(void *network)
{
	return disk_room_for_images(((struct network *)network)->m->disk);
}

static const struct store *own_manager(void *network, struct mux **mux)
{
	struct manager *mgr = ((struct network *)network)->m->manager;
	if (mgr && mux)
		*mux = manager_mux(mgr);
	return mgr ? manager_store(mgr) : NULL;
}

/* ---- reports ---- */

static void describe_again(void *arg)
{
	struct network *n = arg;
	if (n->m->session)
		session_describe(n->m->session);
}

static void on_host(struct network *n, struct dp_host *host)
{
	if (n->host)
		dp_host_free(n->host);
	n->host = host;
	NODE_PARTS_CALL(&n->m->parts, host_changed);
	describe_again(n);
}

static void on_events(struct network *n, struct dp_report *r)
{
	struct mesh_err err = { 0 };
	if (r->code && r->version < DP_WATCHERS_MAX && n->watchers[r->version].fn) {
		struct network_watcher w = n->watchers[r->version];
		(void)mesh_fail(&err, r->code, "%s", r->text);
		w.fn(w.arg, NULL, &err);
	}
	for (size_t i = 0; r->events && i < r->events->list.n; i++)
		for (unsigned k = 0; k < DP_WATCHERS_MAX; k++)
			if (n->watchers[k].fn && r->events->list.v[i].watchers & 1u << k)
				n->watchers[k].fn(n->watchers[k].arg, &r->events->list.v[i], NULL);
	sch_free(&dp_events_schema, r->events);
}

int network_watch(struct network *n, struct dp_filter *f, network_event_fn fn, void *arg, struct mesh_err *err)
{
	for (unsigned k = 0; n->open && k < DP_WATCHERS_MAX; k++) {
		if (n->watchers[k].fn)
			continue;
		n->watchers[k] = (struct network_watcher){ fn, arg };
		dp_watch(n->dp, k, f);
		return (int)k;
	}
	dp_filter_fini(f);
	return n->open ? mesh_fail(err, MESH_E_EXHAUSTED, "%d traces run on this node already: stop one",
	                           DP_WATCHERS_MAX)
	               : mesh_fail(err, MESH_E_UNSUPPORTED, "no data plane runs here: %s", n->why_not);
}

void network_unwatch(struct network *n, int watcher)
{
	n->watchers[watcher] = (struct network_watcher){ 0 };
	if (n->dp)
		dp_unwatch(n->dp, (unsigned)watcher);
}

static void on_opened(struct network *n);

static void on_report(struct network *n, struct dp_report *r)
{
	struct meshd *m = n->m;
	bool of_task = r->kind == DP_ATTACHED || r->kind == DP_LISTENING || r->kind == DP_INGRESS_PORTS ||
	               r->kind == DP_PORT_FAULTS || r->kind == DP_FLOWS_OPEN || r->kind == DP_FLOWS_ENDED ||
	               r->kind == DP_DELIVERED;
	if (of_task && !m->agent) /* the daemon stops; the next one asks again */
		return;

	bool taken = NODE_PARTS_FIRST(&m->parts, report, r);
	switch (r->kind) {
	case DP_OPENED:
		if (m->session)
			session_probed(m->session, NULL, DP_ANSWER_UNKNOWN);
		on_opened(n);
		break;
	case DP_APPLIED:
		if (r->code)
			log_warn("a change of the network state is not whole in the kernel yet reason=\"%s\"", r->text);
		if (!taken)
			acknowledge(n, r->version);
		break;
	case DP_ATTACHED:
		if (!taken)
			agent_network_attached(m->agent, r->task.s, r->code, r->text);
		break;
	case DP_LISTENING:
		agent_listening(m->agent, r->task.s, r->serves, r->late, r->text, &r->listens);
		break;
	case DP_INGRESS_PORTS:
		agent_ingress_ports(m->agent, r->task.s, r->text);
		break;
	case DP_PORT_FAULTS:
		agent_port_faults(m->agent, r->task.s, r->faults);
		break;
	case DP_FLOWS_OPEN:
		agent_flows_open(m->agent, r->task.s, r->text);
		break;
	case DP_FLOWS_ENDED:
		agent_flows_ended(m->agent, r->task.s);
		break;
	case DP_DELIVERED:
		agent_delivered(m->agent, r->task.s);
		break;
	case DP_CALLED:
		if (m->session)
			session_called(m->session, r->service.s);
		break;
	case DP_PROBED:
		if (m->session)
			session_probed(m->session, r->node.s, r->probed);
		break;
	case DP_HOST:
		on_host(n, r->host);
		break;
	case DP_DEGRADED:
		if (r->text[0])
			log_warn("network is degraded reason=\"%s\"", r->text);
		else if (m->error[0])
			log_info("network is whole again");
		snprintf(m->error, sizeof(m->error), "%s", r->text);
		break;
	case DP_EVENTS:
		on_events(n, r);
		break;
	case DP_PROXIED:
	case DP_SILENT:
	case DP_DETACHED:
		break;
	}
}

static void report_fini(struct dp_report *r)
{
	dp_host_free(r->host);
	sch_free(&dp_events_schema, r->events);
}

static void on_wake(uv_async_t *a)
{
	struct network *n = CONTAINER_OF(a, struct network, wake);
	uv_mutex_lock(&n->lock);
	struct dp_report *todo = n->reports.data;
	size_t count = n->reports.len;
	n->reports.data = NULL;
	n->reports.len = n->reports.cap = 0;
	uv_mutex_unlock(&n->lock);
	for (size_t i = 0; i < count; i++) {
		/* Once n is to be freed, only this report is waited for. */
		if (n->freed && todo[i].kind != DP_OPENED)
			report_fini(&todo[i]);
		else
			on_report(n, &todo[i]);
	}
	free(todo);
}

struct network *network_new(struct meshd *m)
{
	struct network *n = XNEW(struct network);
	n->m = m;
	snprintf(n->why_not, sizeof(n->why_not), NOT_YET);
	uv_mutex_init(&n->lock);
	uv_async_init(m->loop, &n->wake, on_wake);

	n->env = (struct node_env){ m->loop,
		                    m->opt->run,
		                    m->opt->shim,
		                    m->opt->haproxy,
		                    &m->parts,
		                    &m->leader,
		                    &m->agent,
		                    &m->api,
		                    &n->dp,
		                    n->why_not,
		                    &n->host,
		                    read_stats,
		                    describe_again,
		                    acknowledge,
		                    n,
		                    m->opt->address_program,
		                    m->opt->keep_images_ns,
		                    &m->in_swarm,
		                    &m->rng,
		                    &m->port,
		                    read_tunnel,
		                    room_for_images,
		                    own_manager };
	node_parts_open(&m->parts, &n->env, NODE_DAEMON);
	return n;
}

const struct node_env *network_env(const struct network *n)
{
	return &n->env;
}

/* The cgroup v2 directory of all tasks: in the pure v2 hierarchy, or in the v2 part of a hybrid one. */
static void find_cgroup(struct network *n)
{
	struct statfs fs;
	const char *top = statfs("/sys/fs/cgroup", &fs) == 0 && fs.f_type == CGROUP2_MAGIC ? "/sys/fs/cgroup"
	                                                                                   : "/sys/fs/cgroup/unified";
	snprintf(n->cgroup, sizeof(n->cgroup), "%s/%s", top, n->m->opt->name);
}

static void on_freed(uv_handle_t *h);
static void stop_dp(struct network *n, bool destroy);

static void not_opened(struct network *n, const char *why)
{
	snprintf(n->why_not, sizeof(n->why_not), "%s", why);
	snprintf(n->driver, sizeof(n->driver), "none: %.140s", n->why_not);
	snprintf(n->m->error, sizeof(n->m->error), "data plane: %.400s", n->why_not);
	log_error("no data plane: tasks get no network reason=\"%s\"", n->why_not);
}

static void on_opened(struct network *n)
{
	struct mesh_err err = { 0 };
	int rc = dp_opened(n->dp, &err);
	bool stop = n->stop;
	n->open = !rc;
	n->stop = false;
	if (rc) {
		not_opened(n, mesh_err_text(&err, rc));
		dp_close(TAKE(n->dp)); /* refuses what it was asked */
	} else {
		snprintf(n->driver, sizeof(n->driver), "%s", dp_driver_text(n->dp));
		log_info("data plane is up driver=\"%s\" vxlan_port=%u", n->driver, n->config.vxlan_port);
	}
	if (stop)
		stop_dp(n, n->destroy);
	else if (n->open && n->m->agent)
		network_start(n); /* a swarm joined meanwhile may need another address or port */
	if (n->freed)
		uv_close((uv_handle_t *)&n->wake, on_freed);
	else if (n->m->session)
		session_describe(n->m->session);
}

/*
 * The underlay address of tunnels; outside a swarm, the one a new swarm would use. There are no tunnels yet, so a machine
 * without IPv4 uses the loopback address, with which every driver works.
 */
static void find_underlay(const struct meshd *m, char out[64])
{
	struct mesh_err err = { 0 };
	const char *addr = state_data_path(&m->st);
	if (addr)
		(void)state_on_link(&m->st, addr, out);
	else if (address_default(out, &err) || strchr(out, ':'))
		snprintf(out, 64, "127.0.0.1");
}

/* Where other nodes send tunnelled packets, if a router translates that to the underlay address; else "". */
static const char *public_addr_of(const struct meshd *m)
{
	const char *addr = state_data_path(&m->st);
	return addr && state_is_translated(&m->st, addr) ? addr : "";
}

bool network_source_changed(const struct network *n)
{
	char now[64];
	if (!*n->public_addr || (n->dp && !n->open))
		return false;
	find_underlay(n->m, now);
	return !streq(now, n->underlay) && address_is_local(now);
}

/* This node's own networks. Outside a swarm they are the whole state, hence a snapshot. */
static struct dp_delta *standalone_networks(const struct meshd *m)
{
	struct dp_delta *d = XNEW(struct dp_delta);
	d->snapshot = !m->in_swarm;
	agent_networks_put(m->agent, d);
	return d;
}

static void configure(struct network *n, uint16_t port)
{
	const struct options *o = n->m->opt;
	n->config = (struct dp_config){
		.name = NETWORK_MARK,
		.state_dir = o->state,
		.run_dir = n->run_dir,
		.cgroup = n->cgroup,
		.data_path_addr = n->underlay,
		.public_addr = n->public_addr,
		.vxlan_port = port,
		.driver = o->data_plane,
		.key_lifetime_s = o->key_lifetime_s,
		.xdp = o->xdp,
		.tcp_shortcut = o->tcp_shortcut,
		.forwarding = o->forwarding,
		.flows_max = o->flows,
		.local_subnet = "172.18.0.0/16",
		.shim = o->shim,
		.hello_key = n->m->st.hello_key,
		.pair_secret = pair_secret,
		.report = on_dp_thread,
		.arg = n,
	};
}

void network_start(struct network *n)
{
	struct meshd *m = n->m;
	struct mesh_err err = { 0 };
	char underlay[64] = "";
	uint16_t port = (uint16_t)(m->st.data_path_port ? m->st.data_path_port : MESH_VXLAN_PORT);
	n->stop = false;
	if (n->dp && !n->open)
		return;
	find_underlay(m, underlay);
	if (n->dp && streq(underlay, n->underlay) && streq(public_addr_of(m), n->public_addr) &&
	    port == n->config.vxlan_port)
		return;
	bool again = n->dp != NULL;
	if (again)
		dp_close(TAKE(n->dp));
	find_cgroup(n);
	snprintf(n->run_dir, sizeof(n->run_dir), "%s", m->opt->run);
	memcpy(n->underlay, underlay, sizeof(underlay));
	snprintf(n->public_addr, sizeof(n->public_addr), "%s", public_addr_of(m));
	configure(n, port);
	n->open = false;
	int rc = dp_open(&n->config, &n->dp, &err);
	if (rc) {
		not_opened(n, mesh_err_text(&err, rc));
		return;
	}
	if (m->agent)
		network_local(n, standalone_networks(m));
	dp_set_leaderless(n->dp, n->leaderless);
	NODE_PARTS_CALL(&m->parts, dp_opens);
	/* Every new data plane has to hear which tasks run, and that there are no others. */
	if (again || n->adopted)
		agent_network_reattach(m->agent);
}

/* Goes on with this node's own networks alone. */
static void go_alone(struct network *n)
{
	network_start(n);
	network_local(n, standalone_networks(n->m));
}

void network_alone(struct network *n)
{
	NODE_PARTS_CALL(&n->m->parts, alone);
	access_log_remove(n->m->agent);
	agent_overlays_take(n->m->agent, &(struct dp_delta){ .snapshot = true });
	if (standalone_any_runs(n->m->agent))
		go_alone(n);
	else
		stop_dp(n, true);
}

static void forget_published(struct network *n)
{
	MAP_FOREACH(&n->published, e)
		sch_free(&dp_service_schema, e->value);
	map_fini(&n->published);
	n->published = (struct map){ 0 };
}

/* destroy: remove everything of the data plane from the kernel. */
static void stop_dp(struct network *n, bool destroy)
{
	if (!n->dp)
		return;
	if (!n->open) { /* closing it now would wait until it is open */
		n->stop = true;
		n->destroy = destroy;
		return;
	}
	if (destroy)
		dp_destroy(n->dp);
	else
		dp_close(n->dp);
	n->dp = NULL;
	n->open = false;
	forget_published(n);
	dp_host_free(TAKE(n->host)); /* network_describe reads it again */
	n->driver[0] = '\0';
	snprintf(n->why_not, sizeof(n->why_not), NOT_YET);
}

static void on_nothing(void *, struct dp_report *r)
{
	report_fini(r);
}

int network_purge(struct meshd *m, struct mesh_err *err)
{
	struct network n = { .m = m };
	struct dp *dp = NULL;
	CLEAN_FREE char *pins = xasprintf("%s/bpf", m->opt->run);
	if (access(pins, F_OK))
		return 0; /* no data plane ran since the machine's start */
	snprintf(n.run_dir, sizeof(n.run_dir), "%s", m->opt->run);
	find_underlay(m, n.underlay);
	find_cgroup(&n);
	configure(&n, MESH_VXLAN_PORT);
	n.config.report = on_nothing;
	int rc = dp_open(&n.config, &dp, err);
	if (!rc)
		rc = dp_opened(dp, err);
	if (rc)
		dp_close(dp);
	else
		dp_destroy(dp);
	(void)rmdir(n.cgroup); /* made by the data plane */
	return rc;
}

static void on_freed(uv_handle_t *h)
{
	struct network *n = CONTAINER_OF(h, struct network, wake);
	void (*cb)(void *) = n->freed;
	void *arg = n->freed_arg;
	vec_fini_with(&n->reports, report_fini);
	if (n->host)
		dp_host_free(n->host);
	forget_published(n);
	uv_mutex_destroy(&n->lock);
	free(n);
	if (cb)
		cb(arg);
}

void network_free(struct network *n, void (*cb)(void *arg), void *arg)
{
	node_parts_close(&n->m->parts, NODE_DAEMON);
	stop_dp(n, false);
	n->freed = cb;
	n->freed_arg = arg;
	if (!n->dp)
		uv_close((uv_handle_t *)&n->wake, on_freed);
}

void network_leaderless(struct network *n, bool leaderless)
{
	if (leaderless == n->leaderless)
		return;
	n->leaderless = leaderless;
	if (n->dp)
		dp_set_leaderless(n->dp, leaderless);
	NODE_PARTS_CALL(&n->m->parts, leaderless, leaderless);
}

void network_local(struct network *n, struct dp_delta *delta)
{
	if (n->dp)
		dp_submit(n->dp, delta);
	else
		dp_delta_free(delta); /* network_start submits all own networks */
}

static void submit(struct network *n, struct dp_delta *delta)
{
	if (n->dp) {
		dp_submit(n->dp, delta);
		return;
	}
	/* Without a data plane no packet reaches a task from here, so the version is acknowledged at once. */
	struct dp_report applied = { .kind = DP_APPLIED, .version = delta->version };
	dp_delta_free(delta);
	on_report(n, &applied);
}

/* Remembers which services publish ports on every node; standalone containers may not use those ports. */
static void note_published(struct network *n, const struct dp_delta *d)
{
	if (d->snapshot)
		forget_published(n);
	LIST_EACH(&d->changes, const struct dp_change, c) {
		if (c->kind != DP_SERVICE || !c->service)
			continue;
		CLEAN_FREE char *key = xasprintf("%s %s", c->service->id.s, c->service->network.s);
		sch_free(&dp_service_schema, map_del(&n->published, key));
		if (!c->del && c->service->ports.n)
			map_put(&n->published, key, sch_dup(&dp_service_schema, c->service));
	}
}

bool network_port_taken(const struct network *n, const struct md_port *want, char who[96])
{
	int proto = md_ip_protocol(want->protocol);
	uint32_t port = want->published;
	const struct dp_host_port at = { .port = (uint16_t)port, .protocol = (uint8_t)proto };
	const char *own = NODE_PARTS_FIRST(&n->m->parts, listener, &at);
	if (own) {
		snprintf(who, 96, "%s", own);
		return true;
	}
	MAP_FOREACH(&n->published, e) {
		const struct dp_service *s = e->value;
		for (size_t i = 0; i < s->ports.n; i++)
			if (s->ports.v[i].published == port && s->ports.v[i].protocol == proto &&
			    md_port_meets(NULL, want, &s->ports.v[i].addresses)) {
				snprintf(who, 96, "service '%.64s'", s->name ? s->name : "");
				return true;
			}
	}
	CLEAN_STRS struct str_list addresses = { 0 };
	md_port_addresses(NULL, want, &addresses);
	for (size_t i = 0; n->open && n->host && i < n->host->ports.len; i++) {
		const struct dp_host_port *p = &n->host->ports.data[i];
		if (p->port == port && p->protocol == proto && listener_meets(p->address, &addresses, NULL)) {
			snprintf(who, 96, "%s of the host", p->process[0] ? p->process : "a process");
			return true;
		}
	}
	return false;
}

void network_submit(struct network *n, struct dp_delta *delta)
{
	note_published(n, delta);
	behind_nat_secrets(&n->m->st, delta);
	if (n->m->agent)
		agent_overlays_take(n->m->agent, delta);
	leases_filter(n->m->agent, delta);
	if (delta->snapshot)
		agent_networks_put(n->m->agent, delta);
	submit(n, delta);
}

/* "container:alias", as the user gave it. DNS names are compared in lower case. */
static void add_link(struct str_map *links, const char *link)
{
	CLEAN_FREE char *text = xstrdup(link + (*link == '/'));
	for (char *c = text; *c; c++)
		*c = (char)tolower((unsigned char)*c);
	char *alias = strchr(text, ':');
	if (!alias)
		return;
	*alias++ = '\0';
	smap_set(links, alias + (*alias == '/'), text);
}

void network_attach(struct network *n, const struct md_task *t, int pid, int udp_fd, int tcp_fd)
{
	if (!n->dp)
		network_start(n);
	else if (n->stop) /* it was to end when open: the node has left its swarm. The task needs it. */
		go_alone(n);
	if (!n->dp) {
		agent_network_attached(n->m->agent, t->meta.id, MESH_E_UNSUPPORTED, n->why_not);
		return;
	}
	struct dp_attach *a = XNEW(struct dp_attach);
	mesh_id_set(a->task.s, t->meta.id);
	a->service = t->service;
	a->pid = pid;
	a->dns_udp_fd = udp_fd;
	a->dns_tcp_fd = tcp_fd;
	for (size_t i = 0; i < t->attachments.n; i++) {
		if (!t->attachments.v[i].addresses.n || t->attachments.v[i].lan)
			continue;
		struct dp_attach_net *net = LIST_ADD(&a->nets);
		net->network = t->attachments.v[i].network;
		net->addr = md_addr4(t->attachments.v[i].addresses.v[0]);
		const struct md_network_config *c = md_task_network(t, net->network.s);
		if (c && c->mac)
			(void)dp_mac_parse(c->mac, net->mac); /* checked when it was given */
	}
	/* A task without networks is attached to the node's local network, which has a route out. */
	if (!t->spec.networks.n && !(t->spec.attachment && t->spec.attachment->no_network))
		(void)LIST_ADD(&a->nets);
	LIST_EACH(&t->endpoint.ports, const struct md_port, p) {
		a->publishes |= p->mode == MD_PUBLISH_HOST && (!p->host_ip || strchr(p->host_ip, ':'));
		if (p->mode != MD_PUBLISH_HOST || md_port_is_bound(p)) /* the agent makes a service for bound ones */
			continue;
		struct dp_host_publish *h = LIST_ADD(&a->host_ports);
		*h = (struct dp_host_publish){ md_ip_protocol(p->protocol), p->published, p->target,
			                       p->host_ip != NULL };
	}
	a->shared = md_pod_name(&t->service_labels) != NULL;
	a->member = md_is_stateful(&t->service_labels);
	a->router = md_task_is_router(t);
	a->internal = drill_confines(t);
	if (!a->internal)
		a->egress = md_egress_of(&t->service_labels);
	const struct md_container_spec *c = t->spec.container;
	if (c && c->dns) {
		strs_add_all(&a->nameservers, &c->dns->nameservers);
		strs_add_all(&a->dns_options, &c->dns->options);
	}
	for (size_t i = 0; i < t->spec.networks.n; i++)
		for (size_t k = 0; k < t->spec.networks.v[i].links.n; k++)
			add_link(&a->links, t->spec.networks.v[i].links.v[k]);
	const char *refusal = lans_attach(t, a);
	if (refusal) {
		dp_attach_free(a);
		agent_network_attached(n->m->agent, t->meta.id, MESH_E_UNSUPPORTED, refusal);
		return;
	}
	dp_attach_task(n->dp, a);
}

void network_detach(struct network *n, const char *task)
{
	if (n->dp)
		dp_detach_task(n->dp, id_of(task));
}

void network_watch_listen(struct network *n, const char *task, const struct dp_port *ports, size_t count)
{
	if (n->dp)
		dp_watch_listen(n->dp, id_of(task), ports, count);
}

void network_watch_flows(struct network *n, const char *task)
{
	if (n->dp)
		dp_watch_flows(n->dp, id_of(task));
	else if (n->m->agent)
		agent_flows_ended(n->m->agent, task);
}

void network_deliver(struct network *n, const char *task, bool reset)
{
	if (n->dp)
		dp_deliver(n->dp, id_of(task), reset);
	else if (n->m->agent)
		agent_delivered(n->m->agent, task);
}

void network_adopted(struct network *n)
{
	n->adopted = true;
	if (n->dp)
		dp_attach_done(n->dp);
}

void network_resign(struct network *n, bool machine)
{
	if (n->open)
		dp_addresses_resign(n->dp, machine);
}

enum cause network_driver_cause(const struct network *n)
{
	return n->open ? dp_driver_cause(n->dp) : CAUSE_NONE;
}

const char *network_driver_failure(const struct network *n)
{
	return n->open ? dp_driver_failure(n->dp) : "";
}

const char *network_driver(const struct network *n)
{
	return n->driver;
}

int network_prober_open(const struct network *n, struct prober **out)
{
	return n->open ? dp_prober_open(n->dp, out, NULL) : -ENODEV;
}

bool network_machine(const struct network *n, struct dp_machine *out)
{
	if (n->open)
		dp_machine_get(n->dp, out);
	return n->open;
}

void network_fills(const struct network *n, struct dp_fills *out)
{
	*out = (struct dp_fills){ 0 };
	if (n->open)
		dp_fills_get(n->dp, out);
}

static int model_protocol(int ip_proto)
{
	return ip_proto == IPPROTO_UDP ? MD_PROTO_UDP : ip_proto == IPPROTO_SCTP ? MD_PROTO_SCTP : MD_PROTO_TCP;
}

void network_describe(struct network *n, struct md_node_description *d)
{
	static const uint8_t no_key[sizeof(n->host->keys.first)];
	struct mesh_err err = { 0 };
	str_set(&d->data_plane, n->driver);
	NODE_PARTS_CALL(&n->m->parts, describe, d);
	/* At init the data plane is not open yet, but the ingress subnet must avoid this host's subnets. */
	int rc = n->host ? 0 : dp_host_read(NETWORK_MARK, n->m->opt->run, &n->host, &err);
	if (rc) {
		log_warn("this node is described without its subnets reason=\"%s\"", mesh_err_text(&err, rc));
		return;
	}
	behind_nat_describe(&n->m->st, &n->host->paths, d);
	lans_describe(n->host, d);
	const struct dp_keys *k = &n->host->keys;
	bool encrypts = dp_keys_exist(k);
	bytes_set(&d->wireguard, k->first, encrypts ? sizeof(no_key) : 0);
	bytes_set(&d->second_key, k->second, memcmp(k->second, no_key, sizeof(no_key)) ? sizeof(no_key) : 0);
	d->key_turn = k->turn;
	d->key_step = encrypts ? k->step + 1 : 0;
	d->key_made = k->made;
	d->key_since = k->since;
	str_set(&d->fast_path, n->host->fast_path);
	str_set(&d->bulk_tcp, n->host->bulk_tcp);
	str_set(&d->clear_why, n->host->clear_why);
	sch_replace(&dp_pairs_schema, &d->pairs, &n->host->pairs);
	strs_add_all(&d->host_addrs, &n->host->addrs);
	strs_add_all(&d->underlay, &n->host->subnets);
	VEC_EACH(&n->host->ports, const struct dp_host_port, p) {
		if (NODE_PARTS_FIRST(&n->m->parts, listener, p))
			continue;
		struct md_host_port *out = LIST_ADD(&d->host_ports);
		*out = (struct md_host_port){ .port = p->port,
			                      .protocol = model_protocol(p->protocol),
			                      .process = p->process[0] ? xstrdup(p->process) : NULL,
			                      .address = p->address[0] ? xstrdup(p->address) : NULL };
	}
}

void network_outcomes(struct network *n, struct node_outcomes *out)
{
	if (n->open)
		dp_outcomes_get(n->dp, out);
}

void network_lookups(struct network *n, struct node_lookups *out)
{
	if (n->open)
		dp_lookups_get(n->dp, out);
}

void network_recent_calls(struct network *n, struct dp_recent_calls *out)
{
	if (n->open)
		dp_recent_calls_get(n->dp, out);
}

void network_given_addresses(struct network *n, const service_id *service, const char *name, uint16_t port,
                             struct dp_given_addresses *out)
{
	if (n->open)
		dp_given_addresses(n->dp, service, name, port, out);
}

void network_asked_names(struct network *n, const service_id *service, const struct ip_addr *addr, struct str_list *out)
{
	if (n->open)
		dp_asked_names(n->dp, service, addr, out);
}

void network_asked_each(struct network *n, const service_id *service, dp_asked_fn fn, void *arg)
{
	if (n->open)
		dp_asked_each(n->dp, service, fn, arg);
}

bool network_refusals(struct network *n, int64_t since, struct refusals_window *out)
{
	if (n->open)
		dp_refusals_get(n->dp, since, out);
	return n->open;
}

bool network_stats(struct network *n, struct dp_stats *out)
{
	*out = (struct dp_stats){ 0 };
	if (n->open)
		dp_stats_get(n->dp, out);
	return n->open;
}
