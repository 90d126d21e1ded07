/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Records which object holds which addresses and ports. Putting an object releases all it held before. */
#include "control/manager/allocator/books.h"

#include <stdio.h>

#include "control/model/labels/stateful.h"
#include "control/model/network/ipam.h"
#include "control/model/network/lan.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/member.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/manager/allocator/kept.h"
#include "control/manager/allocator/peers.h"

struct alloc *alloc_new(void)
{
	struct alloc *a = XNEW(struct alloc);
	a->subnet_bits = 24;
	a->vni_cursor = ALLOC_VNI_FIRST + 1;
	a->port_cursor = ALLOC_PORT_FIRST;
	return a;
}

static void holder_free(struct aholder *h)
{
	vec_fini(&h->places);
	vec_fini(&h->left);
	vec_fini(&h->lan);
	vec_fini(&h->ports);
	free(h->name);
	free(h);
}

static void net_free(struct anet *n)
{
	map_free_values(&n->formers);
	sch_free(&md_network_spec_schema, n->lan);
	free(n->name);
	free(n->holders);
	free(n);
}

static void node_free(struct anode *n)
{
	free(n->hostname);
	vec_fini(&n->taken);
	vec_fini(&n->listening);
	free(n);
}

static void alan_free(void *p)
{
	struct alan *l = p;
	free(l->slot);
	free(l);
}

void alloc_free(struct alloc *a)
{
	if (!a)
		return;
	MAP_FOREACH(&a->nets, e)
		net_free(e->value);
	MAP_FOREACH(&a->services, e)
		holder_free(e->value);
	MAP_FOREACH(&a->tasks, e)
		holder_free(e->value);
	MAP_FOREACH(&a->nodes, e)
		node_free(e->value);
	MAP_FOREACH(&a->ports, e) {
		strs_clear(e->value);
		free(e->value);
	}
	map_fini_with(&a->granted, holder_free);
	MAP_FOREACH(&a->hosts, e)
		holder_free(e->value);
	MAP_FOREACH(&a->members, e)
		sch_free(&md_member_schema, e->value);
	map_fini(&a->members);
	kept_fini(&a->kept);
	peers_fini(a);
	map_fini(&a->hosts);
	map_fini_with(&a->lan, alan_free);
	map_free_values(&a->left);
	map_free_values(&a->routed);
	map_fini(&a->nets);
	map_fini(&a->by_name);
	map_fini(&a->services);
	map_fini(&a->tasks);
	map_fini(&a->nodes);
	map_fini(&a->ports);
	vec_fini(&a->pools);
	vec_fini(&a->reserved.places);
	free(a);
}

/* ---- addresses of networks that were removed ---- */

static const char *left_key(uint32_t addr, char out[16])
{
	snprintf(out, 16, "%x", addr);
	return out;
}

static bool is_left(const struct anet *n, uint32_t addr)
{
	char key[16];
	return n->left->count && map_has(n->left, left_key(addr, key));
}

static void left_take(struct alloc *a, struct aholder *h, uint32_t addr)
{
	char key[16];
	size_t *tasks = map_get(&a->left, left_key(addr, key));
	if (!tasks)
		map_put(&a->left, key, tasks = XNEW(size_t));
	++*tasks;
	vec_push(&h->left, addr);
}

static void left_release(struct alloc *a, uint32_t addr)
{
	char key[16];
	size_t *tasks = map_get(&a->left, left_key(addr, key));
	if (--*tasks)
		return;
	free(map_del(&a->left, key));
	a->changes++;
}

/* ---- addresses on LANs ---- */

const struct alan *alan_of(const struct alloc *a, const struct ip_addr *ip)
{
	char key[IP_ADDR_TEXT_MAX];
	return map_get(&a->lan, ip_addr_format(ip, key));
}

char *alan_slot(const struct md_task *t)
{
	if (ID_EMPTY(t->service))
		return NULL;
	return xasprintf("%s/%llu/%s", t->service.s, (unsigned long long)t->slot, t->slot ? "" : t->node.s);
}

/* t: NULL if h is no task. */
static void alan_take(struct alloc *a, struct aholder *h, const char *text, const struct md_task *t)
{
	char key[IP_ADDR_TEXT_MAX];
	struct ip_addr ip;
	if (ip_addr_parse(text, &ip, NULL))
		return;
	ip_addr_format(&ip, key);
	struct alan *l = MAP_ENSURE(&a->lan, key, struct alan);
	CLEAN_FREE char *slot = t ? alan_slot(t) : NULL;
	str_set(&l->slot, !l->holders || streq(l->slot, slot) ? slot : NULL);
	l->holders++;
	vec_push(&h->lan, ip);
}

static void alan_release(struct alloc *a, const struct ip_addr *ip)
{
	char key[IP_ADDR_TEXT_MAX];
	struct alan *l = map_get(&a->lan, ip_addr_format(ip, key));
	if (--l->holders == 0)
		alan_free(map_del(&a->lan, key));
}

/* ---- addresses of a network ---- */

struct anet *anet_of(const struct alloc *a, const char *target)
{
	struct anet *n = map_get(&a->nets, target);
	return n ? n : map_get(&a->by_name, target);
}

static uint32_t pool_size(const struct anet *n)
{
	uint64_t size = n->subnet.bits ? cidr_size(n->range) : 0;
	return size > POOL_MAX ? POOL_MAX : (uint32_t)size;
}

/* Network address, broadcast address and gateway are never allocated. */
static bool reserved(const struct anet *n, uint32_t addr)
{
	return addr == n->subnet.base || addr == n->gateway ||
	       addr == (uint32_t)(n->subnet.base + cidr_size(n->subnet) - 1);
}

size_t anet_total(const struct anet *n)
{
	uint32_t size = pool_size(n), total = size;
	uint32_t last = (uint32_t)(n->subnet.base + cidr_size(n->subnet) - 1);
	const uint32_t out[] = { n->subnet.base, n->gateway, last };
	for (size_t i = 0; i < ARRAY_SIZE(out); i++)
		total -= out[i] >= n->range.base && out[i] - n->range.base < size;
	return total;
}

bool anet_held(const struct anet *n, uint32_t addr)
{
	uint32_t size = pool_size(n);
	if (addr < n->range.base || addr - n->range.base >= size || reserved(n, addr))
		return true;
	return n->holders[addr - n->range.base] || is_left(n, addr);
}

static bool freed_lately(const struct anet *n, uint32_t addr)
{
	uint32_t have = n->n_freed < FREED_MAX ? n->n_freed : FREED_MAX;
	for (uint32_t i = 0; i < have; i++)
		if (n->freed[i] == addr)
			return true;
	return false;
}

static bool is_former(const struct anet *n, uint32_t addr)
{
	char key[16];
	return n->formers.count && map_has(&n->formers, left_key(addr, key));
}

/* Of the former addresses that nobody has, the one that fewest clients still dial. */
static bool oldest_former(const struct anet *n, uint32_t *addr)
{
	const int64_t *oldest = NULL;
	MAP_FOREACH(&n->formers, e) {
		const int64_t *until = e->value;
		uint32_t at = (uint32_t)strtoul(e->key, NULL, 16);
		if ((oldest && *oldest <= *until) || anet_held(n, at))
			continue;
		oldest = until;
		*addr = at;
	}
	return oldest;
}

bool anet_next(struct anet *n, uint32_t *addr)
{
	uint32_t size = pool_size(n);
	if (n->lowest)
		n->cursor = 0;
	enum { UNUSED, FREED_LATELY, KEPT, ROUNDS };
	for (int round = n->lowest ? FREED_LATELY : UNUSED; round < ROUNDS; round++)
		for (uint32_t step = 0; step < size; step++) {
			uint32_t i = (n->cursor + step) % size, at = n->range.base + i;
			if (n->holders[i] || reserved(n, at) || is_left(n, at) || is_former(n, at))
				continue;
			if ((round < FREED_LATELY && freed_lately(n, at)) ||
			    (round < KEPT && kept_has(n->kept, n->name, at)))
				continue;
			n->cursor = (i + 1) % size;
			*addr = n->range.base + i;
			return true;
		}
	return oldest_former(n, addr);
}

void holder_take(struct aholder *h, struct anet *n, uint32_t addr)
{
	uint32_t size = pool_size(n), i = addr - n->range.base;
	struct aplace p = { n, addr };
	vec_push(&h->places, p);
	n->users++;
	if (addr < n->range.base || i >= size)
		return;
	if (n->holders[i] < UINT8_MAX && n->holders[i]++ == 0) {
		n->used++;
		++*n->changes;
	}
}

static void place_release(struct aplace p)
{
	struct anet *n = p.net;
	uint32_t size = pool_size(n), i = p.addr - n->range.base;
	n->users--;
	if (p.addr < n->range.base || i >= size || !n->holders[i])
		return;
	if (--n->holders[i] == 0) {
		n->used--;
		++*n->changes;
	}
}

/* ---- ports ---- */

static const char *port_text(uint32_t key, char out[16])
{
	snprintf(out, 16, "%u/%u", key >> 16, key & 0xffff);
	return out;
}

const char *port_owner(const struct alloc *a, uint32_t key)
{
	char text[16];
	const struct str_list *owners = map_get(&a->ports, port_text(key, text));
	return owners ? owners->v[0] : NULL;
}

const char *alloc_publisher(const struct alloc *a, uint32_t port)
{
	const char *owner = port_owner(a, port);
	const struct aholder *h = owner ? map_get(&a->services, owner) : NULL;
	return h && h->name ? h->name : owner;
}

void port_take(struct alloc *a, struct aholder *h, const char *service, uint32_t key)
{
	char text[16];
	struct str_list *owners = map_get(&a->ports, port_text(key, text));
	if (!owners)
		map_put(&a->ports, text, owners = XNEW(struct str_list));
	if (strs_has(owners, service))
		return;
	strs_add(owners, service);
	vec_push(&h->ports, ((struct aport){ key, owners->v[owners->n - 1] }));
}

static void port_release(struct alloc *a, const struct aport *p)
{
	char text[16];
	struct str_list *owners = map_get(&a->ports, port_text(p->key, text));
	size_t i = 0;
	while (owners->v[i] != p->owner)
		i++;
	free(owners->v[i]);
	owners->v[i] = owners->v[--owners->n];
	if (owners->n)
		return;
	strs_clear(owners);
	free(map_del(&a->ports, text));
}

void holder_release(struct alloc *a, struct aholder *h)
{
	for (size_t i = 0; i < h->places.len; i++)
		place_release(h->places.data[i]);
	for (size_t i = 0; i < h->ports.len; i++)
		port_release(a, &h->ports.data[i]);
	for (size_t i = 0; i < h->left.len; i++)
		left_release(a, h->left.data[i]);
	for (size_t i = 0; i < h->lan.len; i++)
		alan_release(a, &h->lan.data[i]);
	vec_fini(&h->lan);
	h->left.len = 0;
	h->places.len = 0;
	h->ports.len = 0;
}

struct aholder *holder_of(struct alloc *a, struct map *m, const char *id)
{
	struct aholder *h = map_get(m, id);
	if (h) {
		holder_release(a, h);
	} else {
		h = XNEW(struct aholder);
		map_put(m, id, h);
	}
	return h;
}

void holder_del(struct alloc *a, struct map *m, const char *id)
{
	struct aholder *h = map_del(m, id);
	if (!h)
		return;
	for (size_t i = 0; i < h->places.len; i++) {
		struct anet *n = h->places.data[i].net;
		n->freed[n->n_freed++ % FREED_MAX] = h->places.data[i].addr;
	}
	holder_release(a, h);
	holder_free(h);
}

/* ---- objects ---- */

void alloc_cluster_put(struct alloc *a, const struct md_cluster *c)
{
	static const struct md_cluster none;
	c = c ? c : &none;
	a->pools.len = 0;
	for (size_t i = 0; i < c->default_addr_pool.n; i++) {
		struct cidr p;
		if (!cidr_parse(c->default_addr_pool.v[i], &p))
			vec_push(&a->pools, p);
	}
	if (!a->pools.len) {
		struct cidr ten = { 10u << 24, 8 };
		vec_push(&a->pools, ten);
	}
	a->subnet_bits = c->subnet_size ? c->subnet_size : 24;
}

void alloc_node_put(struct alloc *a, const struct md_node *node)
{
	alloc_node_del(a, node->meta.id);
	struct anode *n = XNEW(struct anode);
	const struct md_node_description *d = &node->description;
	n->hostname = xstrdup(d->hostname ? d->hostname : node->meta.id);
	for (int links = 1; links >= 0; links--) {
		const struct str_list *l = links ? &d->host_addrs : &d->underlay;
		struct ataken t = { .link = links };
		for (size_t i = 0; i < l->n; i++)
			if (!cidr_parse(l->v[i], &t.range))
				vec_push(&n->taken, t);
	}
	for (size_t i = 0; i < d->host_ports.n; i++) {
		uint32_t key = md_port_key(d->host_ports.v[i].protocol, d->host_ports.v[i].port);
		vec_push(&n->listening, key);
	}
	LIST_EACH(&d->network_configs, const struct md_network_spec, c) {
		struct ataken t = { .link = true };
		if (md_lan_subnet(c, &t.range))
			vec_push(&n->taken, t);
	}
	struct aholder *h = holder_of(a, &a->hosts, node->meta.id);
	for (size_t i = 0; i < d->host_addrs.n; i++)
		alan_take(a, h, d->host_addrs.v[i], NULL);
	map_put(&a->nodes, node->meta.id, n);
}

void alloc_address_put(struct alloc *a, const char *id, const char *addr, bool routed)
{
	struct cidr c;
	free(map_del(&a->routed, id));
	holder_del(a, &a->hosts, id);
	if (!addr)
		return;
	alan_take(a, holder_of(a, &a->hosts, id), addr, NULL);
	if (routed && !cidr_parse(addr, &c))
		map_put(&a->routed, id, xmemdup(&c, sizeof(c)));
}

void alloc_node_del(struct alloc *a, const char *id)
{
	struct anode *n = map_del(&a->nodes, id);
	holder_del(a, &a->hosts, id);
	if (n)
		node_free(n);
}

static void net_shape(struct anet *n, const struct md_network *o)
{
	const struct md_ipam_config *c = o->ipam.configs.n ? &o->ipam.configs.v[0] : NULL;
	struct cidr subnet = { 0 }, range;
	if (!o->spec.ipv6_enabled || ip_addr_parse_net6(md_network_subnet6(o), &n->net6, &n->bits6))
		n->net6 = (struct ip_addr){ 0 };
	n->no4 = o->spec.ipv4_disabled;
	if (!c || cidr_parse(c->subnet, &subnet) || !subnet.bits)
		return;
	if (!c->ip_range || cidr_parse(c->ip_range, &range) || !cidr_overlap(subnet, range))
		range = subnet;
	uint32_t gateway = subnet.base + 1;
	if (c->gateway && cidr_parse_addr(c->gateway, &gateway))
		gateway = subnet.base + 1;
	if (n->holders && n->subnet.base == subnet.base && n->subnet.bits == subnet.bits)
		return; /* the subnet of a network never changes */
	n->subnet = subnet;
	n->range = range;
	n->gateway = gateway;
	free(n->holders);
	n->holders = xcalloc(pool_size(n), 1);
	n->used = 0;
	n->cursor = 0;
	for (size_t i = 0; i < c->reserved.n; i++) {
		uint32_t addr;
		if (cidr_parse_addr(c->reserved.v[i].value, &addr) || addr < range.base ||
		    addr - range.base >= pool_size(n) || n->holders[addr - range.base])
			continue;
		n->holders[addr - range.base] = 1; /* for ever */
		n->used++;
	}
}

void alloc_network_put(struct alloc *a, const struct md_network *o)
{
	struct cidr subnet;
	if (!alloc_network_ours(&o->spec) && !md_network_lan(&o->spec))
		return;
	struct anet *n = map_get(&a->nets, o->meta.id);
	if (!n) {
		n = XNEW(struct anet);
		mesh_id_set(n->id, o->meta.id);
		n->name = xstrdup(o->spec.name ? o->spec.name : o->meta.id);
		n->changes = &a->changes;
		n->left = &a->left;
		n->kept = &a->kept;
		map_put(&a->nets, n->id, n);
		map_put(&a->by_name, n->name, n);
		n->lan = md_network_lan(&o->spec) ? sch_dup(&md_network_spec_schema, &o->spec) : NULL;
		if (n->lan && md_lan_subnet(n->lan, &subnet))
			map_put(&a->routed, n->id, xmemdup(&subnet, sizeof(subnet)));
	}
	n->vni = o->vni;
	n->lowest = !md_ipam_serial(&o->spec, true);
	n->ingress = o->spec.ingress;
	if (n->ingress)
		a->ingress = n;
	const struct cidr before = n->subnet;
	net_shape(n, o);
	if (n->subnet.base != before.base || n->subnet.bits != before.bits)
		peers_take_again(a, n->name);
	if (n->subnet.bits && n->subnet.base + cidr_size(n->subnet) > a->subnet_cursor && !o->spec.ipam && !n->ingress)
		a->subnet_cursor = n->subnet.base + cidr_size(n->subnet);
	if (n->vni % DP_VNI_ENCRYPTED >= a->vni_cursor)
		a->vni_cursor = n->vni % DP_VNI_ENCRYPTED + 1;
}

static void forget_net(struct alloc *a, struct map *holders, const struct anet *n)
{
	MAP_FOREACH(holders, e) {
		struct aholder *h = e->value;
		for (size_t i = h->places.len; i-- > 0;) {
			if (h->places.data[i].net != n)
				continue;
			if (holders == &a->tasks)
				left_take(a, h, h->places.data[i].addr);
			vec_remove(&h->places, i);
		}
	}
}

void alloc_network_del(struct alloc *a, const char *id)
{
	struct anet *n = map_del(&a->nets, id);
	if (!n)
		return;
	free(map_del(&a->routed, id));
	if (map_get(&a->by_name, n->name) == n)
		map_del(&a->by_name, n->name);
	if (a->ingress == n)
		a->ingress = NULL;
	if (a->reserved.places.len && a->reserved.places.data[0].net == n)
		holder_release(a, &a->reserved);
	if (n->users) { /* some objects still refer to it */
		forget_net(a, &a->services, n);
		forget_net(a, &a->tasks, n);
		forget_net(a, &a->granted, n);
	}
	net_free(n);
}

/*
 * Moves next-fit behind the address of the newest object; among objects created at the same time, behind the highest
 * address.
 */
static void resume_behind(struct anet *n, uint32_t addr, int64_t created_at)
{
	if (addr < n->range.base || addr - n->range.base >= pool_size(n))
		return;
	uint32_t cursor = (addr - n->range.base + 1) % pool_size(n);
	if (created_at > n->resumed || (created_at == n->resumed && cursor > n->cursor))
		n->cursor = cursor;
	if (created_at > n->resumed)
		n->resumed = created_at;
}

static void take_text(const struct alloc *a, struct aholder *h, struct anet *n, const char *text, int64_t created_at)
{
	uint32_t addr;
	CLEAN_FREE char *v4 = text ? md_addr4(text) : NULL;
	if (!n || !n->subnet.bits || cidr_parse_addr(v4, &addr))
		return;
	if (h)
		holder_take(h, n, addr);
	if (a->resuming)
		resume_behind(n, addr, created_at);
}

void alloc_resume(struct alloc *a, bool on)
{
	a->resuming = on;
}

void alloc_service_put(struct alloc *a, const struct md_service *s)
{
	struct aholder *h = holder_of(a, &a->services, s->meta.id);
	str_set(&h->name, s->spec.name);
	for (size_t i = 0; i < s->endpoint.vips.n; i++)
		take_text(a, h, map_get(&a->nets, s->endpoint.vips.v[i].network.s), s->endpoint.vips.v[i].addr,
		          s->meta.created_at);
	LIST_EACH(&s->endpoint.ports, const struct md_port, p)
		if (p->mode != MD_PUBLISH_HOST && p->published)
			port_take(a, h, s->meta.id, md_port_key(p->protocol, p->published));
}

void alloc_service_del(struct alloc *a, const char *id)
{
	holder_del(a, &a->services, id);
}

static void take_left(struct alloc *a, struct aholder *h, const char *text)
{
	uint32_t addr;
	CLEAN_FREE char *v4 = text ? md_addr4(text) : NULL;
	if (v4 && !cidr_parse_addr(v4, &addr))
		left_take(a, h, addr);
}

static void take_attachments(struct alloc *a, struct aholder *h, const struct md_task *t)
{
	LIST_EACH(&t->attachments, const struct md_attachment, at) {
		struct anet *n = map_get(&a->nets, at->network.s);
		for (size_t j = 0; j < at->addresses.n; j++)
			if (h && at->lan)
				alan_take(a, h, at->addresses.v[j], t);
			else if (h && !n)
				take_left(a, h, at->addresses.v[j]);
			else
				take_text(a, h, n, at->addresses.v[j], t->meta.created_at);
	}
}

void alloc_task_put(struct alloc *a, const struct md_task *t)
{
	/* An ended task holds no address; its object keeps the text for the history. */
	if (md_task_ended(t) || !t->attachments.n) {
		alloc_task_del(a, t->meta.id);
		if (a->resuming)
			take_attachments(a, NULL, t);
		return;
	}
	take_attachments(a, holder_of(a, &a->tasks, t->meta.id), t);
}

void alloc_task_del(struct alloc *a, const char *id)
{
	holder_del(a, &a->tasks, id);
}

/* A member holds its addresses like a task of its slot that never ends. */
void alloc_member_put(struct alloc *a, const struct md_member *m)
{
	const struct md_task like = { .meta = m->meta,
		                      .service = m->service,
		                      .slot = m->slot,
		                      .node = m->node,
		                      .attachments = { .v = m->attachments.v, .n = m->attachments.n } };

	alloc_task_put(a, &like);
	sch_free(&md_member_schema, map_put(&a->members, m->meta.id, sch_dup(&md_member_schema, m)));
}

void alloc_member_del(struct alloc *a, const char *id)
{
	alloc_task_del(a, id);
	sch_free(&md_member_schema, map_del(&a->members, id));
}

const struct md_attachment *anet_member(const struct alloc *a, const struct anet *n, const struct md_task *t)
{
	char id[MESH_ID_LEN + 1];
	if (!a->members.count || !md_is_stateful(&t->service_labels))
		return NULL;

	return md_member_attachment(map_get(&a->members, md_member_id_of(t, id)), n->id);
}

/* The records of the attachment's network, and the key of its address there; NULL: there are none. */
static struct map *formers_of(const struct alloc *a, const struct md_attachment *at, char key[16])
{
	struct anet *n = map_get(&a->nets, at->network.s);
	CLEAN_FREE char *v4 = at->addresses.n ? md_addr4(at->addresses.v[0]) : NULL;
	uint32_t addr;
	if (!n || !v4 || cidr_parse_addr(v4, &addr))
		return NULL;
	left_key(addr, key);
	return &n->formers;
}

void alloc_former_put(struct alloc *a, const struct md_former *f)
{
	char key[16];
	for (size_t i = 0; i < f->attachments.n; i++) {
		struct map *m = formers_of(a, &f->attachments.v[i], key);
		if (m)
			free(map_put(m, key, xmemdup(&f->until, sizeof(f->until))));
	}
}

/* In a full network, a later task may have had the address and left it too. */
void alloc_former_del(struct alloc *a, const struct md_former *f)
{
	char key[16];
	for (size_t i = 0; i < f->attachments.n; i++) {
		struct map *m = formers_of(a, &f->attachments.v[i], key);
		const int64_t *until = m ? map_get(m, key) : NULL;
		if (until && *until == f->until)
			free(map_del(m, key));
	}
}

size_t alloc_network_users(const struct alloc *a, const char *id)
{
	const struct anet *n = map_get(&a->nets, id);
	return n ? n->users : 0;
}

uint64_t alloc_changes(const struct alloc *a)
{
	return a->changes;
}

bool alloc_network_usage(const struct alloc *a, const char *id, size_t *used, size_t *total)
{
	const struct anet *n = map_get(&a->nets, id);
	if (!n)
		return false;
	*used = n->used;
	*total = n->subnet.bits ? anet_total(n) : 0;
	return true;
}

const char *alloc_ingress(const struct alloc *a)
{
	return a->ingress && a->ingress->subnet.bits ? a->ingress->id : NULL;
}

void alloc_reserve(struct alloc *a, uint32_t addr)
{
	holder_take(&a->reserved, a->ingress, addr);
}

bool alloc_reserve_next(struct alloc *a, uint32_t *addr)
{
	if (!anet_next(a->ingress, addr))
		return false;
	alloc_reserve(a, *addr);
	return true;
}

void alloc_unreserve_all(struct alloc *a)
{
	holder_release(a, &a->reserved);
}
