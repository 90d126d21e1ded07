/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <netinet/in.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/core/mem.h"
#include "dataplane/plan/plan.h"
#include "dataplane/plan/search.h"
#include "dataplane/state/near.h"
#include "dataplane/state/policy.h"
#include "dataplane/state/silence.h"

/* Scales the weights of a split, which are divided among the tasks of each service: keeps rounding errors small. */
#define SHARE_SCALE 1000

/* A possible backend, of one of the services in the split. */
struct candidate {
	struct ebpf_backend b;
	size_t share;    /* whose task: index in the split */
	bool silent;     /* new flows avoid it, because its node does not answer */
	bool lost;       /* that has lasted, so its flows may get other tasks */
	bool unready;    /* It gets no new flows even if no other task does. */
	size_t nearness; /* higher is nearer; 0: it shares nothing of dp_service.near with this node */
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
	if (!node || plan_is_cut_off(in->desired, in->pairs, in->encrypts, node))
		return false;
	/* No tunnel leads to a node that has only the other protocol. The cluster refuses such nodes. */
	return underlay_parse(node->addr, &out->node, NULL) == 0 &&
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

/* The silence from which on new flows avoid a node. A client with affinity would lose its task by that. */
static enum silence avoided_from(const struct dp_service *s)
{
	return s->affinity_s ? SILENCE_LONG : SILENCE_SHORT;
}

/* On the ingress network clients dial the published ports. */
static void put_ejected(const struct dp_service *s, const struct dp_endpoint *ep, struct ebpf_backend *b)
{
	size_t n = 0;
	LIST_EACH(&ep->ports, const struct dp_port_state, at) {
		if (!at->fault || !at->port || at->port > UINT16_MAX)
			continue;
		if (!s->ports.n && n < ARRAY_SIZE(b->ejected))
			b->ejected[n++] = (uint16_t)at->port;
		LIST_EACH(&s->ports, const struct dp_port, p)
			if (p->protocol == IPPROTO_TCP && p->target == at->port && n < ARRAY_SIZE(b->ejected))
				b->ejected[n++] = (uint16_t)p->published;
	}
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
		enum silence silence = p.local ? SILENCE_NONE : silence_at(in->silent, ep);
		bool ended = p.local && in->ended && map_has(in->ended, ep->task.s);
		struct candidate x = { .b = { .ip = p.ip,
			                      .node = p.node,
			                      .local = p.local,
			                      .weight = ep->weight ? ep->weight : 1,
			                      .state = ended ? DP_DRAINING : silence_own_state(ep) },
			               .share = share,
			               .unready = ep->unready,
			               .nearness =
			                       dp_nearness(&in->desired->nodes, &in->desired->self, &b->s->near, ep),
			               .silent = silence && silence >= avoided_from(b->s),
			               .lost = silence == SILENCE_LONG };
		x.b.stops = x.b.state == DP_DRAINING && !ended && !ep->unready && silence != SILENCE_LONG;
		if (!in->leaderless)
			put_ejected(b->s, ep, &x.b);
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
		here |= x->local && x->state == DP_SERVING && !x->spare && !*x->ejected;
	}
	for (size_t i = 0; i < b->found.len; i++)
		if (!b->found.data[i].b.local && (here || b->s->local == DP_LOCAL_REQUIRE))
			b->found.data[i].b.spare = true;
}

/* Of each service of a split, only the nearest tasks that answer get new flows. So the weights hold. */
static void keep_near(struct build *b)
{
	CLEAN_FREE size_t *best = xcalloc(b->s->split.n + 1, sizeof(*best));
	for (size_t i = 0; i < b->found.len; i++) {
		const struct candidate *c = &b->found.data[i];
		if (c->b.state == DP_SERVING && !c->silent && !*c->b.ejected && c->nearness > best[c->share])
			best[c->share] = c->nearness;
	}
	for (size_t i = 0; i < b->found.len; i++)
		b->found.data[i].b.spare |= b->found.data[i].nearness < best[b->found.data[i].share];
}

/* A connection that avoids an ejected task is hashed again over all services of the split, so that task gets no weight. */
static void keep_shares(struct build *b)
{
	CLEAN_FREE bool *answers = xcalloc(b->s->split.n + 1, sizeof(*answers));
	VEC_EACH(&b->found, const struct candidate, c)
		answers[c->share] |= c->b.state == DP_SERVING && !c->b.spare && !*c->b.ejected;
	VEC_EACH(&b->found, struct candidate, c)
		c->b.spare |= *c->b.ejected && answers[c->share];
}

/* Divides a service's weight among those of its tasks that take new flows, by their own weights. */
static void weigh(struct build *b)
{
	CLEAN_FREE uint64_t *sum = xcalloc(b->s->split.n + 1, sizeof(*sum));
	VEC_EACH(&b->found, const struct candidate, c)
		if (c->b.state == DP_SERVING && !c->b.spare)
			sum[c->share] += c->b.weight;

	VEC_EACH(&b->found, struct candidate, c) {
		uint64_t share = (uint64_t)weight_of(b->s, c->share) * SHARE_SCALE * c->b.weight;
		c->b.weight = sum[c->share] && share > sum[c->share] ? (uint32_t)(share / sum[c->share]) : 1;
	}
}

/*
 * If all tasks that have a weight are draining, new clients go to them all the same: better than to none. Those of a service that sleeps
 * wait for the next task.
 */
static void keep_last(struct build *b)
{
	if (b->s->wake)
		return;
	for (size_t i = 0; i < b->found.len; i++)
		if (b->found.data[i].b.state == DP_SERVING && !b->found.data[i].b.spare)
			return;
	VEC_EACH(&b->found, struct candidate, c) {
		if (c->b.state != DP_DRAINING || c->b.spare || c->unready)
			continue;
		c->b.state = DP_SERVING;
		c->b.stops = false;
	}
}

/* Tasks on silent nodes keep only their open flows, if another task takes the new ones. */
static void avoid_silent(struct build *b)
{
	bool other = false;
	for (size_t i = 0; i < b->found.len; i++) {
		const struct candidate *c = &b->found.data[i];
		other |= !c->silent && c->b.state == DP_SERVING && !c->b.spare;
	}
	for (size_t i = 0; i < b->found.len && other; i++) {
		struct candidate *c = &b->found.data[i];
		if (!c->silent || c->b.state != DP_SERVING)
			continue;
		c->b.state = DP_DRAINING;
		c->b.suspected = !c->lost;
	}
}

/* ---- ranges of clients that go to one service of the split ---- */

/* Of a service's tasks, those of the highest rank get the clients of its ranges. */
enum rank { RANK_NONE, RANK_SILENT, RANK_ANY, RANK_LOCAL };

static enum rank rank_of(const struct build *b, const struct candidate *c)
{
	if (c->b.state != DP_SERVING || (!c->b.local && b->s->local == DP_LOCAL_REQUIRE))
		return RANK_NONE;
	if (c->b.local && b->s->local != DP_LOCAL_OFF && (!*c->b.ejected || b->s->local == DP_LOCAL_REQUIRE))
		return RANK_LOCAL;
	return c->silent ? RANK_SILENT : RANK_ANY;
}

static bool can_sleep(const struct plan_in *in, const service_id *id, const network_id *network)
{
	char key[DESIRED_KEY_MAX];
	snprintf(key, sizeof(key), "%s/%s", id->s, network->s);
	const struct dp_service *s = map_get(&in->desired->services, key);
	return s && s->wake;
}

/* Makes these tasks the group of r. If there are none, its clients wait for a service that sleeps, or go by the weights. */
static void make_group(struct build *b, const struct plan_in *in, const service_id *whose, struct ebpf_split_range *r)
{
	size_t share = 0;
	enum rank top = RANK_NONE;
	bool serves = false;
	while (share < b->s->split.n && !ID_EQ(b->s->split.v[share].service, *whose))
		share++;
	if (share == b->s->split.n && !ID_EQ(b->s->id, *whose))
		return;
	for (size_t i = 0; i < b->found.len; i++) {
		const struct candidate *c = &b->found.data[i];
		if (c->share == share && rank_of(b, c) > top)
			top = rank_of(b, c);
		serves |= c->share == share && (c->b.state == DP_SERVING || c->silent);
	}
	if (!serves && can_sleep(in, whose, &b->s->network))
		r->sleeper = plan_service_key(whose, &b->s->network);
	/* Clients with affinity get a task anew when the group's number changes. */
	r->group = top || r->sleeper ? (plan_text_key(whose->s) | 1) ^ (top == RANK_LOCAL ? 2 : 0) : 0;
	for (size_t i = 0; top && i < b->found.len; i++)
		if (b->found.data[i].share == share && rank_of(b, &b->found.data[i]) == top)
			b->found.data[i].b.group = r->group;
}

static bool range_contains(const struct ebpf_split_range *outer, const struct ebpf_split_range *inner)
{
	bool v4 = ip_addr_is_v4(&outer->net);
	return v4 == ip_addr_is_v4(&inner->net) && outer->prefix <= inner->prefix &&
	       ip_addr_same_prefix(&outer->net, &inner->net, outer->prefix + (v4 ? 96 : 0));
}

const struct ebpf_split_range *plan_range_of(const struct item *svc, const struct ip_addr *client)
{
	const struct ebpf_split_range one = { .net = *client, .prefix = ip_addr_is_v4(client) ? 32 : 128 };
	for (size_t i = 0; i < svc->split.len; i++)
		if (range_contains(&svc->split.data[i], &one))
			return &svc->split.data[i];
	return NULL;
}

static bool has_other_tasks(const struct build *b)
{
	for (size_t i = 0; i < b->found.len; i++) {
		size_t share = b->found.data[i].share;
		if (share < b->s->split.n && !ID_EQ(b->s->split.v[share].service, b->s->id))
			return true;
	}
	return false;
}

static int longest_first(const void *a, const void *b)
{
	const struct ebpf_split_range *x = a, *y = b;
	return x->prefix != y->prefix ? (x->prefix < y->prefix) - (x->prefix > y->prefix)
	                              : memcmp(&x->net, &y->net, sizeof(x->net));
}

/* The new flows of an ended range go where they would without it. It is left out when all tasks are the service's own. */
static void add_split_ranges(struct plan_run *w, struct build *b)
{
	struct item *it = b->it;
	bool others = b->s->split_ranges.n && has_other_tasks(b);
	for (size_t i = 0; i < b->s->split_ranges.n; i++) {
		const struct dp_split_range *from = &b->s->split_ranges.v[i];
		struct ebpf_split_range r = { .ended = from->ended };
		if (ip_addr_parse(from->range, &r.net, &r.prefix) != 0) {
			plan_problem(w, "service '%s': bad address range '%s'", b->s->name ? b->s->name : b->s->id.s,
			             from->range ? from->range : "");
		} else if (!r.ended || others) {
			if (!r.ended)
				make_group(b, w->in, &from->service, &r);
			vec_push(&it->split, r);
		}
	}
	if (it->split.len > 1)
		qsort(it->split.data, it->split.len, sizeof(*it->split.data), longest_first);
	for (size_t i = 0; i < it->split.len; i++) {
		struct ebpf_split_range *r = &it->split.data[i], *outer = r + 1, *end = it->split.data + it->split.len;
		while (r->ended && outer < end && (outer->ended || !range_contains(outer, r)))
			outer++;
		if (r->ended && outer < end) {
			r->group = outer->group;
			r->sleeper = outer->sleeper;
		}
	}
	it->svc.split = it->split.data;
	it->svc.n_split = it->split.len;
}

/* ---- the service ---- */

static int backend_cmp(const void *a, const void *b)
{
	return memcmp(&((const struct ebpf_backend *)a)->ip, &((const struct ebpf_backend *)b)->ip,
	              sizeof(struct ip_addr));
}

/* A search that left out the node of a connection would end in a reset. */
static void add_search(const struct plan_in *in, struct build *b)
{
	struct VEC(struct ebpf_backend) answering = { 0 };
	for (size_t i = 0; i < b->found.len; i++)
		if (!b->found.data[i].lost)
			vec_push(&answering, b->found.data[i].b);
	b->it->svc.search = search_from(&in->self, answering.data, answering.len);
	vec_fini(&answering);
}

static bool has_unready_task(const struct build *b)
{
	VEC_EACH(&b->found, const struct candidate, c)
		if (c->unready)
			return true;
	return false;
}

static void finish(struct plan_run *w, struct build *b)
{
	struct item *it = b->it;
	for (size_t i = 0; i < b->found.len && b->s->split.n; i++)
		b->found.data[i].b.spare = !weight_of(b->s, b->found.data[i].share);
	it->svc.refuses = b->s->ports.n && !b->s->wake && has_unready_task(b);
	keep_last(b);
	avoid_silent(b);
	if (b->s->local != DP_LOCAL_OFF)
		keep_local(b);
	if (b->s->near.n)
		keep_near(b);
	if (b->s->split.n) {
		keep_shares(b);
		weigh(b);
	}
	add_split_ranges(w, b);
	if (b->s->ports.n)
		add_search(w->in, b);
	it->backends.cap = b->found.len;
	it->backends.data = b->found.len ? xcalloc(b->found.len, sizeof(*it->backends.data)) : NULL;
	for (size_t i = 0; i < b->found.len; i++)
		vec_push(&it->backends, b->found.data[i].b);
	if (it->backends.len > 1)
		qsort(it->backends.data, it->backends.len, sizeof(*it->backends.data), backend_cmp);
	it->svc.backends = it->backends.data;
	it->svc.n = it->backends.len;
}

bool plan_has_bound_port(const struct dp_service *s)
{
	for (size_t i = 0; i < s->ports.n; i++)
		if (s->ports.v[i].addresses.n)
			return true;
	return false;
}

static void put_public_ports(const struct dp_service *s, struct ebpf_service *out)
{
	size_t n = 0;
	if (s->sources.n || (s->addresses.n && !plan_has_bound_port(s)))
		return;
	LIST_EACH(&s->ports, const struct dp_port, p) {
		bool is_public = p->protocol == IPPROTO_TCP && !p->addresses.n && p->target && p->target <= UINT16_MAX;
		if (is_public && n < ARRAY_SIZE(out->public_ports))
			out->public_ports[n++] = (uint16_t)p->target;
	}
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
	put_public_ports(s, &b.it->svc);
	add_ranges(w, b.it, &s->sources, false, s);
	if (!plan_has_bound_port(s))
		add_ranges(w, b.it, &s->addresses, true, s);
	for (size_t i = 0; i < s->split.n; i++) {
		own |= ID_EQ(s->split.v[i].service, s->id);
		add_part(&b, in, &s->split.v[i].service, i);
	}
	if (!own) /* not in the split: old flows only */
		add_part(&b, in, &s->id, s->split.n);
	finish(w, &b);
	vec_fini(&b.found);
	return b.it;
}

struct item *plan_policy_item(struct plan_run *w, const struct dp_service *s, const struct dp_network *net)
{
	if ((!s->policy && !net->closed) || !desired_runs_here(w->in->desired, s))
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
		                           .n = it->rule.len,
		                           .names = dp_name_rules_key(s) };
	return it;
}
