/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdarg.h>
#include <stdio.h>

#include "base/mem.h"
#include "dataplane/plan/plan.h"

/* Scales the weights of a split, which are divided among the tasks of each service: keeps rounding errors small. */
#define SHARE_SCALE 1000

/* A possible backend, of one of the services in the split. */
struct candidate {
	struct ebpf_backend b;
	size_t share; /* whose task: index in the split */
	bool silent;  /* its node does not answer probes */
};
struct build {
	const struct dp_service *s;
	struct item *it;
	struct VEC(struct candidate) found;
};

void plan_problem(struct plan_run *w, const char *fmt, ...)
{
	char text[200];
	va_list ap;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	char *before = map_get(w->problems, w->key);
	map_put(w->problems, w->key, before ? xasprintf("%s; %s", before, text) : xstrdup(text));
	free(before);
}

bool plan_place_of(const struct plan_in *in, const struct dp_endpoint *e, struct plan_place *out)
{
	const struct dp_node *node = map_get(&in->desired->nodes, e->node.s);
	out->net = map_get(&in->desired->networks, e->network.s);
	out->local = desired_is_here(in->desired, e);
	out->node = in->self;
	if (!out->net || !plan_vni(in, out->net) || ip_addr_parse(e->addr, &out->ip, NULL) != 0)
		return false;
	if (out->local)
		return !map_has(in->down, e->task.s);
	/* No tunnel leads to a node that has only the other protocol. The cluster refuses such nodes. */
	return node && underlay_parse(node->addr, &out->node, NULL) == 0 &&
	       underlay_is_name(&out->node) == underlay_is_name(&in->self);
}

static void add_ranges(struct plan_run *w, struct item *it, const struct str_list *texts, bool dialled,
                       const struct dp_service *s)
{
	for (size_t i = 0; i < texts->n; i++) {
		struct ebpf_range r = { .dialled = dialled };
		if (ip_addr_parse(texts->v[i], &r.net, &r.prefix) == 0)
			vec_push(&it->ranges, r);
		else
			plan_problem(w, "service '%s': bad address range '%s'", s->name ? s->name : s->id.s,
			             texts->v[i]);
	}
	it->svc.ranges = it->ranges.data;
	it->svc.n_ranges = it->ranges.len;
}

/* Adds the tasks of a service on the network of b->s. */
static void add_part(struct build *b, const struct plan_in *in, const service_id *whose, size_t share)
{
	char key[DESIRED_KEY_MAX];
	struct plan_place p;
	snprintf(key, sizeof(key), "s %s/%s", whose->s, b->s->network.s);
	const struct desired_entry *entry = desired_entry(in->desired, key);
	for (size_t i = 0; entry && i < entry->n; i++) {
		const struct dp_endpoint *ep = entry->by[i];
		if (!plan_place_of(in, ep, &p) || (!p.local && b->s->encrypted && !in->encrypts))
			continue;
		struct candidate x = { .b = { .ip = p.ip,
			                      .node = p.node,
			                      .local = p.local,
			                      .weight = ep->weight ? ep->weight : 1,
			                      .state = (enum dp_backend_state)ep->state },
			               .share = share,
			               .silent = in->silent && map_has(in->silent, ep->node.s) };
		vec_push(&b->found, x);
	}
}

static uint32_t weight_of(const struct dp_service *s, size_t share)
{
	return share < s->split.n ? s->split.v[share].weight : 0;
}

/* Tasks of other nodes get no new flows if a task here takes them, or if none may leave the node. */
static void keep_local(struct build *b)
{
	bool here = false;
	for (size_t i = 0; i < b->found.len; i++) {
		const struct ebpf_backend *x = &b->found.data[i].b;
		here |= x->local && x->state == DP_SERVING && !x->spare;
	}
	for (size_t i = 0; i < b->found.len; i++)
		if (!b->found.data[i].b.local && (here || b->s->local == DP_LOCAL_REQUIRE))
			b->found.data[i].b.spare = true;
}

/* Divides a service's weight among those of its tasks that take new flows. */
static void weigh(struct build *b)
{
	CLEAN_FREE uint32_t *n = xcalloc(b->s->split.n + 1, sizeof(*n));
	for (size_t i = 0; i < b->found.len; i++) {
		const struct candidate *c = &b->found.data[i];
		n[c->share] += c->b.state == DP_SERVING && !c->b.spare;
	}
	for (size_t i = 0; i < b->found.len; i++) {
		struct candidate *c = &b->found.data[i];
		uint32_t share = weight_of(b->s, c->share) * SHARE_SCALE;
		c->b.weight = n[c->share] && share > n[c->share] ? share / n[c->share] : 1;
	}
}

/*
 * If all tasks are draining, new clients go to them all the same: better than to none. Those of a service that sleeps
 * wait for the next task.
 */
static void keep_last(struct build *b)
{
	if (b->s->wake)
		return;
	for (size_t i = 0; i < b->found.len; i++)
		if (b->found.data[i].b.state == DP_SERVING)
			return;
	for (size_t i = 0; i < b->found.len; i++)
		if (b->found.data[i].b.state == DP_DRAINING)
			b->found.data[i].b.state = DP_SERVING;
}

/* Tasks on silent nodes keep only their open flows, if another task takes the new ones. */
static void avoid_silent(struct build *b)
{
	bool other = false;
	for (size_t i = 0; i < b->found.len; i++) {
		const struct candidate *c = &b->found.data[i];
		other |= !c->silent && c->b.state == DP_SERVING && !c->b.spare;
	}
	for (size_t i = 0; i < b->found.len && other; i++)
		if (b->found.data[i].silent && b->found.data[i].b.state == DP_SERVING)
			b->found.data[i].b.state = DP_DRAINING;
}

static int backend_cmp(const void *a, const void *b)
{
	return memcmp(&((const struct ebpf_backend *)a)->ip, &((const struct ebpf_backend *)b)->ip,
	              sizeof(struct ip_addr));
}

static void finish(struct build *b)
{
	struct item *it = b->it;
	keep_last(b);
	for (size_t i = 0; i < b->found.len && b->s->split.n; i++)
		b->found.data[i].b.spare = !weight_of(b->s, b->found.data[i].share);
	avoid_silent(b);
	if (b->s->local != DP_LOCAL_OFF)
		keep_local(b);
	if (b->s->split.n)
		weigh(b);
	for (size_t i = 0; i < b->found.len; i++)
		vec_push(&it->backends, b->found.data[i].b);
	if (it->backends.len > 1)
		qsort(it->backends.data, it->backends.len, sizeof(*it->backends.data), backend_cmp);
	it->svc.backends = it->backends.data;
	it->svc.n = it->backends.len;
}

static bool has_bound_port(const struct dp_service *s)
{
	for (size_t i = 0; i < s->ports.n; i++)
		if (s->ports.v[i].addresses.n)
			return true;
	return false;
}

struct item *plan_service_item(struct plan_run *w, const struct plan_in *in, const struct dp_service *s, uint32_t vni)
{
	struct build b = { .s = s, .it = XNEW(struct item) };
	bool own = false;
	b.it->kind = ITEM_SERVICE;
	b.it->svc = (struct ebpf_service){ .key = plan_service_key(&s->id, &s->network),
		                           .vni = vni,
		                           .direct_return = s->direct_return,
		                           .encrypted = s->encrypted,
		                           .affinity_s = s->affinity_s,
		                           .wake = (enum dp_wake)s->wake };
	add_ranges(w, b.it, &s->sources, false, s);
	if (!has_bound_port(s))
		add_ranges(w, b.it, &s->addresses, true, s);
	for (size_t i = 0; i < s->split.n; i++) {
		own |= ID_EQ(s->split.v[i].service, s->id);
		add_part(&b, in, &s->split.v[i].service, i);
	}
	if (!own) /* not in the split: old flows only */
		add_part(&b, in, &s->id, s->split.n);
	finish(&b);
	vec_fini(&b.found);
	return b.it;
}

static bool runs_here(const struct plan_in *in, const struct dp_service *s)
{
	char key[DESIRED_KEY_MAX];
	snprintf(key, sizeof(key), "s %s/%s", s->id.s, s->network.s);
	const struct desired_entry *entry = desired_entry(in->desired, key);
	for (size_t i = 0; entry && i < entry->n; i++)
		if (desired_is_here(in->desired, entry->by[i]))
			return true;
	return false;
}

struct item *plan_policy_item(struct plan_run *w, const struct dp_service *s, const struct dp_network *net)
{
	if ((!s->policy && !net->closed) || !runs_here(w->in, s))
		return NULL;
	struct item *it = item_new(ITEM_POLICY);
	for (size_t i = 0; i < s->rules.n; i++) {
		const struct dp_rule *from = &s->rules.v[i];
		struct ebpf_rule r = { .to = from->to, .port = (uint16_t)from->port };
		if (!ID_EMPTY(from->service)) {
			r.who = plan_service_key(&from->service, &s->network);
		} else if (ip_addr_parse(from->range, &r.net, &r.prefix) != 0) {
			plan_problem(w, "service '%s': bad address range '%s'", s->name ? s->name : s->id.s,
			             from->range ? from->range : "");
			continue;
		}
		vec_push(&it->rule, r);
	}
	it->policy = (struct ebpf_policy){ .own = plan_service_key(&s->id, &s->network),
		                           .from = s->policy & DP_POLICY_FROM,
		                           .to = s->policy & DP_POLICY_TO,
		                           .closed = net->closed || (s->policy & DP_POLICY_CLOSED),
		                           .v = it->rule.data,
		                           .n = it->rule.len };
	return it;
}
