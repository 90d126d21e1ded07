/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/trace/part.h"

#include <net/if.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>

#include "base/os/clock.h"
#include "bpf/abi.h"
#include "dataplane/node/peer.h"
#include "dataplane/parts/dns/part.h"
#include "dataplane/parts/egress/part.h"
#include "dataplane/parts/trace/counted.h"

#define EVENTS_EVERY_NS (50 * NS_PER_MS)
#define COUNTERS_EVERY_NS (500 * NS_PER_MS)
/* In one report: more than a person reads, and not enough to keep the thread from its other work. */
#define EVENTS_MAX 500

struct trace_part {
	struct node *node;
	const struct egress_part *egress;
	struct dns_part *dns;
	unsigned watchers; /* bits */
	struct dp_filter filters[DP_WATCHERS_MAX];
	struct dp_events events;           /* for the next report */
	uint64_t skipped[DP_WATCHERS_MAX]; /* events that had no room in it */
	struct dp_stats counters;          /* the last reading, with a driver that cannot show packets */
	int64_t counters_at;               /* when the next one is due */
};

/* ---- names ---------------------------------------------------------------------------------------- */

static const char *of_endpoint(const struct node *node, const struct ip_addr *ip)
{
	char text[IP_ADDR_TEXT_MAX], key[DESIRED_KEY_MAX];
	ip_addr_format(ip, text);
	MAP_FOREACH(&node->desired.by_network, net) {
		snprintf(key, sizeof(key), "e %s %s", net->key, text);
		const struct desired_entry *entry = desired_entry(&node->desired, key);
		const struct dp_endpoint *p = entry ? entry->by[0] : NULL;
		if (p)
			return p->names.n ? p->names.v[0] : p->task.s;
	}
	return NULL;
}

static const struct dp_service *service_at(const struct node *node, const struct ip_addr *ip)
{
	char text[IP_ADDR_TEXT_MAX];
	ip_addr_format(ip, text);
	MAP_FOREACH(&node->desired.services, e) {
		const struct dp_service *s = e->value;
		if (s->vip && streq(s->vip, text))
			return s;
	}
	return NULL;
}

static const char *of_node(const struct node *node, const struct ip_addr *ip)
{
	struct ip_addr name, addr;
	MAP_FOREACH(&node->desired.nodes, e) {
		const struct dp_node *n = e->value;
		if (!underlay_parse(n->addr, &name, &addr) &&
		    (memcmp(ip, &name, sizeof(name)) == 0 || memcmp(ip, &addr, sizeof(addr)) == 0))
			return n->hostname;
	}
	return NULL;
}

/* The IPv4 address of the task or service that has ip, if that is an IPv6 address of a network. */
static struct ip_addr ip4_of(const struct node *node, const struct ip_addr *ip)
{
	struct ip_addr net6, v4;
	MAP_FOREACH(&node->desired.networks, e) {
		const struct dp_network *n = e->value;
		if (!ip_addr_is_v4(ip) && ip_addr_parse_net6(n->subnet6, &net6, NULL) == 0 &&
		    ip_addr_from6(&net6, ip, &v4))
			return v4;
	}
	return *ip;
}

static char *name_of(const struct node *node, const struct ip_addr *addr)
{
	const char *name;
	if (ip_addr_is_none(addr))
		return NULL;

	struct ip_addr ip = ip4_of(node, addr);
	name = of_endpoint(node, &ip);
	const struct dp_service *service = name ? NULL : service_at(node, &ip);
	if (service)
		name = service->name;
	return peer_short_name(name ? name : of_node(node, &ip));
}

static const struct dp_task *task_of_netns(const struct node *node, uint64_t netns)
{
	MAP_FOREACH(&node->tasks, e)
		if (netns && ((const struct dp_task *)e->value)->netns == netns)
			return e->value;
	return NULL;
}

/* Returns the name of the task behind the device, or NULL. */
static char *name_at_device(const struct node *node, uint32_t ifindex)
{
	const struct wire_iface *w = ifindex ? node_iface(node, (int)ifindex) : NULL;
	return w ? name_of(node, &w->ip) : NULL;
}

static char *place_text(const struct dp_place *p)
{
	char ip[IP_ADDR_TEXT_MAX];
	if (ip_addr_is_none(&p->ip))
		return xstrdup("");
	ip_addr_format(&p->ip, ip);
	return !p->port ? xstrdup(ip) : xasprintf(ip_addr_is_v4(&p->ip) ? "%s:%u" : "[%s]:%u", ip, p->port);
}

static char *protocol_text(const struct dp_packet *s)
{
	switch (s->ethertype) {
	case 0x0806:
		return xstrdup("arp");
	case 0x86dd:
	case 0x0800:
		break;
	default:
		return xasprintf("0x%04x", s->ethertype);
	}
	if (s->protocol == IPPROTO_TCP || s->protocol == IPPROTO_UDP || s->protocol == IPPROTO_SCTP)
		return xstrdup(plan_proto_text(s->protocol));
	if (s->protocol == IPPROTO_ICMP || s->protocol == IPPROTO_ICMPV6)
		return xstrdup("icmp");
	return xasprintf("ip %u", s->protocol);
}

static char *flags_text(uint8_t tcp)
{
	static const char *const names[] = { "FIN", "SYN", "RST", "PSH", "ACK", "URG" };
	struct buf b = { 0 };
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		if (tcp & 1u << i)
			buf_printf(&b, "%s%s", b.len ? " " : "", names[i]);
	return buf_take_str(&b);
}

static char *device_text(uint32_t ifindex)
{
	char name[IF_NAMESIZE];
	return !ifindex ? NULL : if_indextoname(ifindex, name) ? xstrdup(name) : xasprintf("%u", ifindex);
}

static const char *network_of(const struct node *node, uint32_t vni)
{
	MAP_FOREACH(&node->desired.networks, e) {
		const struct dp_network *n = e->value;
		/* Of the ingress network some packets are encrypted, others not. */
		if (vni && (n->vni == vni || (n->ingress && (n->vni | DP_VNI_ENCRYPTED) == vni)))
			return n->name;
	}
	return NULL;
}

static void set_names(const struct node *node, struct dp_event *e, const struct dp_packet *s)
{
	const struct dp_task *t = task_of_netns(node, s->netns);
	const char *network = network_of(node, s->vni & ~ABI_BY_WIREGUARD);

	e->from_name = t && t->nets.n ? name_of(node, &t->nets.v[0].wire.ip) : name_of(node, &s->from.ip);
	if (t && !e->from_name)
		e->from_name = xstrdup(t->id.s);
	if (!e->from_name && *s->reason) /* The source of a dropped packet may be link-local, or missing. */
		e->from_name = name_at_device(node, s->ifindex);
	e->to_name = name_of(node, &s->to.ip);
	e->target = name_of(node, ip_addr_is_none(&s->target) && s->netns ? &s->new_to.ip : &s->target);
	e->network = network ? xstrdup(network) : NULL;
	if (!ip_addr_is_none(&s->node)) {
		char ip[IP_ADDR_TEXT_MAX];
		const char *name = of_node(node, &s->node);
		e->peer = xstrdup(name ? name : ip_addr_format(&s->node, ip));
	}
}

static bool is_limited(const struct node *node, uint32_t ifindex, enum dp_direction direction)
{
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		for (size_t i = 0; ifindex && t->shaped && t->bits_per_s[direction] && i < t->nets.n; i++)
			if ((uint32_t)t->nets.v[i].wire.ifindex == ifindex)
				return true;
	}
	return false;
}

/* Is the task at this address weighted by its load? */
static bool is_weighted(const struct node *node, const struct ip_addr *ip)
{
	char text[IP_ADDR_TEXT_MAX];
	ip_addr_format(ip, text);
	DESIRED_EACH_ENDPOINT(&node->desired, ep) {
		if (ep->weight && streq(ep->addr, text))
			return true;
	}
	return false;
}

/* The programs know nothing of queues, or of why a task is in a service's table. */
static void note_settings(const struct node *node, struct dp_event *e, const struct dp_packet *s)
{
	struct ip_addr to = ip4_of(node, &s->to.ip);
	const struct dp_service *service = *e->new_to ? service_at(node, &to) : NULL;
	if (service && service->near.n)
		strs_add(&e->notes, "near");
	struct ip_addr chosen = ip4_of(node, ip_addr_is_none(&s->target) ? &s->new_to.ip : &s->target);
	if ((service || s->tcp == TH_SYN) && is_weighted(node, &chosen))
		strs_add(&e->notes, "by_load");
	if (is_limited(node, s->ifindex, DP_OUT))
		strs_add(&e->notes, "bandwidth_out");
	if (is_limited(node, s->out_ifindex, DP_IN))
		strs_add(&e->notes, "bandwidth_in");
}

/* The stack translates the packet after the program has passed it. */
static void note_egress(const struct trace_part *self, struct dp_event *e, const struct dp_packet *s)
{
	char ip[IP_ADDR_TEXT_MAX];
	const struct ip_addr *as =
		streq(s->verdict, "pass") ? egress_source(self->egress, &s->from.ip, &s->to.ip) : NULL;
	if (!as)
		return;
	CLEAN_FREE char *note = xasprintf("mesh.egress=%s", ip_addr_format(as, ip));
	strs_add(&e->notes, note);
}

static void set_host(const struct trace_part *self, struct dp_event *e, const struct dp_packet *s)
{
	const struct dp_task *t = *s->reason ? peer_task_here(self->node, &s->from.ip) : NULL;
	char name[DP_NAME_MAX];

	if (t && dns_asked_name(self->dns, &t->service, &s->to.ip, name))
		e->to_host = xstrdup(name);
}

static void set_event(const struct trace_part *self, struct dp_event *e, const struct dp_packet *s, int64_t offset)
{
	*e = (struct dp_event){ .time = (int64_t)s->mono_ns + offset,
		                .hook = xstrdup(s->hook),
		                .verdict = xstrdup(s->verdict),
		                .reason = xstrdup(s->reason),
		                .text = xstrdup(s->text),
		                .protocol = protocol_text(s),
		                .flags = flags_text(s->tcp),
		                .from = place_text(&s->from),
		                .to = place_text(&s->to),
		                .new_from = place_text(&s->new_from),
		                .new_to = place_text(&s->new_to),
		                .device = device_text(s->ifindex),
		                .out_device = device_text(s->out_ifindex),
		                .vni = s->vni & ~ABI_BY_WIREGUARD,
		                .encrypted = ((s->vni & ABI_BY_WIREGUARD) || dp_is_encrypted(s->vni)) &&
		                             strcmp(s->reason, "clear") != 0,
		                .length = s->length,
		                .ttl = s->ttl,
		                .watchers = s->watchers };
	if (streq(e->new_from, e->from))
		str_set(&e->new_from, "");
	if (streq(e->new_to, e->to))
		str_set(&e->new_to, "");
	for (size_t i = 0; i < s->n_notes; i++)
		strs_add(&e->notes, s->notes[i]);
	note_settings(self->node, e, s);
	set_names(self->node, e, s);
	set_host(self, e, s);
	note_egress(self, e, s);
}

/* ---- watching ------------------------------------------------------------------------------------- */

/* Adds the network namespaces of those tasks in f->from that run here. */
static void add_netns(const struct node *node, struct dp_filter *f)
{
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		bool is_from = false;
		for (size_t i = 0; i < t->nets.n; i++)
			for (size_t k = 0; k < f->from.len; k++)
				is_from |=
					memcmp(&t->nets.v[i].wire.ip, &f->from.data[k].ip, sizeof(struct ip_addr)) == 0;
		uint64_t cookie = is_from ? t->netns : 0;
		if (cookie)
			vec_push(&f->netns, cookie);
	}
}

static void on_packet(void *arg, const struct dp_packet *s)
{
	struct trace_part *self = arg;

	if (self->events.list.n < EVENTS_MAX) {
		set_event(self, LIST_ADD(&self->events.list), s, clock_wall_ns() - clock_mono_ns());
		return;
	}
	for (unsigned k = 0; k < DP_WATCHERS_MAX; k++)
		self->skipped[k] += s->watchers >> k & 1;
}

void trace_dropped(struct trace_part *self, struct dp_packet *s)
{
	for (unsigned k = 0; self->watchers >> k; k++)
		if (dp_filter_has_drop(&self->filters[k], s->protocol, &s->from, &s->to))
			s->watchers |= 1u << k;
	if (!s->watchers)
		return;

	s->mono_ns = (uint64_t)clock_mono_ns();
	on_packet(self, s);
}

static void read_counters(struct trace_part *self)
{
	struct node *node = self->node;
	struct dp_stats now = { .time = clock_wall_ns() };

	node->driver->stats(node, &now);
	MAP_FOREACH(&node->desired.services, e) {
		const struct dp_service *s = e->value;
		uint64_t refused = node->driver->refused(node, plan_service_key(&s->id, &s->network));
		if (refused)
			*LIST_ADD(&now.services) = (struct dp_service_stats){ .id = s->id,
				                                              .name = xstrdup(s->name),
				                                              .network = xstrdup(s->network.s),
				                                              .refused = refused };
	}

	if (self->watchers)
		counted_events(&self->counters, &now, self->watchers, &self->events);
	sch_clear(&dp_stats_schema, &self->counters);
	self->counters = now;
	self->counters_at = clock_mono_ns() + COUNTERS_EVERY_NS;
}

static void add_lost(struct trace_part *self, unsigned watchers, uint64_t n, const char *reason, const char *text)
{
	struct dp_event e = { .watchers = watchers };
	if (!n)
		return;
	dp_event_set_lost(&e, n, reason, text);
	*LIST_ADD(&self->events.list) = e;
}

static void report_events(struct trace_part *self)
{
	for (unsigned k = 0; k < DP_WATCHERS_MAX; k++)
		add_lost(self, 1u << k, self->skipped[k], "rate", "more than a node shows of all traces together");
	memset(self->skipped, 0, sizeof(self->skipped));
	if (!self->events.list.n)
		return;

	struct dp_report r = { .kind = DP_EVENTS, .events = xmemdup(&self->events, sizeof(self->events)) };
	self->events = (struct dp_events){ 0 };
	node_report(self->node, &r);
}

static int start_watching(struct trace_part *self, unsigned watcher, const struct dp_filter *f, struct mesh_err *err)
{
	struct node *node = self->node;

	if (node->driver->watch)
		return node->driver->watch(node, watcher, f, err);
	if (f->packets || !f->drops)
		return mesh_fail(
			err, MESH_E_UNSUPPORTED,
			"the %s driver cannot show packets (nft monitor trace on the node can); meshctl drops -f "
			"shows how many it drops",
			node->driver->name);

	read_counters(self); /* The new watcher's counts begin here. */
	return 0;
}

void trace_watch(struct trace_part *self, unsigned watcher, struct dp_filter *f)
{
	struct mesh_err err = { 0 };

	add_netns(self->node, f);
	int rc = start_watching(self, watcher, f, &err);
	if (rc) {
		struct dp_report r = { .kind = DP_EVENTS, .version = watcher, .code = rc };
		snprintf(r.text, sizeof(r.text), "%s", mesh_err_text(&err, rc));
		node_report(self->node, &r);
		return;
	}

	self->watchers |= 1u << watcher;
	dp_filter_fini(&self->filters[watcher]);
	self->filters[watcher] = *f;
	*f = (struct dp_filter){ 0 };
}

void trace_unwatch(struct trace_part *self, unsigned watcher)
{
	unsigned bit = 1u << watcher;

	if ((self->watchers & bit) && self->node->driver->unwatch)
		self->node->driver->unwatch(self->node, watcher);
	self->watchers &= ~bit;
	dp_filter_fini(&self->filters[watcher]);
	self->filters[watcher] = (struct dp_filter){ 0 };

	/* The next watcher with this number must not get these. */
	self->skipped[watcher] = 0;
	LIST_EACH(&self->events.list, struct dp_event, e)
		e->watchers &= ~bit;
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *others, struct mesh_err *)
{
	struct trace_part *self = arg;
	self->egress = others->egress;
	self->dns = others->dns;
	return 0;
}

static int64_t on_due(void *arg)
{
	struct trace_part *self = arg;
	return self->watchers ? clock_mono_ns() + EVENTS_EVERY_NS : 0;
}

static void on_poll(void *arg, const struct turn *turn)
{
	struct trace_part *self = arg;
	struct node *node = self->node;
	if (!self->watchers)
		return;

	if (node->driver->watch_read)
		add_lost(self, self->watchers, node->driver->watch_read(node, on_packet, self), "ring",
		         "the programs' ring was full: more packets than this node can show");
	else if (turn->now >= self->counters_at)
		read_counters(self);
	report_events(self);
}

static void on_close(void *arg)
{
	struct trace_part *self = arg;

	for (unsigned k = 0; k < DP_WATCHERS_MAX; k++)
		dp_filter_fini(&self->filters[k]);
	sch_clear(&dp_events_schema, &self->events);
	sch_clear(&dp_stats_schema, &self->counters);
}

const struct part trace_part = {
	.size = sizeof(struct trace_part),
	.open = on_open,
	.due = on_due,
	.poll = on_poll,
	.close = on_close,
};
