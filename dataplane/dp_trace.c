/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reports watched packets, with the names of tasks, services, nodes and networks. */
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "dataplane/dp_int.h"
#include "dataplane/egress/egress.h"

/* ---- names --------------------------------------------------------------------------------------- */

static const char *of_endpoint(const struct dp *d, const struct ip_addr *ip)
{
	char text[IP_ADDR_TEXT_MAX];
	ip_addr_format(ip, text);
	MAP_FOREACH(&d->desired.endpoints, e) {
		const struct dp_endpoint *p = e->value;
		if (p->addr && streq(p->addr, text))
			return p->names.n ? p->names.v[0] : p->task.s;
	}
	return NULL;
}

static const struct dp_service *service_at(const struct dp *d, const struct ip_addr *ip)
{
	char text[IP_ADDR_TEXT_MAX];
	ip_addr_format(ip, text);
	MAP_FOREACH(&d->desired.services, e) {
		const struct dp_service *s = e->value;
		if (s->vip && streq(s->vip, text))
			return s;
	}
	return NULL;
}

static const char *of_node(const struct dp *d, const struct ip_addr *ip)
{
	struct ip_addr name, addr;
	MAP_FOREACH(&d->desired.nodes, e) {
		const struct dp_node *n = e->value;
		if (!underlay_parse(n->addr, &name, &addr) &&
		    (memcmp(ip, &name, sizeof(name)) == 0 || memcmp(ip, &addr, sizeof(addr)) == 0))
			return n->hostname;
	}
	return NULL;
}

static bool is_none(const struct ip_addr *ip)
{
	static const struct ip_addr none;
	return memcmp(ip, &none, sizeof(none)) == 0;
}

/* "web.1" of "web.1.<task id>". */
static char *short_name(const char *name)
{
	size_t n = name ? strlen(name) : 0;
	if (n > MESH_ID_LEN + 1 && name[n - MESH_ID_LEN - 1] == '.')
		n -= MESH_ID_LEN + 1;
	return name ? xstrndup(name, n) : NULL;
}

/* The IPv4 address of the task or service that has ip, if that is an IPv6 address of a network. */
static struct ip_addr ip4_of(const struct dp *d, const struct ip_addr *ip)
{
	struct ip_addr net6, v4;
	MAP_FOREACH(&d->desired.networks, e) {
		const struct dp_network *n = e->value;
		if (!ip_addr_is_v4(ip) && ip_addr_parse_net6(n->subnet6, &net6, NULL) == 0 &&
		    ip_addr_from6(&net6, ip, &v4))
			return v4;
	}
	return *ip;
}

static char *name_of(const struct dp *d, const struct ip_addr *addr)
{
	const char *name;
	if (is_none(addr))
		return NULL;
	struct ip_addr ip = ip4_of(d, addr);
	name = of_endpoint(d, &ip);
	const struct dp_service *service = name ? NULL : service_at(d, &ip);
	if (service)
		name = service->name;
	return short_name(name ? name : of_node(d, &ip));
}

static const struct dp_task *task_of_netns(const struct dp *d, uint64_t netns)
{
	MAP_FOREACH(&d->tasks, e)
		if (netns && ((const struct dp_task *)e->value)->netns == netns)
			return e->value;
	return NULL;
}

static char *place_text(const struct dp_place *p)
{
	char ip[IP_ADDR_TEXT_MAX];
	if (is_none(&p->ip))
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
	return s->protocol == IPPROTO_TCP                                     ? xstrdup("tcp")
	       : s->protocol == IPPROTO_UDP                                   ? xstrdup("udp")
	       : s->protocol == IPPROTO_ICMP || s->protocol == IPPROTO_ICMPV6 ? xstrdup("icmp")
	                                                                      : xasprintf("ip %u", s->protocol);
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

static const char *network_of(const struct dp *d, uint32_t vni)
{
	MAP_FOREACH(&d->desired.networks, e) {
		const struct dp_network *n = e->value;
		/* Of the ingress network some packets are encrypted, others not. */
		if (vni && (n->vni == vni || (n->ingress && (n->vni | DP_VNI_ENCRYPTED) == vni)))
			return n->name;
	}
	return NULL;
}

static void set_names(const struct dp *d, struct dp_event *e, const struct dp_packet *s)
{
	const struct dp_task *t = task_of_netns(d, s->netns);
	const char *network = network_of(d, s->vni);
	e->from_name = t && t->nets.n ? name_of(d, &t->nets.v[0].wire.ip) : name_of(d, &s->from.ip);
	if (t && !e->from_name)
		e->from_name = xstrdup(t->id.s);
	e->to_name = name_of(d, &s->to.ip);
	e->target = name_of(d, is_none(&s->target) && s->netns ? &s->new_to.ip : &s->target);
	e->network = network ? xstrdup(network) : NULL;
	if (!is_none(&s->node)) {
		char ip[IP_ADDR_TEXT_MAX];
		const char *node = of_node(d, &s->node);
		e->peer = xstrdup(node ? node : ip_addr_format(&s->node, ip));
	}
}

static bool is_limited(const struct dp *d, uint32_t ifindex, enum dp_direction direction)
{
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_task *t = e->value;
		for (size_t i = 0; ifindex && t->shaped && t->bits_per_s[direction] && i < t->nets.n; i++)
			if ((uint32_t)t->nets.v[i].wire.ifindex == ifindex)
				return true;
	}
	return false;
}

/* The programs know nothing of queues, or of why a task is in a service's table. */
static void note_settings(const struct dp *d, struct dp_event *e, const struct dp_packet *s)
{
	struct ip_addr to = ip4_of(d, &s->to.ip);
	const struct dp_service *service = *e->new_to ? service_at(d, &to) : NULL;
	if (service && service->near.n)
		strs_add(&e->notes, "near");
	if (is_limited(d, s->ifindex, DP_OUT))
		strs_add(&e->notes, "bandwidth_out");
	if (is_limited(d, s->out_ifindex, DP_IN))
		strs_add(&e->notes, "bandwidth_in");
}

/* The stack translates the packet after the program has passed it. */
static void note_egress(const struct dp *d, struct dp_event *e, const struct dp_packet *s)
{
	char ip[IP_ADDR_TEXT_MAX];
	const struct ip_addr *as = streq(s->verdict, "pass") ? dp_egress_for(d, &s->from.ip, &s->to.ip) : NULL;
	if (!as)
		return;
	CLEAN_FREE char *note = xasprintf("mesh.egress=%s", ip_addr_format(as, ip));
	strs_add(&e->notes, note);
}

static void set_event(const struct dp *d, struct dp_event *e, const struct dp_packet *s, int64_t offset)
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
		                .vni = s->vni,
		                .encrypted = dp_is_encrypted(s->vni) && strcmp(s->reason, "clear") != 0,
		                .length = s->length,
		                .ttl = s->ttl,
		                .watchers = s->watchers };
	if (streq(e->new_from, e->from))
		str_set(&e->new_from, "");
	if (streq(e->new_to, e->to))
		str_set(&e->new_to, "");
	for (size_t i = 0; i < s->n_notes; i++)
		strs_add(&e->notes, s->notes[i]);
	note_settings(d, e, s);
	set_names(d, e, s);
	note_egress(d, e, s);
}

/* ---- watching ------------------------------------------------------------------------------------ */

/* Adds the network namespaces of those tasks in f->from that run here. */
static void add_netns(const struct dp *d, struct dp_filter *f)
{
	MAP_FOREACH(&d->tasks, e) {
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

void dp_do_watch(struct dp *d, unsigned watcher, struct dp_filter *f)
{
	struct mesh_err err = { 0 };
	struct dp_report r = { .kind = DP_EVENTS, .version = watcher };
	int rc;
	add_netns(d, f);
	if (d->drv->watch)
		rc = d->drv->watch(d, watcher, f, &err);
	else
		rc = mesh_fail(&err, MESH_E_UNSUPPORTED,
		               "the %s driver cannot show packets (nft monitor trace on the node can)", d->drv->name);
	if (!rc) {
		d->watchers |= 1u << watcher;
		return;
	}
	r.code = rc;
	snprintf(r.text, sizeof(r.text), "%s", mesh_err_text(&err, rc));
	d->report(d->arg, &r);
}

void dp_do_unwatch(struct dp *d, unsigned watcher)
{
	if (d->watchers & 1u << watcher)
		d->drv->unwatch(d, watcher);
	d->watchers &= ~(1u << watcher);
}

struct reading {
	struct dp *d;
	struct dp_events *events;
	int64_t offset; /* of the wall clock to the monotonic one */
	uint64_t skipped[DP_WATCHERS_MAX];
};

/* In one report: more than a person reads, and not enough to keep the thread from its other work. */
#define EVENTS_MAX 500

static void on_packet(void *arg, const struct dp_packet *s)
{
	struct reading *r = arg;
	if (r->events && r->events->list.n >= EVENTS_MAX) {
		for (unsigned k = 0; k < DP_WATCHERS_MAX; k++)
			r->skipped[k] += s->watchers >> k & 1;
		return;
	}
	if (!r->events)
		r->events = XNEW(struct dp_events);
	set_event(r->d, LIST_ADD(&r->events->list), s, r->offset);
}

static void add_lost(struct reading *r, unsigned watchers, uint64_t n, const char *reason, const char *text)
{
	struct dp_event e = { .watchers = watchers };
	if (!n)
		return;
	if (!r->events)
		r->events = XNEW(struct dp_events);
	dp_event_set_lost(&e, n, reason, text);
	*LIST_ADD(&r->events->list) = e;
}

void dp_read_events(struct dp *d)
{
	struct reading r = { .d = d, .offset = clock_wall_ns() - clock_mono_ns() };
	uint64_t unseen = d->drv->watch_read(d, on_packet, &r);
	add_lost(&r, d->watchers, unseen, "ring", "the programs' ring was full: more packets than this node can show");
	for (unsigned k = 0; k < DP_WATCHERS_MAX; k++)
		add_lost(&r, 1u << k, r.skipped[k], "rate", "more than a node shows of all traces together");
	if (!r.events)
		return;
	struct dp_report rep = { .kind = DP_EVENTS, .events = r.events };
	d->report(d->arg, &rep);
}
