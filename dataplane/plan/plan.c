/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/plan/plan.h"

#include <netinet/in.h>
#include <stdio.h>

#include "dataplane/plan/subnets.h"

/* ---- want ---------------------------------------------------------------------------------------- */

/* Records that this item belongs to the current entry. */
static void examine(struct plan_run *w, const struct item *like)
{
	char key[PLAN_KEY_MAX];
	if (!w->in->all)
		free(map_put(&w->plan->examined, plan_key(like, key), xstrdup(w->key)));
}

/* Takes i. */
static bool want(struct plan_run *w, struct item *i)
{
	examine(w, i);
	return plan_table_add(&w->plan->want, i);
}

static bool is_of_cluster(const struct plan_in *in, const struct own_range *r)
{
	MAP_FOREACH(&in->desired->addresses, e) {
		const struct dp_address *a = e->value;
		struct ip_addr ip;
		if (!r->prefix && a->addr && !ip_addr_parse(a->addr, &ip, NULL) && !memcmp(&ip, &r->ip, sizeof(ip)))
			return true;
	}
	return false;
}

static void want_addrs(const struct plan_in *in, struct plan_table *out)
{
	for (size_t i = 0; i < in->n_host_addrs; i++) {
		struct item *it = item_new(ITEM_HOST_ADDR);
		it->addr = in->host_addrs[i].ip;
		it->prefix = in->host_addrs[i].prefix;
		it->of_cluster = is_of_cluster(in, &in->host_addrs[i]);
		plan_table_add(out, it);
	}
	MAP_FOREACH(&in->desired->nodes, e) {
		const struct dp_node *n = e->value;
		if (plan_is_cut_off(in->desired, in->pairs, in->encrypts, n))
			continue;
		struct item *it = item_new(ITEM_NODE);
		it->step = plan_pair_step(in->pairs, &n->id);
		it->other_tables = dp_node_has_other_tables(n);
		if (underlay_parse(n->addr, &it->addr, &it->addr6) != 0) {
			item_free(it);
			continue;
		}
		if (ip_addr_is_v4(&it->addr6))
			it->addr6 = (struct ip_addr){ 0 };
		plan_table_add(out, it);
	}
}

/* Ports are published at the gateway of a bridge network too. */
static void want_gateway(const struct ebpf_network *n, struct plan_table *out)
{
	struct item *it = item_new(ITEM_HOST_ADDR);
	it->addr = n->gateway;
	plan_table_add(out, it);
}

static void want_networks(struct plan_run *w)
{
	struct item *local = item_new(ITEM_NETWORK);
	char key[DESIRED_KEY_MAX];
	local->network = w->in->local;
	plan_table_add(&w->plan->want, local);
	MAP_FOREACH(&w->in->desired->networks, e) {
		const struct dp_network *n = e->value;
		if (n->lan)
			continue;
		if (n->vni && !plan_vni(w->in, n)) {
			snprintf(key, sizeof(key), "n %s", e->key);
			w->key = key;
			plan_problem(w, "network '%s' is encrypted, which this node cannot do",
			             n->name ? n->name : n->id.s);
			continue;
		}
		struct item *it = item_new(ITEM_NETWORK);
		it->network = (struct ebpf_network){ .vni = n->vni, .internal = n->internal, .ingress = n->ingress };
		if (ip_addr_parse(n->subnet, &it->network.subnet, &it->network.prefix) != 0 ||
		    ip_addr_parse(n->gateway, &it->network.gateway, NULL) != 0 || !n->vni ||
		    ip_addr_parse_net6(n->subnet6, &it->network.net6, NULL) != 0) {
			snprintf(key, sizeof(key), "n %s", e->key);
			w->key = key;
			plan_problem(w, "network '%s': bad subnet or gateway", n->name ? n->name : n->id.s);
			item_free(it);
			continue;
		}
		if (network_is_bridge(&it->network))
			want_gateway(&it->network, &w->plan->want);
		plan_table_add(&w->plan->want, it);
	}
}

/* Whose task an address of a network is; ep may be NULL. */
static void put_who(const struct dp_network *net, const struct dp_endpoint *ep, struct ebpf_endpoint *out)
{
	if (ep && !ID_EMPTY(ep->service))
		out->who = plan_service_key(&ep->service, &ep->network);
	out->closed = out->local && !out->who && net && net->closed;
	out->proxy = ep && ep->proxy;
	out->proxy_only = ep && ep->proxy_only;
	out->apart = net && net->ingress && !out->proxy;
	out->encrypted = ep && ep->encrypted;
}

static struct item *iface_item(const struct plan_in *in, const struct plan_iface *f)
{
	struct item *it = item_new(ITEM_ENDPOINT);
	it->endpoint = (struct ebpf_endpoint){ .vni = f->vni, .ip = f->ip, .node = in->self, .local = true };
	put_who(map_get(&in->desired->networks, f->network.s), desired_endpoint(in->desired, f->task.s, f->network.s),
	        &it->endpoint);
	return it;
}

/* "e NETWORK ADDRESS": an interface here first, then the oldest endpoint that has a place. */
static void want_endpoint(struct plan_run *w, const struct desired_entry *entry)
{
	const struct dp_network *net;
	struct item like = { .kind = ITEM_ENDPOINT };
	const char *addr = strrchr(w->key, ' ') + 1;
	char id[DESIRED_KEY_MAX], key[PLAN_KEY_MAX];
	struct plan_place p;
	*(char *)mempcpy(id, w->key + 2, (size_t)(addr - w->key - 3)) = '\0';
	net = map_get(&w->in->desired->networks, id);
	if ((*id && (!net || !plan_vni(w->in, net))) || ip_addr_parse(addr, &like.endpoint.ip, NULL) != 0)
		return;
	like.endpoint.vni = net ? net->vni : 0;
	examine(w, &like);
	const struct plan_iface *f = map_get(&w->ifaces, plan_key(&like, key));
	if (f)
		(void)want(w, iface_item(w->in, f));
	for (size_t i = 0; entry && i < entry->n; i++) {
		if (!plan_place_of(w->in, entry->by[i], &p))
			continue;
		struct item *it = item_new(ITEM_ENDPOINT);
		it->endpoint =
			(struct ebpf_endpoint){ .vni = p.net->vni, .ip = p.ip, .node = p.node, .local = p.local };
		put_who(p.net, entry->by[i], &it->endpoint);
		(void)want(w, it);
	}
}

/* "s SERVICE/NETWORK" */
static void want_service(struct plan_run *w)
{
	const struct dp_service *s = map_get(&w->in->desired->services, w->key + 2);
	const struct dp_network *net = s ? map_get(&w->in->desired->networks, s->network.s) : NULL;
	struct item like = { .kind = ITEM_SERVICE, .svc.key = plan_text_key(w->key + 2) };
	struct item policy = { .kind = ITEM_POLICY, .policy.own = like.svc.key };
	examine(w, &like);
	examine(w, &policy);
	if (!net || !plan_vni(w->in, net))
		return;
	(void)want(w, plan_service_item(w, w->in, s, net->vni));
	struct item *r = plan_policy_item(w, s, net);
	if (r)
		(void)want(w, r);
}

/* The address on net over IPv6, or none. */
static struct ip_addr address6(const struct dp_network *net, const struct ip_addr *addr)
{
	struct ip_addr net6;
	if (ip_addr_parse_net6(net->subnet6, &net6, NULL) != 0)
		return (struct ip_addr){ 0 };
	return ip_addr_in6(&net6, addr);
}

/* "v ADDRESS": of the oldest service that has it. */
static void want_vip(struct plan_run *w)
{
	const struct desired_entry *entry = desired_entry(w->in->desired, w->key);
	struct item like = { .kind = ITEM_VIP };
	if (ip_addr_parse(w->key + 2, &like.addr, NULL) != 0)
		return;
	examine(w, &like);
	const struct dp_proxied *proxied = w->in->proxied ? map_get(w->in->proxied, w->key + 2) : NULL;
	if (proxied)
		like.proxied = *proxied;
	for (size_t i = 0; entry && i < entry->n; i++) {
		const struct dp_service *s = entry->by[i];
		const struct dp_network *net = map_get(&w->in->desired->networks, s->network.s);
		if (!net || !plan_vni(w->in, net))
			continue;
		like.service = plan_service_key(&s->id, &s->network);
		like.addr6 = address6(net, &like.addr);
		(void)want(w, item_dup(&like));
	}
}

/* Has another task or a service got the address? Sets *runs if its own task is still there. */
static bool is_taken(const struct plan_in *in, const struct dp_former *f, bool *runs)
{
	char key[DESIRED_KEY_MAX];
	struct plan_place p;
	snprintf(key, sizeof(key), "e %s %s", f->network.s, f->addr);
	const struct desired_entry *entry = desired_entry(in->desired, key);
	for (size_t i = 0; entry && i < entry->n; i++) {
		const struct dp_endpoint *e = entry->by[i];
		if (!ID_EQ(e->task, f->task))
			return true;
		*runs = plan_place_of(in, e, &p);
	}
	snprintf(key, sizeof(key), "v %s", f->addr);
	return desired_entry(in->desired, key);
}

/* A serving task of f's service, by rendezvous hashing; none if there is none. */
static struct ip_addr own_task(const struct plan_in *in, const struct dp_former *f, const struct ip_addr *addr)
{
	char key[DESIRED_KEY_MAX];
	struct ip_addr best = { 0 };
	uint64_t top = 0;
	struct plan_place p;
	snprintf(key, sizeof(key), "s %s/%s", f->service.s, f->network.s);
	const struct desired_entry *entry = desired_entry(in->desired, key);
	for (size_t i = 0; entry && i < entry->n; i++) {
		const struct dp_endpoint *e = entry->by[i];
		if (e->state != DP_SERVING || !plan_place_of(in, e, &p) ||
		    (in->silent && map_has(in->silent, e->node.s)))
			continue;
		uint64_t score = hash64((struct ip_addr[]){ *addr, p.ip }, 2 * sizeof(*addr));
		if (score >= top) {
			top = score;
			best = p.ip;
		}
	}
	return best;
}

/* "f ADDRESS": of the task that left it last, if its service has a virtual address. */
static void want_former(struct plan_run *w)
{
	const struct desired_entry *entry = desired_entry(w->in->desired, w->key);
	const struct dp_former *f = NULL;
	struct item like = { .kind = ITEM_FORMER };
	char key[DESIRED_KEY_MAX];
	if (ip_addr_parse(w->key + 2, &like.addr, NULL) != 0)
		return;
	examine(w, &like);
	for (size_t i = 0; entry && i < entry->n; i++) {
		const struct dp_former *x = entry->by[i];
		if (!f || x->until > f->until || (x->until == f->until && strcmp(x->task.s, f->task.s) > 0))
			f = x;
	}
	if (!f)
		return;
	snprintf(key, sizeof(key), "%s/%s", f->service.s, f->network.s);
	const struct dp_service *s = map_get(&w->in->desired->services, key);
	const struct dp_network *net = map_get(&w->in->desired->networks, f->network.s);
	if (!s || !net || !plan_vni(w->in, net) || ip_addr_parse(s->vip, &like.former.vip, NULL) != 0 ||
	    is_taken(w->in, f, &like.former.runs))
		return;
	like.addr6 = address6(net, &like.addr);
	like.service = plan_service_key(&s->id, &s->network);
	like.former.vni = net->vni;
	like.former.waits = !s->stopped;
	if (s->split.n)
		like.former.task = own_task(w->in, f, &like.addr);
	(void)want(w, item_dup(&like));
}

/* "p PROTOCOL PORT" */
static void want_port(struct plan_run *w)
{
	struct item like = { .kind = ITEM_PORT };
	int proto = 0;
	unsigned published = 0;
	if (sscanf(w->key, "p %d %u", &proto, &published) != 2)
		return;
	like.port.proto = (uint8_t)proto;
	like.port.published = (uint16_t)published;
	if (published <= 65535)
		examine(w, &like);
	struct item *it = plan_port_item(w, proto, published);
	if (it)
		(void)want(w, it);
}

static void want_entry(struct plan_run *w, const char *key)
{
	w->key = key;
	switch (*key) {
	case 'e':
		want_endpoint(w, desired_entry(w->in->desired, key));
		break;
	case 's':
		want_service(w);
		break;
	case 'v':
		want_vip(w);
		break;
	case 'f':
		want_former(w);
		break;
	case 'p':
		want_port(w);
		break;
	default: /* "t": no item of its own */
		break;
	}
}

/* Items without an entry: interfaces and host ports of the tasks here. */
static void want_own(struct plan_run *w)
{
	char key[DESIRED_KEY_MAX];
	for (size_t i = 0; i < w->in->n_ifaces; i++)
		(void)plan_table_add(&w->plan->want, iface_item(w->in, &w->in->ifaces[i]));
	for (size_t i = 0; i < w->in->n_host_ports; i++) {
		const struct dp_port *p = &w->in->host_ports[i].port;
		struct item like = { .kind = ITEM_PORT };
		like.port.proto = (uint8_t)p->protocol;
		like.port.published = (uint16_t)p->published;
		snprintf(key, sizeof(key), "p %d %u", p->protocol, p->published);
		/* Not ports that a service publishes, or that were looked at with another task's. */
		if (!desired_entry(w->in->desired, key) && !map_has(w->problems, key) &&
		    !plan_table_get(&w->plan->want, &like))
			want_entry(w, key);
	}
}

static void want_all(struct plan_run *w)
{
	char key[DESIRED_KEY_MAX];
	MAP_FOREACH(w->problems, e)
		free(e->value);
	map_fini(w->problems);
	want_addrs(w->in, &w->plan->want);
	want_networks(w);
	MAP_FOREACH(&w->in->desired->entries, e) {
		w->key = e->key;
		if (*e->key == 'e')
			want_endpoint(w, e->value);
		else if (*e->key != 's')
			want_entry(w, e->key);
	}
	MAP_FOREACH(&w->in->desired->services, e) {
		snprintf(key, sizeof(key), "s %s", e->key);
		want_entry(w, key);
	}
	want_own(w);
}

void plan_want(const struct plan_in *in, struct plan *out, struct map *problems)
{
	struct plan_run w = { .in = in, .plan = out, .problems = problems };
	char key[PLAN_KEY_MAX];
	for (size_t i = 0; i < in->n_ifaces; i++) {
		struct item like = { .kind = ITEM_ENDPOINT };
		like.endpoint.vni = in->ifaces[i].vni;
		like.endpoint.ip = in->ifaces[i].ip;
		map_put(&w.ifaces, plan_key(&like, key), (void *)&in->ifaces[i]);
	}
	out->all = in->all;
	if (in->all)
		want_all(&w);
	else
		MAP_FOREACH(&in->desired->dirty, e) {
			free(map_del(problems, e->key));
			want_entry(&w, e->key);
		}
	map_fini(&w.ifaces);
}

void plan_fini(struct plan *p)
{
	plan_table_fini(&p->want);
	MAP_FOREACH(&p->examined, e)
		free(e->value);
	map_fini(&p->examined);
}

/* ---- difference ---------------------------------------------------------------------------------- */

static struct plan_op removal(const struct item *h)
{
	return (struct plan_op){ .del = true, .item = h, .lost_vni = h->kind == ITEM_ENDPOINT ? h->endpoint.vni : 0 };
}

static void diff_all(const struct plan_table *have, const struct plan_table *want, struct plan_ops *out)
{
	struct VEC(const struct item *) set[ITEM_KIND_MAX] = { 0 }, gone[ITEM_KIND_MAX] = { 0 };

	MAP_FOREACH(&want->items, e) {
		const struct item *w = e->value, *h = map_get(&have->items, e->key);
		if (!h || !item_equal(h, w))
			vec_push(&set[w->kind], w);
	}
	MAP_FOREACH(&have->items, e) {
		const struct item *h = e->value;
		if (!map_has(&want->items, e->key))
			vec_push(&gone[h->kind], h);
	}
	for (int k = 0; k < ITEM_KIND_MAX; k++) {
		for (size_t i = 0; i < set[k].len; i++)
			vec_push(out, ((struct plan_op){ .item = set[k].data[i] }));
		vec_fini(&set[k]);
	}
	for (int k = ITEM_KIND_MAX - 1; k >= 0; k--) {
		for (size_t i = 0; i < gone[k].len; i++)
			vec_push(out, removal(gone[k].data[i]));
		vec_fini(&gone[k]);
	}
}

static void diff_examined(const struct plan_table *have, const struct plan *plan, bool del, int kind,
                          struct plan_ops *out)
{
	MAP_FOREACH(&plan->examined, e) {
		const struct item *w = map_get(&plan->want.items, e->key), *h = map_get(&have->items, e->key);
		const struct item *i = del ? h : w;
		if (!i || (int)i->kind != kind || (del ? w != NULL : h && item_equal(h, w)))
			continue;
		struct plan_op op = del ? removal(i) : (struct plan_op){ .item = i };
		op.key = e->value;
		vec_push(out, op);
	}
}

void plan_diff(const struct plan_table *have, const struct plan *plan, struct plan_ops *out)
{
	if (plan->all) {
		diff_all(have, &plan->want, out);
		return;
	}
	for (int k = 0; k < ITEM_KIND_MAX; k++)
		diff_examined(have, plan, false, k, out);
	for (int k = ITEM_KIND_MAX - 1; k >= 0; k--)
		diff_examined(have, plan, true, k, out);
}
