/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which connections "meshctl doctor" opens. Each would succeed in a healthy cluster, and none starts a task. */
#include <stdio.h>
#include <strings.h>

#include "base/mem.h"
#include "base/net/underlay.h"
#include "control/doctor/connections.h"
#include "control/model/labels.h"
#include "control/model/publish.h"
#include "dataplane/state/substitutes.h"

#define CONTAINER "container '" /* begins the process of a standalone container's port (agent_describe) */
#define NAMES_MAX 8             /* of services that are left out */

struct planner {
	const struct store *s;
	uint64_t turn;
	struct doctor_plan *out;
	struct VEC(const struct md_node *) nodes;
};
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
struct tasks VEC(const struct md_task *);

/* How many of n things are taken; notes if that is not all. */
static size_t at_most(struct planner *pl, size_t n, size_t max)
{
	pl->out->partial |= n > max;
	return n > max ? max : n;
}

static struct doctor_attempt *add(struct planner *pl, int kind, const char *from, const char *to,
                                  struct doctor_order order, char *what)
{
	struct doctor_attempt a = { .kind = kind, .order = order, .what = what, .port = pl->out->ports.len - 1 };
	a.order.number = (uint32_t)pl->out->attempts.len;
	mesh_id_set(a.from.s, from);
	mesh_id_set(a.to.s, to);
	vec_push(&pl->out->attempts, a);
	return &pl->out->attempts.data[a.order.number];
}

/* ---- services and tasks -------------------------------------------------------------------------- */

/* A connection would wake it, or keep it awake. */
static bool may_sleep(const struct md_service *v)
{
	struct md_autoscale scale;
	return v && md_autoscale_of(&v->spec, &scale) && !scale.min;
}

static bool is_serving(const struct md_task *t)
{
	return t->status.state == MD_TASK_RUNNING && t->desired_state == MD_TASK_RUNNING && t->known &&
	       t->status.container && t->status.container->container_id;
}

/* Such a task may have a firewall of its own. */
static bool rules_its_network(const struct md_task *t)
{
	const struct md_container_spec *c = t->spec.container;
	for (size_t i = 0; c && i < c->cap_add.n; i++)
		if (strcasestr(c->cap_add.v[i], "NET_ADMIN") || !strcasecmp(c->cap_add.v[i], "ALL"))
			return true;
	return false;
}

static struct doctor_order order_in(const struct md_task *t, int verb, struct ip_addr address, uint32_t port)
{
	struct doctor_order o = { .verb = verb, .address = address, .port = (uint16_t)port };
	snprintf(o.container, sizeof(o.container), "%s", t->status.container->container_id);
	return o;
}

/* "web.1"; for a global service its name. The caller frees. */
static char *task_name(const struct md_task *t)
{
	return t->slot ? xasprintf("%s.%llu", t->service_name, (unsigned long long)t->slot) : xstrdup(t->service_name);
}

/* It also shows whether the task has that address. */
static struct doctor_attempt *add_listener(struct planner *pl, const struct md_task *t, struct ip_addr ip)
{
	char text[IP_ADDR_TEXT_MAX];
	CLEAN_FREE char *name = task_name(t);
	struct doctor_attempt *a =
		add(pl, DOCTOR_LISTENER, t->node.s, t->node.s, order_in(t, DOCTOR_LISTEN, ip, DOCTOR_TASK_PORT),
	            xasprintf("task %s at %s", name, ip_addr_format(&ip, text)));
	a->port = SIZE_MAX;
	return a;
}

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
		if (may_sleep(store_service_named(s, &v->spec.labels, l->split.v[i].service)))
			return true;
	for (size_t i = 0; i < l->split_rules.part.n; i++)
		if (may_sleep(store_service_named(s, &v->spec.labels, l->split_rules.part.v[i].service)))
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

static void add_offers(struct planner *pl, const struct md_service *v, struct offers *out)
{
	struct md_labels l = { 0 };
	bool valid = v->endpoint.ports.n && md_labels_parse(&v->spec.labels, &l, NULL) == 0;
	for (size_t i = 0; valid && i < v->endpoint.ports.n; i++) {
		const struct md_port *p = &v->endpoint.ports.v[i];
		if (p->protocol && p->protocol != MD_PROTO_TCP)
			continue;
		if (may_sleep(v) || feeds_sleeper(pl->s, v, &l))
			leave_out(&pl->out->sleepers, v);
		else if (l.sources.n || smap_get(&v->spec.labels, MD_LABEL_ALLOW_FROM) || feeds_guarded(pl->s, v, &l))
			leave_out(&pl->out->guarded, v);
		else
			vec_push(out, ((struct offer){ v, p }));
	}
	md_labels_fini(&l);
}

static bool serves(const struct md_task *t, const struct offer *o)
{
	return is_serving(t) && streq(t->service.s, o->service->meta.id) &&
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
		if (!serves(t, o))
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
		add(pl, DOCTOR_OWN, n->meta.id, n->meta.id, order, xstrdup(what));
	for (size_t i = 1; i < pl->nodes.len; i++) {
		const struct md_node *client = pl->nodes.data[(k + i) % pl->nodes.len];
		struct ip_addr source;
		if (reaches(client, n, &ip, &source)) {
			add(pl, DOCTOR_OTHER, client->meta.id, n->meta.id, order, xstrdup(what))->source = source;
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
	for (size_t i = 0, some = at_most(pl, own->n, DOCTOR_ADDRESSES_MAX); i < some; i++)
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
static void add_containers(struct planner *pl, size_t k)
{
	const struct md_node_description *n = &pl->nodes.data[k]->description;
	for (size_t i = 0, found = 0; i < n->host_ports.n; i++) {
		const struct md_host_port *h = &n->host_ports.v[(pl->turn + i) % n->host_ports.n];
		struct door d = { .owner = h->process, .order = { .verb = DOCTOR_OPEN, .port = h->port } };
		if (h->protocol != MD_PROTO_TCP || !h->process || !starts_with(h->process, CONTAINER))
			continue;
		if (at_most(pl, found + 1, DOCTOR_CONTAINER_PORTS_MAX) == found)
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

static void add_program(struct planner *pl, const struct offer *o, const struct md_task *t)
{
	const struct md_network *ingress = ingress_of(pl->s);
	const struct md_attachment *a = ingress ? md_task_attachment(t, ingress->meta.id) : NULL;
	struct ip_addr ip;
	if (!a || !a->addresses.n || ip_addr_parse(a->addresses.v[0], &ip, NULL))
		return;
	CLEAN_FREE char *name = task_name(t);
	add(pl, DOCTOR_PROGRAM, t->node.s, t->node.s, order_in(t, DOCTOR_OPEN, ip, o->port->target),
	    xasprintf("port %u in task %s", o->port->target, name));
	struct ip_addr net6;
	if (o->port->mode != MD_PUBLISH_HOST && md_network_subnet6(ingress) && ip_addr_is_v4(&ip) &&
	    !ip_addr_parse_net6(md_network_subnet6(ingress), &net6, NULL))
		add_listener(pl, t, ip_addr_in6(&net6, &ip))->port = pl->out->ports.len - 1;
}

static void add_port(struct planner *pl, const struct offer *o)
{
	struct store_list all = store_tasks_of_service(pl->s, o->service->meta.id);
	size_t serving = 0;
	vec_push(&pl->out->ports, ((struct doctor_port){ .target = o->port->target }));
	struct str_list *nodes = &pl->out->ports.data[pl->out->ports.len - 1].nodes;
	for (size_t i = 0; i < all.n && nodes->n < DOCTOR_NODES_MAX; i++) {
		const struct md_task *t = all.v[(pl->turn + i) % all.n];
		if (!serves(t, o))
			continue;
		if (serving++ < DOCTOR_CALLED_MAX)
			add_program(pl, o, t);
		strs_add_once(nodes, t->node.s);
	}
	if (serving)
		add_doors(pl, o);
}

static void add_ports(struct planner *pl)
{
	struct offers all = { 0 };
	STORE_EACH(pl->s, STORE_SERVICE, struct md_service, v)
		add_offers(pl, v, &all);
	size_t some = at_most(pl, all.len, DOCTOR_PORTS_MAX);
	for (size_t i = 0; i < some; i++)
		add_port(pl, &all.data[all.len > some ? (pl->turn + i * all.len / some) % all.len : i]);
	vec_fini(&all);
}

/* ---- between tasks ------------------------------------------------------------------------------- */

static bool may_be_called(const struct store *s, const struct md_task *t)
{
	const struct md_service *v = is_serving(t) ? store_get(s, STORE_SERVICE, t->service.s) : NULL;
	return v && !may_sleep(v) && !md_has_policy(&v->spec.labels) && !rules_its_network(t);
}

/* One task of each node that has one on the network; two, if only one node has any. */
static void choose_tasks(const struct planner *pl, const struct md_network *net, struct tasks *out)
{
	const struct md_task *second = NULL;
	for (size_t k = 0; k < pl->nodes.len; k++) {
		struct store_list all = store_tasks_of_node(pl->s, pl->nodes.data[k]->meta.id);
		for (size_t i = 0, found = 0; i < all.n && found < 2; i++) {
			const struct md_task *t = all.v[(pl->turn + i) % all.n];
			if (!md_task_attachment(t, net->meta.id) || !may_be_called(pl->s, t))
				continue;
			if (found++)
				second = t;
			else
				vec_push(out, t);
		}
	}
	if (out->len == 1 && second)
		vec_push(out, second);
}

/* The tasks that follow number k connect to it at this address. */
static void add_callers(struct planner *pl, const struct md_network *net, const struct tasks *all, size_t k,
                        struct ip_addr ip)
{
	const struct md_task *t = all->data[k];
	char text[IP_ADDR_TEXT_MAX];
	CLEAN_FREE char *name = task_name(t);
	size_t listener = pl->out->attempts.len;
	add_listener(pl, t, ip);
	for (size_t i = 1, some = at_most(pl, all->len - 1, DOCTOR_CALLED_MAX); i <= some; i++) {
		const struct md_task *from = all->data[(k + i) % all->len];
		CLEAN_FREE char *caller = task_name(from);
		struct doctor_attempt *a = add(pl, DOCTOR_TASKS, from->node.s, t->node.s,
		                               order_in(from, DOCTOR_FETCH, ip, DOCTOR_TASK_PORT),
		                               xasprintf("task %s at %s from task %s, on network %s", name,
		                                         ip_addr_format(&ip, text), caller, net->spec.name));
		a->listener = listener;
		a->listeners = 1;
	}
}

/* Finds all tasks that the service's virtual IP may lead to. False: there are too many, or one must be left alone. */
static bool backends_of(const struct store *s, const struct md_service *v, const struct md_network *net,
                        struct tasks *out)
{
	struct store_list all = store_tasks_of_service(s, v->meta.id);
	for (size_t i = 0; i < all.n; i++) {
		const struct md_task *t = all.v[i];
		const struct md_attachment *a = md_task_attachment(t, net->meta.id);
		if (md_task_ended(t))
			continue;
		if (out->len == DOCTOR_CALLED_MAX || !a || !a->addresses.n || !may_be_called(s, t))
			return false;
		vec_push(out, t);
	}
	return !smap_get(&v->spec.labels, MD_LABEL_SPLIT);
}

/* The network's IPv4 virtual IP of a service. */
static bool vip_of(const struct md_service *v, const struct md_network *net, struct ip_addr *out)
{
	for (size_t i = 0; i < v->endpoint.vips.n && !net->spec.ipv4_disabled; i++) {
		const struct md_vip *vip = &v->endpoint.vips.v[i];
		if (streq(vip->network.s, net->meta.id) && vip->addr && !ip_addr_parse(vip->addr, out, NULL) &&
		    ip_addr_is_v4(out))
			return true;
	}
	return false;
}

/* The daemon's socket is not in the caller's cgroup, without which no task reaches itself by a virtual IP. */
static void add_vip(struct planner *pl, const struct md_network *net, const struct md_task *from,
                    const struct md_task *to)
{
	const struct md_service *v = store_get(pl->s, STORE_SERVICE, to->service.s);
	struct tasks backends = { 0 };
	struct ip_addr vip, ip;
	char text[IP_ADDR_TEXT_MAX];
	if (!ID_EQ(from->service, to->service) && vip_of(v, net, &vip) && backends_of(pl->s, v, net, &backends)) {
		size_t first = pl->out->attempts.len;
		for (size_t i = 0; i < backends.len; i++)
			if (!ip_addr_parse(md_task_attachment(backends.data[i], net->meta.id)->addresses.v[0], &ip,
			                   NULL))
				add_listener(pl, backends.data[i], ip);
		CLEAN_FREE char *caller = task_name(from);
		struct doctor_attempt *a = add(pl, DOCTOR_VIP, from->node.s, from->node.s,
		                               order_in(from, DOCTOR_FETCH, vip, DOCTOR_TASK_PORT),
		                               xasprintf("service %s at %s from task %s, on network %s", v->spec.name,
		                                         ip_addr_format(&vip, text), caller, net->spec.name));
		a->listener = first;
		a->listeners = a->order.number - first;
	}
	vec_fini(&backends);
}

/* False: the network has no two tasks for it. */
static bool add_network(struct planner *pl, const struct md_network *net)
{
	struct tasks all = { 0 };
	if (!net->spec.ingress && net->vni && !md_network_closed(&net->spec))
		choose_tasks(pl, net, &all);
	bool pairs = all.len > 1;
	for (size_t k = 0; pairs && k < all.len; k++) {
		const struct str_list *own = &md_task_attachment(all.data[k], net->meta.id)->addresses;
		struct ip_addr ip;
		for (size_t i = 0; i < own->n; i++)
			if (!ip_addr_parse(own->v[i], &ip, NULL) && !(net->spec.ipv4_disabled && ip_addr_is_v4(&ip)))
				add_callers(pl, net, &all, k, ip);
		add_vip(pl, net, all.data[(k + 1) % all.len], all.data[k]);
	}
	vec_fini(&all);
	return pairs;
}

static void add_networks(struct planner *pl)
{
	struct store_list all = store_all(pl->s, STORE_NETWORK);
	/* Looking at a network takes a walk over the tasks of all chosen nodes. */
	size_t i = 0;
	for (size_t used = 0; i < all.n && i < 8 * DOCTOR_NETWORKS_MAX && used < DOCTOR_NETWORKS_MAX; i++)
		used += add_network(pl, all.v[(pl->turn + i) % all.n]);
	pl->out->partial |= i < all.n;
}

/* ---- the plan ------------------------------------------------------------------------------------ */

static void choose_nodes(struct planner *pl)
{
	struct store_list all = store_all(pl->s, STORE_NODE);
	size_t first = all.n > DOCTOR_NODES_MAX ? pl->turn % all.n : 0;
	for (size_t i = 0; i < all.n; i++) {
		const struct md_node *n = all.v[(first + i) % all.n];
		if (n->status.state == MD_NODE_READY && n->description.data_plane && *n->description.data_plane)
			vec_push(&pl->nodes, n);
	}
	pl->nodes.len = at_most(pl, pl->nodes.len, DOCTOR_NODES_MAX);
}

void doctor_plan_make(const struct store *s, uint64_t turn, struct doctor_plan *out)
{
	struct planner pl = { .s = s, .turn = turn >> 1, .out = out }; /* sums with it do not overflow */
	choose_nodes(&pl);
	add_networks(&pl); /* first, so that the listeners are early */
	add_ports(&pl);
	for (size_t k = 0; k < pl.nodes.len; k++)
		add_containers(&pl, k);
	vec_fini(&pl.nodes);
}

void doctor_plan_fini(struct doctor_plan *p)
{
	for (size_t i = 0; i < p->attempts.len; i++) {
		free(p->attempts.data[i].what);
		free(p->attempts.data[i].error);
		free(p->attempts.data[i].local);
	}
	for (size_t i = 0; i < p->ports.len; i++)
		strs_clear(&p->ports.data[i].nodes);
	for (size_t i = 0; i < p->drops.len; i++) {
		free(p->drops.data[i].from);
		free(p->drops.data[i].to);
		free(p->drops.data[i].why);
	}
	vec_fini(&p->attempts);
	vec_fini(&p->ports);
	vec_fini(&p->drops);
	strs_clear(&p->sleepers);
	strs_clear(&p->guarded);
}

void doctor_plan_args(const struct doctor_plan *p, struct str_list *connect, struct str_list *check)
{
	CLEAN_BUF struct buf b = { 0 };
	char from[IP_ADDR_TEXT_MAX], to[IP_ADDR_TEXT_MAX];
	for (size_t i = 0; i < p->attempts.len; i++) {
		const struct doctor_attempt *a = &p->attempts.data[i];
		buf_printf(&b, "@%s ", a->from.s);
		doctor_order_format(&a->order, &b);
		strs_add(connect, buf_str(&b));
		buf_clear(&b);
		if (a->kind != DOCTOR_OTHER || ip_addr_is_none(&a->source))
			continue;
		buf_printf(&b, "@%s client=%zu %s %s %u %u", a->to.s, i, ip_addr_format(&a->source, from),
		           ip_addr_format(&a->order.address, to), a->order.port, p->ports.data[a->port].target);
		strs_add(check, buf_str(&b));
		buf_clear(&b);
	}
}

void doctor_plan_note(struct doctor_plan *p, const char *node, const struct doctor_news *news)
{
	LIST_EACH(&news->results, const struct doctor_result, r) {
		struct doctor_attempt *a = r->number < p->attempts.len ? &p->attempts.data[r->number] : NULL;
		if (!a || !streq(a->from.s, node))
			continue;
		a->end = r->end;
		str_set(&a->error, r->error ? r->error : "");
		str_set(&a->local, r->local ? r->local : "");
	}
	for (size_t i = 0; i < news->drops.n && p->drops.len < DOCTOR_NODES_MAX * DOCTOR_DROPS_MAX; i++) {
		const struct doctor_drop *d = &news->drops.v[i];
		if (!d->from || !d->to || !d->reason)
			continue;
		struct doctor_dropped x = { .from = xstrndup(d->from, DOCTOR_PLACE_MAX),
			                    .to = xstrndup(d->to, DOCTOR_PLACE_MAX),
			                    .why = xasprintf("%.32s (%.200s)", d->reason, d->text ? d->text : "") };
		mesh_id_set(x.node.s, node);
		vec_push(&p->drops, x);
	}
}
