/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a published port leads to on each address. Of two that ask for the same, the oldest service keeps it. */
#include <netinet/in.h>

#include "dataplane/plan/plan.h"

struct build {
	struct plan_run *w;
	struct item *it;
	const char *first;    /* who got the port first, for messages; NULL: nobody has */
	const char *listener; /* the process of the host that has the port on one of its addresses; NULL: none */
};

static bool port_valid(const struct dp_port *p)
{
	bool carried = p->protocol == IPPROTO_TCP || p->protocol == IPPROTO_UDP ||
	               (p->protocol == IPPROTO_SCTP && p->published == p->target);
	return carried && p->published && p->published <= 65535 && p->target && p->target <= 65535;
}

/* Records that who asked for the port. Returns is_free. */
static bool claim(struct build *b, bool is_free, const char *who)
{
	const struct ebpf_port *p = &b->it->port;
	if (!is_free)
		plan_problem(b->w, "port %u/%s of %s: published twice, the first keeps it", p->published,
		             plan_proto_text(p->proto), who);
	b->first = b->first ? b->first : who;
	return is_free;
}

static const struct ebpf_bound *bound_at(const struct ebpf_port *p, const struct ip_addr *at)
{
	for (size_t i = 0; i < p->n_bound; i++)
		if (memcmp(&p->bound[i].at, at, sizeof(*at)) == 0)
			return &p->bound[i];
	return NULL;
}

uint64_t plan_port_service(const struct ebpf_port *p, const struct ip_addr *at)
{
	const struct ebpf_bound *b = bound_at(p, at);
	return b ? b->service : p->only4 && !ip_addr_is_v4(at) ? 0 : p->service;
}

static void find_listener(struct build *b, const struct str_list *addresses)
{
	const struct plan_in *in = b->w->in;
	if (in->taken && !b->listener)
		b->listener = in->taken(in->arg, b->it->port.proto, b->it->port.published, addresses);
}

/* address: NULL for all. */
static void add_address(struct build *b, const struct dp_service *s, const struct dp_port *from, const char *address)
{
	const char *name = s->name ? s->name : s->id.s;
	struct ebpf_bound x = { .service = plan_service_key(&s->id, &s->network), .target = (uint16_t)from->target };
	struct ebpf_port *p = &b->it->port;
	if (!address || streq(address, DP_ALL_IPV4)) {
		if (!claim(b, !p->service, name))
			return;
		p->service = x.service;
		p->target = x.target;
		p->only4 = address != NULL;
	} else if (ip_addr_parse(address, &x.at, NULL) != 0 || ip_addr_is_none(&x.at)) {
		plan_problem(b->w, "port %u of service '%s': bad address '%s'", from->published, name, address);
	} else if (claim(b, !bound_at(p, &x.at), name)) {
		vec_push(&b->it->bound, x);
		p->bound = b->it->bound.data;
		p->n_bound = b->it->bound.len;
	}
}

static void add_service(struct build *b, const struct dp_service *s, const struct dp_port *p)
{
	const struct dp_network *net = map_get(&b->w->in->desired->networks, s->network.s);
	if (!net || !plan_vni(b->w->in, net))
		return;
	if (!port_valid(p)) {
		plan_problem(b->w, "port %u of service '%s': only TCP and UDP can lead to another port", p->published,
		             s->name ? s->name : s->id.s);
		return;
	}
	find_listener(b, p->addresses.n || plan_has_bound_port(s) ? &p->addresses : &s->addresses);
	if (!p->addresses.n)
		add_address(b, s, p, NULL);
	for (size_t i = 0; i < p->addresses.n; i++)
		add_address(b, s, p, p->addresses.v[i]);
}

static void add_task(struct build *b, const struct plan_host_port *hp)
{
	struct ebpf_port *p = &b->it->port;
	if (!port_valid(&hp->port)) {
		plan_problem(b->w, "port %u: only TCP and UDP can lead to another port", hp->port.published);
		return;
	}
	char all4[] = DP_ALL_IPV4, *address = all4;
	find_listener(b, &(struct str_list){ .v = &address, .n = hp->only4 });
	/* A container may name a port once for each protocol. */
	if (p->host_mode && p->vni == hp->vni && p->target == hp->port.target &&
	    !memcmp(&p->ip, &hp->ip, sizeof(p->ip))) {
		p->only4 &= hp->only4;
	} else if (claim(b, !p->service && !p->host_mode, "a task")) {
		p->host_mode = true;
		p->target = (uint16_t)hp->port.target;
		p->vni = hp->vni;
		p->ip = hp->ip;
		p->only4 = hp->only4;
	}
}

/* Is the port published already? Then it was here before the process that listens on it now. */
static bool in_force(const struct plan_in *in, const struct item *it)
{
	const struct item *have = in->have ? plan_table_get(in->have, it) : NULL;
	return have && !have->port.closed_here;
}

/* A port that is closed here stays in the tables: tasks of this node serve it for other nodes. */
static void check_host(struct build *b)
{
	const struct plan_in *in = b->w->in;
	struct ebpf_port *p = &b->it->port;
	const char *process = b->listener;
	if (!process)
		return;
	p->closed_here = !in_force(in, b->it);
	plan_problem(b->w, "port %u/%s of %s: %s %s", p->published, plan_proto_text(p->proto), b->first,
	             *process ? process : "the host",
	             p->closed_here ? "listens on it already: not published on this node"
	                            : "began to listen on it, but it is published and keeps it");
}

struct item *plan_port_item(struct plan_run *w, int protocol, uint32_t published)
{
	const struct plan_in *in = w->in;
	const struct desired_entry *entry = desired_entry(in->desired, w->key);
	const struct dp_service *last = NULL;
	struct build b = { w, item_new(ITEM_PORT) };
	b.it->port = (struct ebpf_port){ .proto = (uint8_t)protocol, .published = (uint16_t)published };
	for (size_t i = 0; entry && i < entry->n; i++) {
		const struct dp_service *s = entry->by[i];
		for (size_t k = 0; s != last && k < s->ports.n; k++)
			if (s->ports.v[k].protocol == protocol && s->ports.v[k].published == published)
				add_service(&b, s, &s->ports.v[k]);
		last = s;
	}
	for (size_t i = 0; i < in->n_host_ports; i++)
		if (in->host_ports[i].port.protocol == protocol && in->host_ports[i].port.published == published)
			add_task(&b, &in->host_ports[i]);
	if (!b.first) {
		item_free(b.it);
		return NULL;
	}
	b.it->port.only4 |= in->only4;
	check_host(&b);
	return b.it;
}
