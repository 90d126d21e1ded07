/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what a driver's table holds, item by item: equality, names, and tables of them by key. */
#include "dataplane/plan/plan.h"

#include <netinet/in.h>
#include <stdio.h>

/* ---- items --------------------------------------------------------------------------------------- */

struct item *item_new(enum item_kind kind)
{
	struct item *i = XNEW(struct item);
	i->kind = kind;
	return i;
}

struct item *item_ref(const struct item *i)
{
	struct item *shared = (struct item *)i;
	shared->sharers++;
	return shared;
}

void item_free(struct item *i)
{
	if (i && i->sharers) {
		i->sharers--;
		return;
	}
	if (i && i->kind == ITEM_SERVICE) {
		vec_fini(&i->backends);
		vec_fini(&i->ranges);
		vec_fini(&i->split);
	}
	if (i && i->kind == ITEM_POLICY)
		vec_fini(&i->rule);
	if (i && i->kind == ITEM_PORT)
		vec_fini(&i->bound);
	free(i);
}

struct item *item_dup(const struct item *i)
{
	struct item *out = xmemdup(i, sizeof(*i));
	out->sharers = 0;
	if (i->kind == ITEM_POLICY) {
		out->rule.data = i->rule.len ? xmemdup(i->rule.data, i->rule.len * sizeof(*i->rule.data)) : NULL;
		out->rule.cap = i->rule.len;
		out->policy.v = out->rule.data;
	}
	if (i->kind == ITEM_PORT) {
		out->bound.data = i->bound.len ? xmemdup(i->bound.data, i->bound.len * sizeof(*i->bound.data)) : NULL;
		out->bound.cap = i->bound.len;
		out->port.bound = out->bound.data;
	}
	if (i->kind != ITEM_SERVICE)
		return out;
	out->backends.data = NULL;
	out->backends.len = out->backends.cap = 0;
	for (size_t b = 0; b < i->backends.len; b++)
		vec_push(&out->backends, i->backends.data[b]);
	out->svc.backends = out->backends.data;
	out->ranges.data = NULL;
	out->ranges.len = out->ranges.cap = 0;
	for (size_t r = 0; r < i->ranges.len; r++)
		vec_push(&out->ranges, i->ranges.data[r]);
	out->svc.ranges = out->ranges.data;
	out->split.data = i->split.len ? xmemdup(i->split.data, i->split.len * sizeof(*i->split.data)) : NULL;
	out->split.cap = i->split.len;
	out->svc.split = out->split.data;
	return out;
}

static bool ip_eq(const struct ip_addr *a, const struct ip_addr *b)
{
	return memcmp(a, b, sizeof(*a)) == 0;
}

static bool backend_equal(const struct ebpf_backend *a, const struct ebpf_backend *b)
{
	return ip_eq(&a->ip, &b->ip) && ip_eq(&a->node, &b->node) && a->local == b->local && a->weight == b->weight &&
	       a->state == b->state && a->spare == b->spare && a->suspected == b->suspected && a->stops == b->stops &&
	       a->group == b->group && !memcmp(a->ejected, b->ejected, sizeof(a->ejected));
}

static bool range_equal(const struct ebpf_range *a, const struct ebpf_range *b)
{
	return ip_eq(&a->net, &b->net) && a->prefix == b->prefix && a->dialled == b->dialled;
}

static bool split_equal(const struct item *a, const struct item *b)
{
	bool same = a->split.len == b->split.len;
	for (size_t i = 0; i < a->split.len && same; i++) {
		const struct ebpf_split_range *x = &a->split.data[i], *y = &b->split.data[i];
		same = ip_eq(&x->net, &y->net) && x->prefix == y->prefix && x->ended == y->ended &&
		       x->group == y->group && x->sleeper == y->sleeper;
	}
	return same;
}

static bool service_equal(const struct item *a, const struct item *b)
{
	if (a->svc.vni != b->svc.vni || a->svc.direct_return != b->svc.direct_return ||
	    a->svc.encrypted != b->svc.encrypted || a->svc.affinity_s != b->svc.affinity_s ||
	    a->svc.wake != b->svc.wake || a->svc.refuses != b->svc.refuses || a->backends.len != b->backends.len ||
	    a->ranges.len != b->ranges.len)
		return false;
	if (memcmp(a->svc.public_ports, b->svc.public_ports, sizeof(a->svc.public_ports)) != 0)
		return false;
	if (!ip_eq(&a->svc.search.next, &b->svc.search.next) || a->svc.search.steps != b->svc.search.steps)
		return false;
	for (size_t i = 0; i < a->ranges.len; i++)
		if (!range_equal(&a->ranges.data[i], &b->ranges.data[i]))
			return false;
	for (size_t i = 0; i < a->backends.len; i++)
		if (!backend_equal(&a->backends.data[i], &b->backends.data[i]))
			return false;
	return true;
}

static bool rules_equal(const struct item *a, const struct item *b)
{
	if (a->policy.own != b->policy.own || a->policy.from != b->policy.from || a->policy.to != b->policy.to ||
	    a->policy.closed != b->policy.closed || a->policy.names != b->policy.names || a->rule.len != b->rule.len)
		return false;
	for (size_t i = 0; i < a->rule.len; i++) {
		const struct ebpf_rule *x = &a->rule.data[i], *y = &b->rule.data[i];
		if (x->to != y->to || x->who != y->who || !ip_eq(&x->net, &y->net) || x->prefix != y->prefix ||
		    x->port != y->port)
			return false;
	}
	return true;
}

static bool bound_equal(const struct ebpf_port *a, const struct ebpf_port *b)
{
	bool same = a->n_bound == b->n_bound;
	for (size_t i = 0; i < a->n_bound && same; i++) {
		const struct ebpf_bound *x = &a->bound[i], *y = &b->bound[i];
		same = ip_eq(&x->at, &y->at) && x->service == y->service && x->target == y->target;
	}
	return same;
}

bool item_equal(const struct item *a, const struct item *b)
{
	const struct ebpf_network *na = &a->network, *nb = &b->network;
	const struct ebpf_endpoint *ea = &a->endpoint, *eb = &b->endpoint;
	const struct ebpf_port *pa = &a->port, *pb = &b->port;
	if (a->kind != b->kind)
		return false;
	switch (a->kind) {
	case ITEM_HOST_ADDR:
		return ip_eq(&a->addr, &b->addr) && a->prefix == b->prefix && a->of_cluster == b->of_cluster;
	case ITEM_NODE:
		return ip_eq(&a->addr, &b->addr) && ip_eq(&a->addr6, &b->addr6) && a->step == b->step &&
		       a->other_tables == b->other_tables;
	case ITEM_VIP:
		return ip_eq(&a->addr, &b->addr) && ip_eq(&a->addr6, &b->addr6) && a->service == b->service &&
		       !memcmp(&a->proxied, &b->proxied, sizeof(a->proxied));
	case ITEM_FORMER:
		return ip_eq(&a->addr, &b->addr) && ip_eq(&a->addr6, &b->addr6) && a->service == b->service &&
		       a->former.vni == b->former.vni && ip_eq(&a->former.vip, &b->former.vip) &&
		       ip_eq(&a->former.task, &b->former.task) && a->former.runs == b->former.runs &&
		       a->former.waits == b->former.waits;
	case ITEM_NETWORK:
		return na->vni == nb->vni && ip_eq(&na->subnet, &nb->subnet) && ip_eq(&na->gateway, &nb->gateway) &&
		       na->prefix == nb->prefix && na->internal == nb->internal && na->ingress == nb->ingress &&
		       ip_eq(&na->net6, &nb->net6);
	case ITEM_ENDPOINT:
		return ea->vni == eb->vni && ip_eq(&ea->ip, &eb->ip) && ip_eq(&ea->node, &eb->node) &&
		       ea->local == eb->local && ea->who == eb->who && ea->closed == eb->closed &&
		       ea->proxy == eb->proxy && ea->proxy_only == eb->proxy_only && ea->apart == eb->apart &&
		       ea->encrypted == eb->encrypted;
	case ITEM_POLICY:
		return rules_equal(a, b);
	case ITEM_SERVICE:
		return a->svc.key == b->svc.key && service_equal(a, b) && split_equal(a, b);
	case ITEM_PORT:
		return pa->proto == pb->proto && pa->published == pb->published && pa->target == pb->target &&
		       pa->service == pb->service && pa->host_mode == pb->host_mode && pa->vni == pb->vni &&
		       ip_eq(&pa->ip, &pb->ip) && pa->closed_here == pb->closed_here && pa->only4 == pb->only4 &&
		       bound_equal(pa, pb);
	default:
		return false;
	}
}

const char *plan_proto_text(uint8_t proto)
{
	return proto == IPPROTO_TCP ? "tcp" : proto == IPPROTO_UDP ? "udp" : "sctp";
}

const char *item_format(const struct item *i, char out[96])
{
	char ip[IP_ADDR_TEXT_MAX];
	switch (i->kind) {
	case ITEM_HOST_ADDR:
		snprintf(out, 96, "host address %s", ip_addr_format(&i->addr, ip));
		break;
	case ITEM_NODE:
		snprintf(out, 96, "node %s", ip_addr_format(&i->addr, ip));
		break;
	case ITEM_NETWORK:
		snprintf(out, 96, "network %u", i->network.vni);
		break;
	case ITEM_ENDPOINT:
		snprintf(out, 96, "endpoint %u/%s", i->endpoint.vni, ip_addr_format(&i->endpoint.ip, ip));
		break;
	case ITEM_SERVICE:
		snprintf(out, 96, "service %016llx", (unsigned long long)i->svc.key);
		break;
	case ITEM_POLICY:
		snprintf(out, 96, "rules of service %016llx", (unsigned long long)i->policy.own);
		break;
	case ITEM_VIP:
		snprintf(out, 96, "virtual address %s", ip_addr_format(&i->addr, ip));
		break;
	case ITEM_FORMER:
		snprintf(out, 96, "former address %s", ip_addr_format(&i->addr, ip));
		break;
	default:
		snprintf(out, 96, "port %u/%s", i->port.published, plan_proto_text(i->port.proto));
		break;
	}
	return out;
}

/* ---- tables -------------------------------------------------------------------------------------- */

static char *put_hex(char *out, const void *bytes, size_t n)
{
	for (const uint8_t *b = bytes; n; b++, n--) {
		*out++ = "0123456789abcdef"[*b >> 4];
		*out++ = "0123456789abcdef"[*b & 15];
	}
	return out;
}

/* Most items are endpoints, and snprintf takes several times as long. */
static void endpoint_key(const struct ebpf_endpoint *e, char out[PLAN_KEY_MAX])
{
	size_t skipped = ip_addr_is_v4(&e->ip) ? sizeof(e->ip.b) - 4 : 0;
	*out++ = 'e';
	out = put_hex(out, &e->vni, sizeof(e->vni));
	*put_hex(out, e->ip.b + skipped, sizeof(e->ip.b) - skipped) = '\0';
}

const char *plan_key(const struct item *i, char out[PLAN_KEY_MAX])
{
	char ip[IP_ADDR_TEXT_MAX];
	switch (i->kind) {
	case ITEM_NETWORK:
		snprintf(out, PLAN_KEY_MAX, "%d %u", i->kind, i->network.vni);
		break;
	case ITEM_ENDPOINT:
		endpoint_key(&i->endpoint, out);
		break;
	case ITEM_SERVICE:
		*out = 's';
		*put_hex(out + 1, &i->svc.key, sizeof(i->svc.key)) = '\0';
		break;
	case ITEM_POLICY:
		snprintf(out, PLAN_KEY_MAX, "%d %016llx", i->kind, (unsigned long long)i->policy.own);
		break;
	case ITEM_PORT:
		*out = 'p';
		*put_hex(put_hex(out + 1, &i->port.proto, 1), &i->port.published, sizeof(i->port.published)) = '\0';
		break;
	case ITEM_HOST_ADDR:
		snprintf(out, PLAN_KEY_MAX, "%d %s/%u", i->kind, ip_addr_format(&i->addr, ip), i->prefix);
		break;
	default:
		snprintf(out, PLAN_KEY_MAX, "%d %s", i->kind, ip_addr_format(&i->addr, ip));
		break;
	}
	return out;
}

void plan_table_fini(struct plan_table *t)
{
	MAP_FOREACH(&t->items, e)
		item_free(e->value);
	map_fini(&t->items);
}

bool plan_table_add(struct plan_table *t, struct item *i)
{
	char key[PLAN_KEY_MAX];
	plan_key(i, key);
	if (map_has(&t->items, key)) {
		item_free(i);
		return false;
	}
	map_put(&t->items, key, i);
	return true;
}

void plan_table_put(struct plan_table *t, struct item *i)
{
	char key[PLAN_KEY_MAX];
	item_free(map_put(&t->items, plan_key(i, key), i));
}

void plan_table_del(struct plan_table *t, const struct item *i)
{
	char key[PLAN_KEY_MAX];
	item_free(map_del(&t->items, plan_key(i, key)));
}

const struct item *plan_table_get(const struct plan_table *t, const struct item *like)
{
	char key[PLAN_KEY_MAX];
	return map_get(&t->items, plan_key(like, key));
}

uint64_t plan_text_key(const char *text)
{
	uint64_t h = hash64(text, strlen(text));
	return h ? h : 1;
}

uint64_t plan_service_key(const service_id *s, const network_id *n)
{
	char text[2 * (MESH_ID_LEN + 1)];
	char *end = stpcpy(text, s->s);
	*end++ = '/';
	strcpy(end, n->s);
	return plan_text_key(text);
}
