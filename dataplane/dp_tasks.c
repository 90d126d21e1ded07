/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include "base/clock.h"
#include "base/log.h"
#include "dataplane/dp_int.h"
#include "dataplane/dp_outcomes.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/netlink/source.h"
#include "dataplane/nft/redirect.h"

#define WAIT_NS (10 * NS_PER_SEC) /* for a delta with the task's network */
#define ATTACH_BATCH 8            /* tasks attached before a pass; each takes the kernel some milliseconds */

void dp_task_free(struct dp_task *t)
{
	if (!t)
		return;
	if (t->sd >= 0)
		close(t->sd);
	vec_fini(&t->listen);
	dp_lans_fini(&t->lans);
	vec_fini(&t->proxy.ports);
	free(t->nets.v);
	free(t->host_ports.v);
	free(t);
}

static uint32_t task_number(const struct dp *d, const task_id *id)
{
	uint32_t n = hash32(id->s, strlen(id->s));
	for (;; n++) {
		bool taken = !n;
		MAP_FOREACH(&d->tasks, e)
			taken |= ((const struct dp_task *)e->value)->number == n;
		if (!taken)
			return n;
	}
}

static bool networks_known(const struct dp *d, const struct dp_attach *a)
{
	for (size_t i = 0; i < a->nets.n; i++)
		if (!ID_EMPTY(a->nets.v[i].network) && !map_has(&d->desired.networks, a->nets.v[i].network.s))
			return false;
	return true;
}

/* Attaches the driver to the interfaces, whose devices exist. */
static int attach_driver(struct dp *d, struct dp_task *t, struct mesh_err *err)
{
	for (size_t i = 0; i < t->nets.n; i++) {
		const struct dp_tnet *n = &t->nets.v[i];
		int rc = d->drv->attach_task(d, t, n, err);
		if (rc)
			return mesh_wrap(err, rc, "%s", n->wire.name);
	}
	return 0;
}

/* ---- the resolver's sockets ---------------------------------------------------------------------- */

/* A descriptor of another process, when it is the socket we expect; -1 otherwise. */
static int borrow_fd(pid_t pid, int fd, int type, uint16_t *port)
{
	if (fd < 0)
		return -1;
	CLEAN_CLOSE int pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
	CLEAN_CLOSE int got = pidfd < 0 ? -1 : (int)syscall(SYS_pidfd_getfd, pidfd, fd, 0);
	*port = got < 0 ? 0 : dns_socket_port(got, type);
	return *port == DP_DNS_PORT || *port == DNS_PORT ? TAKE_FD(got) : -1;
}

/*
 * Gets the shim's sockets. True if queries to port 53 reach them: because they are bound there, as older builds did, or
 * by a redirect.
 */
static bool borrow_sockets(struct dp *d, const struct dp_attach *a, int *udp, int *tcp)
{
	struct mesh_err err = { 0 };
	struct ip_addr at = { .b = { [10] = 0xff, 0xff, 127, 0, 0, 11 } };
	uint16_t port, tcp_port;
	*udp = borrow_fd(a->pid, a->dns_udp_fd, SOCK_DGRAM, &port);
	*tcp = borrow_fd(a->pid, a->dns_tcp_fd, SOCK_STREAM, &tcp_port);
	if (*udp < 0 || *tcp < 0 || port != tcp_port)
		return false;
	int rc = port == DNS_PORT ? 0 : nft_redirect(d->wire.mark, &at, DNS_PORT, port, &err);
	if (rc)
		log_warn("port 53 of a task is the resolver's, its own program cannot have it task=%s reason=\"%s\"",
		         a->task.s, mesh_err_text(&err, rc));
	return !rc;
}

static int resolver_sockets(struct dp *d, const struct dp_attach *a, int ns, int *udp, int *tcp, struct mesh_err *err)
{
	int rc = 0, prev = netns_enter(ns, err);
	if (prev < 0)
		return prev;
	if (!borrow_sockets(d, a, udp, tcp)) {
		if (*udp >= 0)
			close(*udp);
		if (*tcp >= 0)
			close(*tcp);
		rc = dns_sockets_open(udp, tcp, err);
	}
	netns_leave(prev);
	return rc;
}

static int attach_resolver(struct dp *d, const struct dp_attach *a, const struct dp_task *t, int ns,
                           struct mesh_err *err)
{
	struct dns_zone *zones[NETS_MAX];
	int udp, tcp, rc = resolver_sockets(d, a, ns, &udp, &tcp, err);
	if (rc)
		return rc;
	dns_server_add(d->dns, t->id.s, udp, tcp, &a->nameservers, zones, dp_task_zones(d, t, zones, NETS_MAX));
	dns_server_link(d->dns, t->id.s, &a->service, &a->links);
	return 0;
}

void dp_resolve_early(struct dp *d, const struct dp_attach *a)
{
	struct dns_zone *zones[NETS_MAX];
	size_t n = 0;
	uint16_t port;
	if (!d->desired.whole || !networks_known(d, a))
		return;
	CLEAN_CLOSE int udp = borrow_fd(a->pid, a->dns_udp_fd, SOCK_DGRAM, &port);
	CLEAN_CLOSE int tcp = borrow_fd(a->pid, a->dns_tcp_fd, SOCK_STREAM, &port);
	if (udp < 0 || tcp < 0)
		return;
	for (size_t i = 0; i < a->nets.n && n < NETS_MAX; i++) {
		zones[n] = map_get(&d->zones, a->nets.v[i].network.s);
		n += zones[n] != NULL;
	}
	for (size_t i = 0; i < a->lans.n && n < NETS_MAX; i++) {
		zones[n] = map_get(&d->zones, a->lans.v[i].network.s);
		n += zones[n] != NULL;
	}
	dns_server_add(d->dns, a->task.s, TAKE_FD(udp), TAKE_FD(tcp), &a->nameservers, zones, n);
	dns_server_link(d->dns, a->task.s, &a->service, &a->links);
}

/* ---- attach -------------------------------------------------------------------------------------- */

static int open_diag(int ns, struct mesh_err *err)
{
	int prev = netns_enter(ns, err);
	if (prev < 0)
		return prev;
	int fd = sd_open(err);
	netns_leave(prev);
	return fd;
}

static void unwire(struct dp *d, struct dp_task *t)
{
	struct VEC(int) links = { 0 };
	dp_lans_detach(d, t);
	for (size_t i = 0; i < t->nets.n; i++) {
		if (!t->nets.v[i].wire.ifindex)
			continue;
		vec_push(&links, t->nets.v[i].wire.ifindex);
	}
	int rc = kern_links_del(d->wire.k, links.data, links.len);
	for (size_t i = 0; i < links.len; i++)
		d->drv->detach_task(d, links.data[i]);
	if (rc)
		log_warn("cannot delete a task's interfaces task=%s error=%s", t->id.s, mesh_code_text(rc));
	vec_fini(&links);
}

int dp_wire_nets(struct dp *d, int ns, struct dp_task *t, struct mesh_err *err)
{
	struct wire_iface ifaces[NETS_MAX];
	for (size_t i = 0; i < t->nets.n; i++)
		ifaces[i] = t->nets.v[i].wire;
	int rc = wire_task(&d->wire, ns, ifaces, t->nets.n, err);
	for (size_t i = 0; i < t->nets.n && !rc; i++)
		t->nets.v[i].wire = ifaces[i];
	for (size_t i = 0; i < t->nets.n && !rc && (t->shared || t->lans.n); i++) {
		const struct wire_iface *w = &t->nets.v[i].wire;
		bool routed6 = w->routed6 || t->lans.n; /* answers to clients must not take the LAN's routes */
		const struct source from = { .device = w->name,
			                     .ip = w->ipv6_only ? (struct ip_addr){ 0 } : w->ip,
			                     .gateway = w->gateway,
			                     .ip6 = w->ip6,
			                     .gateway6 = routed6 ? w->gateway6 : (struct ip_addr){ 0 },
			                     .prefix = w->prefix,
			                     .prefix6 = w->prefix6,
			                     .on_link6 = !w->routed6,
			                     .way_out = i == t->way_out && !dp_lans_lead_out(&t->lans) };
		rc = source_routes(ns, &from, err);
	}
	return rc ? rc : attach_driver(d, t, err);
}

static int wire_up(struct dp *d, const struct dp_attach *a, struct dp_task *t, struct mesh_err *err)
{
	CLEAN_CLOSE int ns = netns_open(a->pid, err);
	if (ns < 0)
		return ns;
	if (netns_is_current(ns))
		return mesh_fail(err, MESH_E_INVALID, "process %d is in the host's own network namespace", (int)a->pid);
	int rc = dp_lans_attach(d, t, ns, a, err);
	if (!rc)
		rc = dp_resolve_nets(d, ns, a, t, err);
	if (!rc) {
		t->sd = open_diag(ns, err);
		rc = t->sd < 0 ? t->sd : 0;
		t->netns = rc ? 0 : sd_netns(t->sd);
	}
	if (!rc)
		rc = dp_wire_nets(d, ns, t, err);
	if (!rc)
		rc = attach_resolver(d, a, t, ns, err);
	if (rc)
		unwire(d, t);
	return rc;
}

static struct dp_task *task_new(struct dp *d, const struct dp_attach *a)
{
	struct dp_task *t = XNEW(struct dp_task);
	t->id = a->task;
	t->service = a->service;
	t->pid = a->pid;
	t->router = a->router;
	t->egress = a->egress;
	t->sd = -1;
	t->number = task_number(d, &a->task);
	t->host_ports.n = a->host_ports.n;
	if (a->host_ports.n)
		t->host_ports.v = xmemdup(a->host_ports.v, a->host_ports.n * sizeof(*a->host_ports.v));
	return t;
}

/* Makes the next pass look at the task's interfaces and host ports. */
static void touch_wired(struct dp *d, const struct dp_task *t)
{
	for (size_t i = 0; i < t->nets.n; i++)
		desired_touch_endpoint(&d->desired, &t->nets.v[i].network, &t->nets.v[i].wire.ip);
	for (size_t i = 0; i < t->host_ports.n; i++)
		desired_touch_port(&d->desired, t->host_ports.v[i].protocol, t->host_ports.v[i].published);
}

/* Makes the next pass build the names of the task's networks again. */
static void touch_zones(struct dp *d, const struct dp_task *t)
{
	for (size_t i = 0; i < t->nets.n; i++)
		map_put(&d->desired.dirty_nets, t->nets.v[i].network.s, d);
	for (size_t i = 0; i < t->lans.n; i++)
		map_put(&d->desired.dirty_nets, t->lans.v[i].want.network.s, d);
}

void dp_touch_named(struct dp *d, const task_id *task)
{
	MAP_FOREACH(&d->desired.networks, e)
		desired_touch_task(&d->desired, task, &((const struct dp_network *)e->value)->id);
}

static bool has_net(const struct dp_task *t, const network_id *n)
{
	for (size_t i = 0; i < t->nets.n; i++)
		if (ID_EQ(t->nets.v[i].network, *n))
			return true;
	return false;
}

static bool same_nets(const struct dp_task *t, const struct dp_attach *a)
{
	bool same = t->nets.n == a->nets.n && dp_lans_same(&t->lans, a);
	for (size_t i = 0; i < a->nets.n && same; i++)
		same = has_net(t, &a->nets.v[i].network);
	return same;
}

/* Moves a running task to other networks. Interfaces on networks that it keeps are not touched. */
static int rewire(struct dp *d, const struct dp_attach *a, struct dp_task *t, struct mesh_err *err)
{
	struct dp_task now = {
		.id = t->id, .number = t->number, .pid = t->pid, .netns = t->netns, .router = t->router
	};
	struct dns_zone *zones[NETS_MAX];
	struct VEC(int) gone = { 0 };
	CLEAN_CLOSE int ns = netns_open(a->pid, err);
	int rc = ns < 0 ? ns : dp_lans_attach(d, t, ns, a, err);
	now.lans = t->lans; /* borrowed */
	if (!rc)
		rc = dp_resolve_nets(d, ns, a, &now, err);
	touch_wired(d, t);
	for (size_t i = 0; i < t->nets.n && !rc; i++)
		if (!has_net(&now, &t->nets.v[i].network))
			vec_push(&gone, t->nets.v[i].wire.ifindex);
	if (gone.len && kern_links_del(d->wire.k, gone.data, gone.len))
		log_warn("cannot delete a task's interfaces task=%s", t->id.s);
	for (size_t i = 0; i < gone.len; i++)
		d->drv->detach_task(d, gone.data[i]);
	vec_fini(&gone);
	if (!rc)
		rc = dp_wire_nets(d, ns, &now, err);
	if (rc) {
		free(now.nets.v);
		return rc;
	}
	touch_zones(d, t);
	free(t->nets.v);
	t->nets = now.nets;
	t->way_out = now.way_out;
	dp_proxy_watch(t);
	dp_unreserve(d, t);
	touch_wired(d, t);
	dns_server_rescope(d->dns, t->id.s, zones, dp_task_zones(d, t, zones, NETS_MAX));
	dns_server_link(d->dns, t->id.s, &a->service, &a->links);
	d->dirty = true;
	return 0;
}

static void attach_now(struct dp *d, struct dp_attach *a)
{
	struct mesh_err err = { 0 };
	struct dp_task *t = map_get(&d->tasks, a->task.s);
	if (t && t->pid == a->pid) {
		if (!same_nets(t, a) && d->version_due)
			dp_pass(d);
		bool same = same_nets(t, a);
		int failed = same ? 0 : rewire(d, a, t, &err);
		if (same || failed)
			dp_report_task(d, DP_ATTACHED, &a->task, failed, failed ? mesh_err_text(&err, failed) : "");
		else
			vec_push(&d->attached, t->id); /* the next pass fills the tables for its new interfaces */
		return;
	}
	if (t) /* another process with the same id: the old one has ended */
		dp_do_detach(d, &a->task, 1);
	/* The driver must know the networks before their interfaces. */
	if (d->version_due)
		dp_pass(d);
	t = task_new(d, a);
	int rc = wire_up(d, a, t, &err);
	if (rc) {
		dns_server_del(d->dns, t->id.s);
		dp_task_free(t);
		dp_report_task(d, DP_ATTACHED, &a->task, rc, mesh_err_text(&err, rc));
		return;
	}
	map_put(&d->tasks, t->id.s, t);
	dp_proxy_watch(t);
	dp_unreserve(d, t);
	touch_wired(d, t);
	if (map_has(&d->down, t->id.s)) {
		map_del(&d->down, t->id.s);
		dp_touch_named(d, &t->id);
		touch_zones(d, t);
	}
	vec_push(&d->attached, t->id);
	d->dirty = true;
	if (d->attached.len >= ATTACH_BATCH)
		dp_pass(d);
}

void dp_do_attach(struct dp *d, struct dp_attach *a, int64_t now)
{
	if (!networks_known(d, a)) {
		struct dp_waiting w = { .attach = a, .deadline = d->desired.whole ? now + WAIT_NS : 0 };
		vec_push(&d->waiting, w);
		return;
	}
	attach_now(d, a);
	dp_attach_free(a);
}

void dp_retry_waiting(struct dp *d, int64_t now)
{
	for (size_t i = 0; i < d->waiting.len;) {
		struct dp_waiting *w = &d->waiting.data[i];
		struct dp_attach *a = w->attach;
		bool known = networks_known(d, a);
		if (!w->deadline && d->desired.whole)
			w->deadline = now + WAIT_NS;
		if (!known && (!w->deadline || now < w->deadline)) {
			i++;
			continue;
		}
		vec_remove(&d->waiting, i);
		if (known)
			attach_now(d, a);
		else
			dp_report_task(d, DP_ATTACHED, &a->task, MESH_E_NOT_FOUND,
			               "a network of the task is not known on this node");
		dp_attach_free(a);
	}
}

/* ---- detach -------------------------------------------------------------------------------------- */

static void drop_waiting(struct dp *d, const task_id *task)
{
	for (size_t i = d->waiting.len; i-- > 0;) {
		if (!ID_EQ(d->waiting.data[i].attach->task, *task))
			continue;
		dp_attach_free(d->waiting.data[i].attach);
		vec_remove(&d->waiting, i);
	}
}

/*
 * First removes the tasks from tables and names, so that others get their clients; then deletes all devices together.
 */
void dp_do_detach(struct dp *d, const task_id *tasks, size_t n)
{
	struct VEC(struct dp_task *) gone = { 0 };
	struct VEC(int) links = { 0 };
	dp_outcomes_step(d);
	for (size_t i = 0; i < n; i++) {
		drop_waiting(d, &tasks[i]);
		dp_outcomes_end_task(d, &tasks[i]);
		struct dp_task *t = map_del(&d->tasks, tasks[i].s);
		map_put(&d->down, tasks[i].s, d);
		map_del(&d->ended, tasks[i].s);
		dp_touch_named(d, &tasks[i]);
		dns_server_del(d->dns, tasks[i].s);
		if (!t)
			continue;
		touch_wired(d, t);
		touch_zones(d, t);
		vec_push(&gone, t);
	}
	dp_pass(d);
	for (size_t i = 0; i < gone.len; i++)
		for (size_t k = 0; k < gone.data[i]->nets.n; k++)
			vec_push(&links, gone.data[i]->nets.v[k].wire.ifindex);
	/* Programs go with their devices: detaching them first would wait for the kernel once for each. */
	int rc = kern_links_del(d->wire.k, links.data, links.len);
	for (size_t i = 0; i < links.len; i++)
		d->drv->detach_task(d, links.data[i]);
	for (size_t i = 0; i < gone.len; i++) {
		dp_lans_detach(d, gone.data[i]);
		dp_task_free(gone.data[i]);
	}
	for (size_t i = 0; i < n; i++)
		dp_report_task(d, DP_DETACHED, &tasks[i], rc, rc ? "interfaces cannot be deleted" : "");
	vec_fini(&gone);
	vec_fini(&links);
}

static bool is_waited_for(const struct dp *d, const char *host_name)
{
	char name[IFNAMSIZ];
	for (size_t i = 0; i < d->waiting.len; i++) {
		const struct dp_attach *a = d->waiting.data[i].attach;
		for (size_t k = 0; k < a->nets.n; k++) {
			wire_host_name(&d->wire, a->task.s, a->nets.v[k].network.s, name);
			if (strcmp(name, host_name) == 0)
				return true;
		}
	}
	return false;
}

void dp_do_attach_done(struct dp *d)
{
	struct kern_links links = { 0 };
	struct VEC(int) doomed = { 0 };
	d->attach_done = true;
	dp_lans_sweep(d);
	d->reserved.len = 0;
	int rc = kern_links(d->wire.k, &links);
	for (size_t i = 0; i < links.len && !rc; i++) {
		const struct kern_link *l = &links.data[i];
		if (!wire_is_veth(&d->wire, l) || dp_is_wired(d, l->ifindex) || is_waited_for(d, l->name))
			continue;
		vec_push(&doomed, l->ifindex);
	}
	if (!rc)
		rc = kern_links_del(d->wire.k, doomed.data, doomed.len);
	for (size_t i = 0; i < doomed.len; i++)
		d->drv->detach_task(d, doomed.data[i]);
	if (rc)
		log_warn("cannot remove interfaces of tasks that are gone error=%s", mesh_code_text(rc));
	vec_fini(&links);
	vec_fini(&doomed);
	d->dirty = true;
}
