/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/sleep/part.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_packet.h>
#include <net/ethernet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "bpf/abi.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/node/peer.h"
#include "dataplane/parts/trace/part.h"
#include "dataplane/plan/hold.h"
#include "dataplane/node/drops.h"

#define READ_MAX 256 /* packets, before the thread does other things */

struct sleep_part {
	struct node *node;
	struct trace_part *trace;
	struct hold *h; /* NULL: no service has ever slept here */
	int in;         /* packet socket at the other end */
	int64_t at;     /* when to call hold_step(), 0: never */
};

static void on_loss(void *arg, enum hold_loss loss, enum hold_from from, const struct hold_head *p)
{
	static const enum abi_drop reasons[] = { [HOLD_LATE] = DROP_WAKE_LATE,
		                                 [HOLD_FULL] = DROP_WAKE_FULL,
		                                 [HOLD_UNREADY] = DROP_NO_BACKEND };
	static const char *const hooks[] = { [HOLD_OUTSIDE] = "uplink", [HOLD_HOST] = "host", [HOLD_TASK] = "task" };
	struct sleep_part *self = arg;
	struct dp_packet s = { .hook = hooks[from],
		               .verdict = "drop",
		               .reason = drop_words[reasons[loss]].id,
		               .text = drop_words[reasons[loss]].text,
		               .from = { p->src, p->sport },
		               .to = { p->dst, p->dport },
		               .length = ETH_HLEN + p->len,
		               .ethertype = ip_addr_is_v4(&p->dst) ? ETH_P_IP : ETH_P_IPV6,
		               .protocol = p->proto,
		               .tcp = p->tcp };

	trace_dropped(self->trace, &s);
}

/* ---- the device ----------------------------------------------------------------------------------- */

static void mac_of(uint32_t ifindex, uint8_t mac[6])
{
	mac[0] = ABI_HOLD_MAC >> 8;
	mac[1] = ABI_HOLD_MAC & 0xff;
	for (int i = 0; i < 4; i++)
		mac[2 + i] = (uint8_t)(ifindex >> (24 - 8 * i));
}

/* The nft driver says by the next hop's address where a packet came from. */
static int name_way(struct node *node, int ifindex, enum hold_from from, bool six)
{
	struct kern_neigh n = { .ifindex = ifindex, .ip = hold_way(from, six) };
	mac_of(from == HOLD_HOST ? 1 : from == HOLD_TASK ? UINT32_MAX : 0, n.mac);
	struct kern_route r = { .ifindex = ifindex,
		                .dst = n.ip,
		                .prefix = six ? 128 : 32,
		                .protocol = WIRE_PROTOCOL,
		                .has_via = true,
		                .via = n.ip };
	int rc = kern_neigh_set(node->wire.k, &n);
	return rc ? rc : kern_route_set(node->wire.k, &r);
}

static int name_ways(struct node *node, int ifindex)
{
	int rc = 0;
	for (enum hold_from from = HOLD_OUTSIDE; from <= HOLD_TASK && !rc; from++) {
		rc = name_way(node, ifindex, from, false);
		if (!rc && name_way(node, ifindex, from, true))
			log_debug("no IPv6 on the device for packets that wait");
	}
	return rc;
}

static int open_socket(struct sleep_part *self, int far, struct mesh_err *err)
{
	struct sockaddr_ll at = { .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ALL), .sll_ifindex = far };
	CLEAN_CLOSE int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	int rc = fd < 0 || bind(fd, (struct sockaddr *)&at, sizeof(at)) < 0 ? -errno : node_watch_fd(self->node, fd);
	if (rc)
		return mesh_fail(err, rc, "sockets");
	self->in = TAKE_FD(fd);
	return 0;
}

static void open_device(struct sleep_part *self)
{
	struct node *node = self->node;
	struct mesh_err err = { 0 };
	struct kern_link ends[2];
	struct mesh_rng rng;

	int rc = wire_pair(&node->wire, node->wire.hold_name[0], node->wire.hold_name[1], 1500, ends, &err);
	rc = rc ? rc : name_ways(node, ends[0].ifindex);
	rc = rc ? rc : open_socket(self, ends[1].ifindex, &err);
	if (rc) {
		log_warn("packets cannot wake sleeping services error=%s", mesh_err_text(&err, rc));
		return;
	}

	mesh_rng_seed_random(&rng);
	self->h = hold_new(mesh_rng_next(&rng));
	hold_on_loss(self->h, on_loss, self);
	node->holds = true;
	if (node->driver->hold)
		node->driver->hold(node, ends[0].ifindex);
}

/* ---- packets -------------------------------------------------------------------------------------- */

static const struct dp_task *task_at(const struct node *node, const struct ip_addr *ip, int ifindex)
{
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++) {
			const struct wire_iface *w = &t->nets.v[i].wire;
			if ((!ifindex || w->ifindex == ifindex) &&
			    (!ip || memcmp(&w->ip, ip, sizeof(*ip)) == 0 || memcmp(&w->ip6, ip, sizeof(*ip)) == 0))
				return t;
		}
	}
	return NULL;
}

/* The gateway of the VPN routes by the source, and the kernel does not take that from the header of a raw packet. */
static int bind_source(int fd, const struct ip_addr *source)
{
	const int on = 1;
	struct sockaddr_in from = { .sin_family = AF_INET };
	struct sockaddr_in6 from6 = { .sin6_family = AF_INET6 };

	memcpy(&from.sin_addr, source->b + 12, 4);
	memcpy(&from6.sin6_addr, source, 16);
	if (ip_addr_is_v4(source)) {
		if (setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &on, sizeof(on)))
			return -errno;
		return bind(fd, (struct sockaddr *)&from, sizeof(from)) ? -errno : 0;
	}
	if (setsockopt(fd, IPPROTO_IPV6, IPV6_FREEBIND, &on, sizeof(on)))
		return -errno;
	return bind(fd, (struct sockaddr *)&from6, sizeof(from6)) ? -errno : 0;
}

/* Sends a packet from the network namespace that we are in. of_peer: its source is a peer of the VPN. */
static int send_here(const struct hold_op *op, bool of_peer)
{
	bool six = !ip_addr_is_v4(&op->to);
	struct sockaddr_in to = { .sin_family = AF_INET };
	struct sockaddr_in6 to6 = { .sin6_family = AF_INET6 };

	memcpy(&to.sin_addr, op->to.b + 12, 4);
	memcpy(&to6.sin6_addr, &op->to, 16);
	CLEAN_CLOSE int fd = socket(six ? AF_INET6 : AF_INET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_RAW);
	if (fd < 0)
		return -errno;
	int rc = of_peer ? bind_source(fd, &op->client) : 0;
	if (rc)
		return rc;

	const struct sockaddr *addr = six ? (struct sockaddr *)&to6 : (struct sockaddr *)&to;
	socklen_t size = six ? sizeof(to6) : sizeof(to);
	return sendto(fd, op->packet, op->len, 0, addr, size) < 0 ? -errno : 0;
}

/* Sends a packet from inside a task's network namespace. */
static int send_inside(const struct dp_task *t, const struct hold_op *op)
{
	CLEAN_CLOSE int ns = netns_open(t->pid, NULL);
	int prev = ns < 0 ? ns : netns_enter(ns, NULL);
	if (prev < 0)
		return prev;
	int rc = send_here(op, t->kind == DP_ATTACH_PEER);
	netns_leave(prev);
	return rc;
}

static int send_packet(struct node *node, const struct hold_op *op)
{
	if (op->from != HOLD_TASK)
		return send_here(op, false);
	const struct dp_task *t = task_at(node, &op->client, 0);
	return t ? send_inside(t, op) : -ESRCH;
}

static const struct dp_service *service_of(const struct node *node, uint64_t key)
{
	MAP_FOREACH(&node->desired.services, e)
		if (plan_text_key(e->key) == key)
			return e->value;
	return NULL;
}

static void call(struct node *node, uint64_t service)
{
	const struct dp_service *s = service_of(node, service);
	if (s)
		node_report(node, &(struct dp_report){ .kind = DP_CALLED, .service = s->id });
}

static void run_ops(struct node *node, struct hold_ops *ops)
{
	for (size_t i = 0; i < ops->len; i++) {
		int rc = 0;
		if (ops->data[i].kind == HOLD_CALL)
			call(node, ops->data[i].service);
		else
			rc = send_packet(node, &ops->data[i]);
		if (rc)
			log_debug("cannot send a packet on that waited error=%s", mesh_code_text(rc));
	}
	hold_ops_fini(ops);
}

static const struct item *item_at(const struct node *node, uint64_t service)
{
	struct item like = { .kind = ITEM_SERVICE, .svc.key = service };
	return plan_table_get(&node->have, &like);
}

static bool sends_packets_here(const struct item *svc)
{
	return svc->svc.wake || svc->svc.refuses;
}

/* The service that a packet is for; NULL: none that sleeps or refuses. */
static const struct item *dialled(const struct node *node, const struct hold_head *p)
{
	struct item like = { .kind = ITEM_VIP, .addr.b = { [10] = 0xff, [11] = 0xff } };
	memcpy(like.addr.b + 12, p->dst.b + 12, 4); /* also ends the service's IPv6 address */
	const struct item *vip = plan_table_get(&node->have, &like);
	like.kind = ITEM_FORMER;
	vip = vip ? vip : plan_table_get(&node->have, &like);
	if (vip && !ip_addr_is_v4(&p->dst) && memcmp(&vip->addr6, &p->dst, sizeof(p->dst)) != 0)
		vip = NULL;
	like = (struct item){ .kind = ITEM_PORT, .port = { .proto = p->proto, .published = p->dport } };
	const struct item *port = vip ? NULL : plan_table_get(&node->have, &like);
	const struct item *svc =
		vip || port ? item_at(node, vip ? vip->service : plan_port_service(&port->port, &p->dst)) : NULL;
	const struct ebpf_split_range *range = svc && port ? plan_range_of(svc, &p->src) : NULL;
	if (range && range->sleeper)
		svc = item_at(node, range->sleeper);
	return svc && sends_packets_here(svc) ? svc : NULL;
}

static bool serves(void *arg, uint64_t service)
{
	const struct item *svc = item_at(arg, service);
	for (size_t i = 0; svc && i < svc->backends.len; i++)
		if (svc->backends.data[i].state == DP_SERVING && !svc->backends.data[i].spare)
			return true;
	return !svc;
}

static bool drains(const struct item *svc)
{
	for (size_t i = 0; i < svc->backends.len; i++)
		if (svc->backends.data[i].state == DP_DRAINING || svc->backends.data[i].spare)
			return true;
	return false;
}

static enum hold_from from_of(const struct node *node, const uint8_t *frame)
{
	uint32_t in = (uint32_t)frame[2] << 24 | (uint32_t)frame[3] << 16 | (uint32_t)frame[4] << 8 | frame[5];
	if (in == 1)
		return HOLD_HOST;
	return in == UINT32_MAX || (in && task_at(node, NULL, (int)in)) ? HOLD_TASK : HOLD_OUTSIDE;
}

static void read_packets(struct sleep_part *self)
{
	struct node *node = self->node;
	uint8_t frame[ETH_HLEN + HOLD_PACKET_MAX];
	struct hold_ops ops = { 0 };
	int64_t now = clock_mono_ns();

	for (int i = 0; i < READ_MAX; i++) {
		ssize_t n = recv(self->in, frame, sizeof(frame), MSG_TRUNC);
		struct hold_head head;
		if (n < 0)
			break;
		if (n <= ETH_HLEN || n > (ssize_t)sizeof(frame) || frame[0] != ABI_HOLD_MAC >> 8 ||
		    frame[1] != (ABI_HOLD_MAC & 0xff) || !hold_parse(frame + ETH_HLEN, (size_t)n - ETH_HLEN, &head))
			continue;
		const struct item *svc = dialled(node, &head);
		if (!svc)
			continue;
		struct hold_packet p = { .ip = frame + ETH_HLEN,
			                 .len = (size_t)n - ETH_HLEN,
			                 .from = from_of(node, frame),
			                 .service = svc->svc.key,
			                 .at_once = svc->svc.wake == DP_WAKE_SYN,
			                 .serves = serves(node, svc->svc.key),
			                 .drains = drains(svc),
			                 .refuses = svc->svc.refuses };
		if (p.refuses && !p.serves)
			++*node_unready_count(node, p.service, true);
		hold_take(self->h, &p, now, &ops);
	}
	run_ops(node, &ops);
}

/* ---- others ask ----------------------------------------------------------------------------------- */

/* Does a packet wait for the endpoint's service, or for one whose split names that? */
static bool awaited(const struct sleep_part *self, const struct dp_endpoint *e)
{
	char key[DESIRED_KEY_MAX];
	if (!self->h)
		return false;

	snprintf(key, sizeof(key), "t %s/%s", e->service.s, e->network.s);
	const struct desired_entry *splits = desired_entry(&self->node->desired, key);
	for (size_t i = 0; splits && i < splits->n; i++) {
		const struct dp_service *s = splits->by[i];
		if (hold_waiting(self->h, plan_service_key(&s->id, &s->network)))
			return true;
	}
	return hold_waiting(self->h, plan_service_key(&e->service, &e->network));
}

bool sleep_takes(const struct sleep_part *self, const struct dp_task *t)
{
	bool sleeps = false;
	for (size_t i = 0; i < t->nets.n; i++) {
		const struct dp_endpoint *e = peer_endpoint(self->node, &t->id, &t->nets.v[i].network);
		const struct item *svc = e ? item_at(self->node, plan_service_key(&e->service, &e->network)) : NULL;
		if (e && awaited(self, e))
			return false;
		sleeps |= svc && svc->svc.wake;
	}
	return sleeps;
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *others, struct mesh_err *)
{
	struct sleep_part *self = arg;
	self->trace = others->trace;
	return 0;
}

static void on_before_tables(void *arg, struct pass *pass)
{
	struct sleep_part *self = arg;
	VEC_EACH(&pass->ops, const struct plan_op, op)
		if (!self->h && !op->del && op->item->kind == ITEM_SERVICE && sends_packets_here(op->item))
			open_device(self);
}

static void on_after_reports(void *arg, struct pass *)
{
	struct sleep_part *self = arg;
	struct node *node = self->node;
	struct hold_ops ops = { 0 };
	if (!self->at)
		return;

	hold_release(self->h, serves, node, &ops);
	run_ops(node, &ops);
}

static int64_t on_due(void *arg)
{
	struct sleep_part *self = arg;
	return self->at;
}

static void on_poll(void *arg, const struct turn *turn)
{
	struct sleep_part *self = arg;
	struct hold_ops ops = { 0 };
	bool arrived = self->h && turn_has(turn, self->in);
	if (!arrived && (!self->at || turn->now < self->at))
		return;

	if (arrived)
		read_packets(self);
	self->at = hold_step(self->h, clock_mono_ns(), &ops);
	run_ops(self->node, &ops);
}

static void on_report(void *arg, struct dp_stats *out)
{
	struct sleep_part *self = arg;
	struct hold_counts c = self->h ? hold_counts(self->h) : (struct hold_counts){ 0 };
	drops_add(out, DROP_WAKE_LATE, c.refused);
	drops_add(out, DROP_WAKE_FULL, c.full);
	if (c.unready)
		drops_add(out, DROP_NO_BACKEND, c.unready);

	MAP_FOREACH(&self->node->unready, e)
		if (!item_at(self->node, strtoull(e->key, NULL, 16)))
			free(map_del(&self->node->unready, e->key));
}

static void on_remove(void *arg)
{
	struct sleep_part *self = arg;
	struct node *node = self->node;
	struct kern_link l;
	if (kern_link_get(node->wire.k, node->wire.hold_name[0], &l) == 0 &&
	    kern_links_del(node->wire.k, &l.ifindex, 1) != 0)
		log_warn("cannot remove a device name=%s", l.name);
}

static void on_close(void *arg)
{
	struct sleep_part *self = arg;
	if (!self->h)
		return;
	close(self->in);
	hold_free(self->h);
}

const struct part sleep_part = {
	.size = sizeof(struct sleep_part),
	.open = on_open,
	.apply[BEFORE_TABLES] = on_before_tables,
	.apply[AFTER_REPORTS] = on_after_reports,
	.due = on_due,
	.poll = on_poll,
	.report = on_report,
	.remove = on_remove,
	.close = on_close,
};
