/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/part.h"

#include <errno.h>
#include <sys/pidfd.h>
#include <sys/socket.h>

#include "base/os/confined.h"
#include "base/os/log.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/nftables/redirect.h"
#include "dataplane/parts/dns/avoid.h"
#include "dataplane/parts/dns/sockets.h"

struct dns_part {
	struct node *node;
	struct dns_server *server;
	bool removed;
};

/* ---- zones ---------------------------------------------------------------------------------------- */

static struct dns_zone *build_zone(const struct dns_part *self, const struct dp_network *net)
{
	struct node *node = self->node;
	struct VEC(const struct dp_service *) services = { 0 };
	struct VEC(const struct dp_endpoint *) endpoints = { 0 };
	struct VEC(const struct dp_member *) members = { 0 };
	const struct desired_net *on = map_get(&node->desired.by_network, net->id.s);

	if (on) {
		HSET_FOREACH(&on->services, struct dp_service, s)
			vec_push(&services, s);
		HSET_FOREACH(&on->endpoints, struct dp_endpoint, ep) {
			bool gone = desired_is_here(&node->desired, ep) && map_has(&node->down, ep->task.s);
			if (!gone)
				vec_push(&endpoints, ep);
		}
	}
	MAP_FOREACH(&node->desired.members, e) {
		const struct dp_member *m = e->value;
		if (ID_EQ(m->network, net->id))
			vec_push(&members, m);
	}

	CLEAN_FREE struct dp_endpoint *copies = names_avoid(&node->silent, endpoints.data, endpoints.len);
	const struct dns_zone_in in = {
		.net = net,
		.services = services.data,
		.n_services = services.len,
		.endpoints = endpoints.data,
		.n_endpoints = endpoints.len,
		.members = members.data,
		.n_members = members.len,
		.attached = &node->tasks,
		.before = dns_server_zone(self->server, net->id.s),
	};
	struct dns_zone *z = dns_zone_new(&in);
	vec_fini(&members);
	vec_fini(&services);
	vec_fini(&endpoints);
	return z;
}

static void apply_table(struct dns_part *self)
{
	const struct dp_dns *dns = NULL;
	MAP_FOREACH(&self->node->desired.dns, e)
		dns = e->value;
	dns_server_set_table(self->server, dns);
	self->node->desired.dns_dirty = false;
}

/* Unrelated services share the ingress network, so it has no names. */
void dns_apply_names(struct dns_part *self)
{
	struct node *node = self->node;
	if (node->desired.dns_dirty)
		apply_table(self);
	MAP_FOREACH(&node->desired.dirty_nets, e) {
		const struct dp_network *net = map_get(&node->desired.networks, e->key);
		if (!net || !net->ingress)
			dns_server_set_zone(self->server, e->key, net ? build_zone(self, net) : NULL);
	}
	map_fini(&node->desired.dirty_nets);
}

/* ---- rules for host names ------------------------------------------------------------------------- */

void dns_apply_rules(struct dns_part *self)
{
	const struct desired *desired = &self->node->desired;
	struct map held = { 0 }, restricted = { 0 };
	if (!desired->dirty_nets.count)
		return;

	MAP_FOREACH(&desired->services, e) {
		struct dp_service *s = e->value;
		if (s->names.n)
			map_put(&held, s->id.s, self);
		if (s->policy & DP_POLICY_TO)
			map_put(&restricted, s->id.s, self);
	}
	dns_server_set_rules(self->server, &held, &restricted);
}

void dns_set_granter(struct dns_part *self, dns_granter granter, void *arg)
{
	dns_server_set_granter(self->server, granter, arg);
}

/* ---- the resolver's sockets ----------------------------------------------------------------------- */

/* A descriptor of another process, when it is the socket we expect; -1 otherwise. */
static int borrow_fd(pid_t pid, int fd, int type, uint16_t *port)
{
	if (fd < 0)
		return -1;
	CLEAN_CLOSE int pidfd = pidfd_open(pid, 0);
	CLEAN_CLOSE int got = pidfd < 0 ? -1 : pidfd_getfd(pidfd, fd, 0);
	*port = got < 0 ? 0 : dns_socket_port(got, type);
	return *port == DP_DNS_PORT || *port == DNS_PORT ? TAKE_FD(got) : -1;
}

/*
 * Gets the shim's sockets. True if queries to port 53 reach them: because they are bound there, as by a shim from before 0.5.0
 * that still runs, or by a redirect.
 */
static bool borrow_sockets(struct node *node, const struct dp_attach *a, int *udp, int *tcp)
{
	struct mesh_err err = { 0 };
	struct ip_addr at = { .b = { [10] = 0xff, 0xff, 127, 0, 0, 11 } };
	uint16_t port, tcp_port;

	*udp = borrow_fd(a->pid, a->dns_udp_fd, SOCK_DGRAM, &port);
	*tcp = borrow_fd(a->pid, a->dns_tcp_fd, SOCK_STREAM, &tcp_port);
	if (*udp < 0 || *tcp < 0 || port != tcp_port)
		return false;

	int rc = port == DNS_PORT ? 0 : nft_redirect(node->wire.mark, &at, DNS_PORT, port, &err);
	if (rc)
		log_warn("port 53 of a task is the resolver's, its own program cannot have it task=%s reason=\"%s\"",
		         a->task.s, mesh_err_text(&err, rc));
	return !rc;
}

/* keeper gets the process that has the sockets too, or 0. */
static int resolver_sockets(struct dns_part *self, const struct dp_attach *a, int ns, int *udp, int *tcp, pid_t *keeper,
                            struct mesh_err *err)
{
	int rc = 0, prev = netns_enter(ns, err);
	if (prev < 0)
		return prev;

	*keeper = borrow_sockets(self->node, a, udp, tcp) ? a->pid : 0;
	if (!*keeper) {
		if (*udp >= 0)
			close(*udp);
		if (*tcp >= 0)
			close(*tcp);
		rc = dns_sockets_open(udp, tcp, err);
	}
	if (rc == -EADDRINUSE) { /* the resolver may still have the sockets of an earlier task */
		dns_server_settle(self->server);
		rc = dns_sockets_open(udp, tcp, err);
	}
	netns_leave(prev);
	return rc;
}

static struct dns_task task_of(const struct dp_attach *a)
{
	return (struct dns_task){ a->task,
		                  a->service,
		                  &a->nameservers,
		                  &a->links,
		                  .internal = a->internal,
		                  .options = &a->dns_options,
		                  .peer = a->kind == DP_ATTACH_PEER };
}

static void add_network(struct dns_task *task, const network_id *network)
{
	if (task->n_networks < DNS_NETWORKS_MAX)
		task->networks[task->n_networks++] = *network;
}

static void serve(struct dns_part *self, const struct dp_attach *a, const struct dp_task *t, int udp, int tcp,
                  pid_t keeper)
{
	struct dns_task task = task_of(a);
	task.pid = keeper;
	for (size_t i = 0; i < t->nets.n; i++)
		add_network(&task, &t->nets.v[i].network);
	for (size_t i = 0; i < t->lans.n; i++)
		add_network(&task, &t->lans.v[i].want.network);
	dns_server_set_task(self->server, &task, udp, tcp);
}

/* The task gets its names here before its program runs. The leader hears of its start only a moment later. */
static void touch_names(struct desired *desired, const task_id *task)
{
	MAP_FOREACH(&desired->networks, net) {
		const struct dp_endpoint *e = desired_endpoint(desired, task->s, net->key);
		if (e && e->hostname && !e->runs && !ID_EMPTY(e->service))
			map_put(&desired->dirty_nets, net->key, desired);
	}
}

/* Each daemon opens other ports, so the resolver of the last one can answer until the gateway's rules name them. */
static int attach_peer(struct dns_part *self, const struct dp_attach *a, struct dp_task *t, int ns,
                       struct mesh_err *err)
{
	int udp, tcp, prev = netns_enter(ns, err);
	if (prev < 0)
		return prev;

	int rc = dns_sockets_open_any(PEER_RESOLVER, &udp, &tcp, err);
	netns_leave(prev);
	if (rc)
		return rc;
	t->dns_udp_port = dns_socket_chosen_port(udp);
	t->dns_tcp_port = dns_socket_chosen_port(tcp);
	serve(self, a, t, udp, tcp, a->pid);
	return 0;
}

int dns_attach(struct dns_part *self, const struct dp_attach *a, struct dp_task *t, int ns, struct mesh_err *err)
{
	if (a->kind == DP_ATTACH_GATEWAY)
		return 0;
	if (a->kind == DP_ATTACH_PEER)
		return attach_peer(self, a, t, ns, err);

	pid_t keeper;
	int udp, tcp, rc = resolver_sockets(self, a, ns, &udp, &tcp, &keeper, err);
	if (rc)
		return rc;

	serve(self, a, t, udp, tcp, keeper);
	touch_names(&self->node->desired, &a->task);
	return 0;
}

void dns_attach_early(struct dns_part *self, const struct dp_attach *a)
{
	struct dns_task task = task_of(a);
	uint16_t port;
	CLEAN_CLOSE int udp = borrow_fd(a->pid, a->dns_udp_fd, SOCK_DGRAM, &port);
	CLEAN_CLOSE int tcp = borrow_fd(a->pid, a->dns_tcp_fd, SOCK_STREAM, &port);
	if (udp < 0 || tcp < 0)
		return;

	for (size_t i = 0; i < a->nets.n; i++)
		add_network(&task, &a->nets.v[i].network);
	for (size_t i = 0; i < a->lans.n; i++)
		add_network(&task, &a->lans.v[i].network);
	dns_server_set_task(self->server, &task, TAKE_FD(udp), TAKE_FD(tcp));
}

void dns_reattach(struct dns_part *self, const struct dp_attach *a, const struct dp_task *t)
{
	if (a->kind != DP_ATTACH_GATEWAY)
		serve(self, a, t, -1, -1, 0);
}

void dns_detach(struct dns_part *self, const task_id *task)
{
	dns_server_del_task(self->server, task->s);
}

void dns_unknowns_get(struct dns_part *self, struct dns_unknowns *out)
{
	dns_server_unknown(self->server, out);
}

void dns_lookups_get(struct dns_part *self, struct node_lookups *out)
{
	dns_server_lookups(self->server, out);
}

bool dns_asked_name(struct dns_part *self, const service_id *service, const struct ip_addr *addr,
                    char name[DP_NAME_MAX])
{
	return dns_asked_find(dns_server_asked(self->server), service, addr, name);
}

void dns_each_asked(struct dns_part *self, const service_id *service, const struct ip_addr *addr, dns_asked_fn fn,
                    void *arg)
{
	dns_asked_each(dns_server_asked(self->server), service, addr, fn, arg);
}

/* A task has asked for the name of a service that sleeps. This runs on the server's thread. */
static void on_lookup(void *arg, const service_id *service)
{
	node_report(arg, &(struct dp_report){ .kind = DP_CALLED, .service = *service });
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *, struct mesh_err *err)
{
	struct dns_part *self = arg;
	const char *shim = self->node->config.shim;
	const struct dns_server_config config = { "/etc/resolv.conf", on_lookup, self->node,
		                                  self->node->config.run_dir };
	int rc = shim ? confined_use(CONFINED_SHIM, shim, err) : 0;
	return rc ? rc : dns_server_start(&config, &self->server, err);
}

static void before_plan(void *arg, struct pass *)
{
	dns_apply_rules(arg);
}

static void on_apply(void *arg, struct pass *)
{
	dns_apply_names(arg);
}

static void after_reports(void *arg, struct pass *pass)
{
	struct dns_part *self = arg;
	if (pass->swept)
		dns_server_take_over(self->server);
}

static void on_report(void *arg, struct dp_stats *out)
{
	struct dns_part *self = arg;
	static const struct {
		const char *id, *text;
		enum dns_counter counter;
	} all[] = {
		{ "queries", "Questions of tasks to their resolver.", DNS_N_QUERIES },
		{ "answered", "Answered from the names of networks.", DNS_N_ANSWERED },
		{ "forwarded", "Passed on to other resolvers.", DNS_N_FORWARDED },
		{ "cached", "Answered from earlier answers of other resolvers.", DNS_N_CACHED },
		{ "timeouts", "Tries other resolvers did not answer.", DNS_N_TIMEOUTS },
		{ "failed", "Questions nobody answered.", DNS_N_FAILED },
		{ "dropped", "Messages that were no questions, or could not be sent.", DNS_N_DROPPED },
	};
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		struct dp_count *c = LIST_ADD(&out->dns);
		*c = (struct dp_count){ xstrdup(all[i].id), xstrdup(all[i].text),
			                dns_server_count(self->server, all[i].counter) };
	}
}

static void on_remove(void *arg)
{
	struct dns_part *self = arg;
	self->removed = true;
}

static void on_close(void *arg)
{
	struct dns_part *self = arg;
	if (self->removed)
		dns_server_stop(self->server);
	else
		dns_server_leave(self->server);
}

const struct part dns_part = {
	.size = sizeof(struct dns_part),
	.open = on_open,
	.apply[BEFORE_PLAN] = before_plan,
	.apply[BEFORE_REMOVALS] = on_apply,
	.apply[AFTER_REPORTS] = after_reports,
	.report = on_report,
	.remove = on_remove,
	.close = on_close,
};
