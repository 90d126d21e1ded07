/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/part.h"

#include <sys/socket.h>
#include <sys/syscall.h>

#include "base/os/log.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/nftables/redirect.h"
#include "dataplane/parts/dns/avoid.h"
#include "dataplane/parts/dns/server.h"

struct dns_part {
	struct node *node;
	struct dns_server *server;
	struct map zones; /* network id -> struct dns_zone */
};

/* ---- zones ---------------------------------------------------------------------------------------- */

static size_t task_zones(struct dns_part *self, const struct dp_task *t, struct dns_zone **out, size_t n)
{
	size_t len = 0;
	for (size_t i = 0; i < t->nets.n && len < n; i++) {
		/* Unrelated services share the ingress network: it has no names. */
		struct dns_zone *z = t->nets.v[i].ingress ? NULL : map_get(&self->zones, t->nets.v[i].network.s);
		if (z)
			out[len++] = z;
	}

	for (size_t i = 0; i < t->lans.n && len < n; i++) {
		out[len] = map_get(&self->zones, t->lans.v[i].want.network.s);
		len += out[len] != NULL;
	}
	return len;
}

static struct dns_zone *build_zone(const struct dns_part *self, const struct dp_network *net)
{
	struct node *node = self->node;
	struct VEC(const struct dp_service *) services = { 0 };
	struct VEC(const struct dp_endpoint *) endpoints = { 0 };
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
	CLEAN_FREE struct dp_endpoint *copies = names_avoid(&node->silent, endpoints.data, endpoints.len);
	struct dns_zone *z = dns_zone_new(net, services.data, services.len, endpoints.data, endpoints.len,
	                                  map_get(&self->zones, net->id.s));
	vec_fini(&services);
	vec_fini(&endpoints);
	return z;
}

/* Skips the ingress network, which has no names and the most endpoints. */
static void drop_unseen(struct node *node)
{
	MAP_FOREACH(&node->desired.dirty_nets, e) {
		const struct dp_network *net = map_get(&node->desired.networks, e->key);
		if (net && net->ingress)
			map_del(&node->desired.dirty_nets, e->key);
	}
}

void dns_apply_names(struct dns_part *self)
{
	struct node *node = self->node;
	drop_unseen(node);
	size_t n = 0, max = node->desired.dirty_nets.count;
	if (!max)
		return;

	CLEAN_FREE struct dns_zone **old = xcalloc(max, sizeof(*old)), **new = xcalloc(max, sizeof(*new));
	MAP_FOREACH(&node->desired.dirty_nets, e) {
		const struct dp_network *net = map_get(&node->desired.networks, e->key);
		new[n] = net ? build_zone(self, net) : NULL;
		old[n] = new[n] ? map_put(&self->zones, e->key, new[n]) : map_del(&self->zones, e->key);
		n++;
	}

	dns_server_swap(self->server, old, new, n);
	/* Tasks that were attached before their network had a zone get it now. */
	MAP_FOREACH(&node->tasks, e) {
		struct dp_task *t = e->value;
		struct dns_zone *zones[NETS_MAX];
		bool touched = false;
		for (size_t i = 0; i < t->nets.n; i++)
			touched |= map_has(&node->desired.dirty_nets, t->nets.v[i].network.s);
		for (size_t i = 0; i < t->lans.n; i++)
			touched |= map_has(&node->desired.dirty_nets, t->lans.v[i].want.network.s);
		if (touched)
			dns_server_rescope(self->server, t->id.s, zones, task_zones(self, t, zones, ARRAY_SIZE(zones)));
	}

	for (size_t i = 0; i < n; i++)
		dns_zone_free(old[i]);
	map_fini(&node->desired.dirty_nets);
}

/* ---- the resolver's sockets ----------------------------------------------------------------------- */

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

static int resolver_sockets(struct node *node, const struct dp_attach *a, int ns, int *udp, int *tcp,
                            struct mesh_err *err)
{
	int rc = 0, prev = netns_enter(ns, err);
	if (prev < 0)
		return prev;

	if (!borrow_sockets(node, a, udp, tcp)) {
		if (*udp >= 0)
			close(*udp);
		if (*tcp >= 0)
			close(*tcp);
		rc = dns_sockets_open(udp, tcp, err);
	}
	netns_leave(prev);
	return rc;
}

int dns_attach(struct dns_part *self, const struct dp_attach *a, const struct dp_task *t, int ns, struct mesh_err *err)
{
	struct dns_zone *zones[NETS_MAX];
	int udp, tcp, rc = resolver_sockets(self->node, a, ns, &udp, &tcp, err);
	if (rc)
		return rc;
	dns_server_add(self->server, t->id.s, udp, tcp, &a->nameservers, zones, task_zones(self, t, zones, NETS_MAX));
	dns_server_link(self->server, t->id.s, &a->service, &a->links);
	return 0;
}

void dns_attach_early(struct dns_part *self, const struct dp_attach *a)
{
	struct dns_zone *zones[NETS_MAX];
	size_t n = 0;
	uint16_t port;
	CLEAN_CLOSE int udp = borrow_fd(a->pid, a->dns_udp_fd, SOCK_DGRAM, &port);
	CLEAN_CLOSE int tcp = borrow_fd(a->pid, a->dns_tcp_fd, SOCK_STREAM, &port);
	if (udp < 0 || tcp < 0)
		return;

	for (size_t i = 0; i < a->nets.n && n < NETS_MAX; i++) {
		zones[n] = map_get(&self->zones, a->nets.v[i].network.s);
		n += zones[n] != NULL;
	}

	for (size_t i = 0; i < a->lans.n && n < NETS_MAX; i++) {
		zones[n] = map_get(&self->zones, a->lans.v[i].network.s);
		n += zones[n] != NULL;
	}
	dns_server_add(self->server, a->task.s, TAKE_FD(udp), TAKE_FD(tcp), &a->nameservers, zones, n);
	dns_server_link(self->server, a->task.s, &a->service, &a->links);
}

void dns_reattach(struct dns_part *self, const struct dp_attach *a, const struct dp_task *t)
{
	struct dns_zone *zones[NETS_MAX];
	dns_server_rescope(self->server, t->id.s, zones, task_zones(self, t, zones, NETS_MAX));
	dns_server_link(self->server, t->id.s, &a->service, &a->links);
}

void dns_detach(struct dns_part *self, const task_id *task)
{
	dns_server_del(self->server, task->s);
}

void dns_unknowns_get(struct dns_part *self, struct dns_unknowns *out)
{
	dns_server_unknown(self->server, out);
}

/* A task has asked for the name of a service that sleeps. This runs on the resolver's thread. */
static void on_lookup(void *arg, const service_id *service)
{
	node_report(arg, &(struct dp_report){ .kind = DP_CALLED, .service = *service });
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *others, struct mesh_err *err)
{
	struct dns_part *self = arg;
	(void)others;
	int rc = dns_server_start("/etc/resolv.conf", &self->server, err);
	if (!rc)
		dns_server_wakes(self->server, on_lookup, self->node);
	return rc;
}

static void on_apply(void *arg, struct pass *pass)
{
	(void)pass;
	dns_apply_names(arg);
}

static void on_report(void *arg, struct dp_stats *out)
{
	struct dns_part *self = arg;
	struct dns_stats s;

	dns_server_stats(self->server, &s);
	const struct {
		const char *id, *text;
		uint64_t n;
	} all[] = {
		{ "queries", "Questions of tasks to their resolver.", s.queries },
		{ "answered", "Answered from the names of networks.", s.answered },
		{ "forwarded", "Passed on to other resolvers.", s.forwarded },
		{ "cached", "Answered from earlier answers of other resolvers.", s.cached },
		{ "timeouts", "Tries other resolvers did not answer.", s.timeouts },
		{ "failed", "Questions nobody answered.", s.failed },
		{ "dropped", "Messages that were no questions, or could not be sent.", s.dropped },
	};
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		struct dp_count *c = LIST_ADD(&out->dns);
		*c = (struct dp_count){ xstrdup(all[i].id), xstrdup(all[i].text), all[i].n };
	}
}

static void on_close(void *arg)
{
	struct dns_part *self = arg;
	dns_server_stop(self->server);
	MAP_FOREACH(&self->zones, e)
		dns_zone_free(e->value);
	map_fini(&self->zones);
}

const struct part dns_part = {
	.size = sizeof(struct dns_part),
	.open = on_open,
	.apply[BEFORE_REMOVALS] = on_apply,
	.report = on_report,
	.close = on_close,
};
