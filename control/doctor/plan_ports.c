/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Plans the connections to the ports of nodes. */
#include "base/net/underlay.h"
#include "control/doctor/planner.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "dataplane/state/substitutes.h"

#define CONTAINER "container '" /* begins the process of a standalone container's port (agent_describe) */
#define NAMES_MAX 8             /* of services that are left out */

/* A published TCP port of a service. */
struct offer {
	const struct md_service *service;
	const struct md_port *port;
};
/* A port as one node has it. */
struct door {
	const char *owner;         /* "service web" */
	struct doctor_order order; /* without the address */
	struct str_list addresses; /* as md_port_addresses gives them */
	bool ipv6;
};
struct offers VEC(struct offer);

/* ---- addresses ----------------------------------------------------------------------------------- */

struct link_address {
	struct ip_addr ip;
	unsigned bits; /* of 128 */
};

static bool address_of(const char *text, struct link_address *out)
{
	if (!text || ip_addr_parse(text, &out->ip, &out->bits))
		return false;
	out->bits += ip_addr_is_v4(&out->ip) ? 96 : 0;
	return true;
}

/* Finds an entry that is ip, or with whole a range that contains it. */
static bool find_address(const struct str_list *all, const struct ip_addr *ip, bool whole, struct link_address *out)
{
	for (size_t i = 0; i < all->n; i++)
		if (address_of(all->v[i], out) && ip_addr_is_v4(&out->ip) == ip_addr_is_v4(ip) &&
		    ip_addr_same_prefix(&out->ip, ip, whole ? out->bits : 128))
			return true;
	return false;
}

static bool has_address(const struct md_node *n, const struct ip_addr *ip)
{
	struct link_address a;
	return find_address(&n->description.host_addrs, ip, false, &a);
}

static bool has_ipv6(const struct md_node *n)
{
	for (size_t i = 0; i < n->description.host_addrs.n; i++)
		if (strchr(n->description.host_addrs.v[i], ':'))
			return true;
	return false;
}

/* The address by which other nodes reach n. False for a node behind a home router, which takes no connections. */
static bool public_address(const struct md_node *n, struct ip_addr *out)
{
	struct link_address a;
	if (!address_of(n->description.data_path_addr, &a) || underlay_is_behind_nat(&a.ip))
		return false;
	*out = a.ip;
	return true;
}

static bool is_translated(const struct md_node *n)
{
	struct ip_addr ip;
	return !public_address(n, &ip) || !has_address(n, &ip);
}

/*
 * Can client reach this address of n? Private addresses repeat from site to site, so only the one that the cluster uses
 * counts, and those on a subnet that both have.
 */
static bool reaches(const struct md_node *client, const struct md_node *n, const struct ip_addr *ip,
                    struct ip_addr *source)
{
	struct link_address near;
	struct ip_addr known;
	*source = (struct ip_addr){ 0 };
	if (client == n || has_address(client, ip))
		return false;
	if (!is_translated(client) && !is_translated(n) &&
	    find_address(&client->description.host_addrs, ip, true, &near)) {
		*source = near.ip;
		return true;
	}
	if (!public_address(n, &known) || memcmp(&known, ip, sizeof(known)) != 0)
		return false;
	(void)public_address(client, source); /* else it is not known */
	return true;
}

/* ---- published ports ----------------------------------------------------------------------------- */

static void leave_out(struct str_list *names, const struct md_service *v)
{
	if (names->n < NAMES_MAX && !strs_has(names, v->spec.name))
		strs_add(names, v->spec.name);
}

static bool feeds_sleeper(const struct store *s, const struct md_service *v, const struct md_labels *l)
{
	for (size_t i = 0; i < l->split.n; i++)
		if (planner_may_sleep(store_service_named(s, &v->spec.labels, l->split.v[i].service)))
			return true;
	for (size_t i = 0; i < l->split_rules.part.n; i++)
		if (planner_may_sleep(store_service_named(s, &v->spec.labels, l->split_rules.part.v[i].service)))
			return true;
	return false;
}

static bool is_guarded(const struct md_service *v)
{
	return v && smap_get(&v->spec.labels, MD_LABEL_ALLOW_FROM);
}

static bool feeds_guarded(const struct store *s, const struct md_service *v, const struct md_labels *l)
{
	for (size_t i = 0; i < l->split.n; i++)
		if (is_guarded(store_service_named(s, &v->spec.labels, l->split.v[i].service)))
			return true;
	for (size_t i = 0; i < l->split_rules.part.n; i++)
		if (is_guarded(store_service_named(s, &v->spec.labels, l->split_rules.part.v[i].service)))
			return true;
	return false;
}

static const char *why_spared(const struct store *s, const struct md_service *v)
{
	struct md_labels l = { 0 };
	const char *why = NULL;
	bool valid = !md_labels_parse(&v->spec.labels, &l, NULL);
	if (planner_may_sleep(v) || feeds_sleeper(s, v, &l))
		why = PLANNER_SLEEPS;
	else if (!valid || l.sources.n || is_guarded(v) || feeds_guarded(s, v, &l))
		why = "it admits only some clients";
	md_labels_fini(&l);
	return why;
}

static void add_offers(struct planner *pl, const struct md_service *v, struct offers *out)
{
	const char *spared = v->endpoint.ports.n ? why_spared(pl->s, v) : NULL;
	size_t tcp = 0;
	LIST_EACH(&v->endpoint.ports, const struct md_port, p) {
		if (p->protocol && p->protocol != MD_PROTO_TCP)
			continue;
		tcp++;
		if (!spared)
			vec_push(out, ((struct offer){ v, p }));
	}
	if (tcp < v->endpoint.ports.n)
		planner_check(pl, v, xstrdup("ports other than TCP"))->skipped =
			"a packet would be a request to the program";
	if (!tcp || !spared)
		return;
	leave_out(streq(spared, PLANNER_SLEEPS) ? &pl->out->sleepers : &pl->out->guarded, v);
	planner_check(pl, v, xstrdup("published ports"))->skipped = spared;
}

static bool serves(const struct planner *pl, const struct md_task *t, const struct offer *o)
{
	return planner_is_serving(pl->s, t) && streq(t->service.s, o->service->meta.id) &&
	       !silent_has(t->status.silent ? t->status.silent : "", md_ip_protocol(MD_PROTO_TCP), o->port->target);
}

/* The port's number on node n; 0: n does not take it. */
static uint32_t number_on(const struct planner *pl, const struct offer *o, const struct md_labels *l,
                          const struct md_node *n)
{
	struct store_list tasks = store_tasks_of_node(pl->s, n->meta.id);
	bool host = o->port->mode == MD_PUBLISH_HOST;
	if (!host && md_service_port_listener(&n->description, o->service, o->port))
		return 0; /* a finding of its own */
	if (!host && l->local != MD_LOCAL_REQUIRE)
		return o->port->published;
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (!serves(pl, t, o))
			continue;
		if (!host)
			return o->port->published;
		LIST_EACH(&t->status.ports.ports, const struct md_port, p)
			if (md_port_key(p->protocol, p->target) == md_port_key(MD_PROTO_TCP, o->port->target) &&
			    (!o->port->published || p->published == o->port->published))
				return p->published;
	}
	return 0;
}

static const struct md_network *ingress_of(const struct store *s)
{
	STORE_EACH(s, STORE_NETWORK, struct md_network, n)
		if (n->spec.ingress)
			return n;
	return NULL;
}

static bool is_published_at(const struct door *d, const struct ip_addr *ip)
{
	struct link_address range;
	if (!ip_addr_is_v4(ip) && !d->ipv6)
		return false;
	return !d->addresses.n || (ip_addr_is_v4(ip) && strs_has(&d->addresses, DP_ALL_IPV4)) ||
	       find_address(&d->addresses, ip, true, &range);
}

static void add_clients(struct planner *pl, const struct door *d, size_t k, struct ip_addr ip)
{
	const struct md_node *n = pl->nodes.data[k];
	struct doctor_order order = d->order;
	char text[IP_ADDR_TEXT_MAX];
	if (!is_published_at(d, &ip))
		return;
	CLEAN_FREE char *what = xasprintf("port %u of %s at %s", order.port, d->owner, ip_addr_format(&ip, text));
	order.address = ip;
	if (has_address(n, &ip) || ip_addr_is_loopback(&ip))
		planner_add(pl, DOCTOR_OWN, n->meta.id, n->meta.id, order, xstrdup(what));
	for (size_t i = 1; i < pl->nodes.len; i++) {
		const struct md_node *client = pl->nodes.data[(k + i) % pl->nodes.len];
		struct ip_addr source;
		if (reaches(client, n, &ip, &source)) {
			planner_add(pl, DOCTOR_OTHER, client->meta.id, n->meta.id, order, xstrdup(what))->source =
				source;
			return;
		}
	}
}

static void add_door(struct planner *pl, const struct door *d, size_t k)
{
	const struct md_node *n = pl->nodes.data[k];
	const struct str_list *own = &n->description.host_addrs;
	struct ip_addr ip;
	if (!d->order.port)
		return;
	for (size_t i = 0, some = planner_at_most(pl, own->n, DOCTOR_ADDRESSES_MAX); i < some; i++)
		if (!ip_addr_parse(own->v[own->n > some ? (pl->turn + i) % own->n : i], &ip, NULL))
			add_clients(pl, d, k, ip);
	if (public_address(n, &ip) && !has_address(n, &ip))
		add_clients(pl, d, k, ip);
	if (d->addresses.n && !ip_addr_parse(d->addresses.v[0], &ip, NULL) && ip_addr_is_loopback(&ip))
		add_clients(pl, d, k, ip);
}

static void add_doors(struct planner *pl, const struct offer *o)
{
	const struct md_network *ingress = ingress_of(pl->s);
	CLEAN_FREE char *owner = xasprintf("service %s", o->service->spec.name);
	bool mesh = o->port->mode != MD_PUBLISH_HOST, ipv6 = ingress && md_network_subnet6(ingress);
	struct door d = { .owner = owner, .order.verb = DOCTOR_INSIST, .ipv6 = mesh && ipv6 };
	struct md_labels l = { 0 };
	md_service_port_addresses(o->service, (size_t)(o->port - o->service->endpoint.ports.v), &d.addresses);
	bool valid = md_labels_parse(&o->service->spec.labels, &l, NULL) == 0;
	for (size_t k = 0; valid && k < pl->nodes.len; k++) {
		d.order.port = (uint16_t)number_on(pl, o, &l, pl->nodes.data[k]);
		pl->out->ipv4_only |= mesh && !ipv6 && has_ipv6(pl->nodes.data[k]);
		add_door(pl, &d, k);
	}
	md_labels_fini(&l);
	strs_clear(&d.addresses);
}

/* Managers know of such a port only that it is taken, and not whether a program listens behind it. */
void planner_containers(struct planner *pl, size_t k)
{
	const struct md_node_description *n = &pl->nodes.data[k]->description;
	for (size_t i = 0, found = 0; i < n->host_ports.n; i++) {
		const struct md_host_port *h = &n->host_ports.v[(pl->turn + i) % n->host_ports.n];
		struct door d = { .owner = h->process, .order = { .verb = DOCTOR_OPEN, .port = h->port } };
		if (h->protocol != MD_PROTO_TCP || !h->process || !starts_with(h->process, CONTAINER))
			continue;
		if (planner_at_most(pl, found + 1, DOCTOR_CONTAINER_PORTS_MAX) == found)
			return;
		found++;
		if (h->address && *h->address)
			strs_add(&d.addresses, h->address);
		d.ipv6 = d.addresses.n;
		vec_push(&pl->out->ports, ((struct doctor_port){ .standalone = true }));
		add_door(pl, &d, k);
		strs_clear(&d.addresses);
	}
}

void planner_door_port(struct planner *pl, uint16_t port, size_t k)
{
	add_door(pl, &(struct door){ "the front door", { .verb = DOCTOR_INSIST, .port = port }, .ipv6 = true }, k);
}

bool planner_ingress_address(const struct store *s, const struct md_task *t, struct ip_addr *out)
{
	const struct md_network *ingress = ingress_of(s);
	const struct md_attachment *a = ingress ? md_task_attachment(t, ingress->meta.id) : NULL;
	return a && a->addresses.n && !ip_addr_parse(a->addresses.v[0], out, NULL);
}

static void add_program(struct planner *pl, const struct offer *o, const struct md_task *t)
{
	const struct md_network *ingress = ingress_of(pl->s);
	struct ip_addr ip;
	if (!planner_ingress_address(pl->s, t, &ip))
		return;
	planner_inside(pl, DOCTOR_PROGRAM, t, ip, o->port->target);
	struct ip_addr net6;
	if (o->port->mode != MD_PUBLISH_HOST && md_network_subnet6(ingress) && ip_addr_is_v4(&ip) &&
	    !ip_addr_parse_net6(md_network_subnet6(ingress), &net6, NULL))
		planner_listener(pl, t, ip_addr_in6(&net6, &ip))->port = pl->out->ports.len - 1;
}

static struct doctor_check *check_port(struct planner *pl, const struct offer *o)
{
	return planner_check(pl, o->service,
	                     o->port->published ? xasprintf("published port %u/tcp", o->port->published)
	                                        : xasprintf("the published port of %u/tcp", o->port->target));
}

static void add_port(struct planner *pl, const struct offer *o)
{
	struct doctor_check *check = check_port(pl, o);
	struct store_list all = store_tasks_of_service(pl->s, o->service->meta.id);
	size_t serving = 0;
	vec_push(&pl->out->ports, ((struct doctor_port){ .target = o->port->target }));
	struct str_list *nodes = &pl->out->ports.data[pl->out->ports.len - 1].nodes;
	for (size_t i = 0; i < all.n && nodes->n < DOCTOR_NODES_MAX; i++) {
		const struct md_task *t = all.v[(pl->turn + i) % all.n];
		if (!serves(pl, t, o))
			continue;
		if (serving++ < DOCTOR_CALLED_MAX)
			add_program(pl, o, t);
		strs_add_once(nodes, t->node.s);
	}
	if (serving)
		add_doors(pl, o);
	else
		check->skipped = PLANNER_UNSERVED;
}

void planner_ports(struct planner *pl)
{
	struct offers all = { 0 };
	for (size_t i = 0; i < pl->services.len; i++)
		add_offers(pl, pl->services.data[i], &all);
	size_t some = planner_at_most(pl, all.len, DOCTOR_PORTS_MAX);
	for (size_t i = 0, taken = 0; i < all.len; i++) {
		const struct offer *o = &all.data[all.len > some ? (pl->turn + i) % all.len : i];
		if (i == taken * all.len / some) {
			add_port(pl, o);
			taken++;
		} else {
			check_port(pl, o)->skipped = PLANNER_TOO_MANY;
		}
	}
	vec_fini(&all);
}
