/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/routes/state.h"

static void object_free(const struct schema *schema, void *obj)
{
	const struct door_cert *cert = schema == &door_cert_schema ? obj : NULL;
	if (cert && cert->pem.n)
		mesh_wipe(cert->pem.p, cert->pem.n);
	sch_free(schema, obj);
}

static void objects_fini(struct map *m, const struct schema *schema)
{
	MAP_FOREACH(m, e)
		object_free(schema, e->value);
	map_fini(m);
}

/* Stores a copy of obj, or with del removes the key. */
static void put(struct map *m, const struct schema *schema, const char *key, const void *obj, bool del)
{
	object_free(schema, del ? map_del(m, key) : map_put(m, key, sch_dup(schema, obj)));
}

static void forget_ingress(struct door_state *s)
{
	MAP_FOREACH(&s->by_service, e) {
		map_fini(e->value);
		free(e->value);
	}
	map_fini(&s->by_service);
	objects_fini(&s->endpoints, &dp_endpoint_schema);
	sch_free(&dp_network_schema, TAKE(s->ingress));
	free(TAKE(s->address));
}

void door_state_fini(struct door_state *s)
{
	forget_ingress(s);
	objects_fini(&s->routes, &door_route_schema);
	objects_fini(&s->internal, &door_route_schema);
	door_callers_fini(&s->callers);
	objects_fini(&s->certs, &door_cert_schema);
	objects_fini(&s->bans, &dp_bans_schema);
	sch_clear(&door_settings_schema, &s->settings);
	*s = (struct door_state){ 0 };
}

const struct map *door_state_tasks(const struct door_state *s, const service_id *service)
{
	static const struct map none;
	const struct map *tasks = map_get(&s->by_service, service->s);
	return tasks ? tasks : &none;
}

static unsigned follow_network(struct door_state *s, const struct dp_network *n, bool del)
{
	bool same = s->ingress && ID_EQ(s->ingress->id, n->id), comes = !del && n->ingress;
	if (!same && !comes)
		return 0;
	if (!same || !comes)
		forget_ingress(s);
	sch_free(&dp_network_schema, s->ingress);
	s->ingress = comes ? sch_dup(&dp_network_schema, n) : NULL;
	return DOOR_CHANGED_ADDRESS | DOOR_CHANGED_ENDPOINTS;
}

static bool is_own_proxy(const struct dp_endpoint *e, const node_id *self)
{
	return e->proxy && ID_EQ(e->node, *self);
}

static void index_endpoint(struct door_state *s, struct dp_endpoint *e)
{
	struct map *tasks = MAP_ENSURE(&s->by_service, e->service.s, struct map);
	map_put(tasks, e->task.s, e);
}

static void unindex_endpoint(struct door_state *s, const struct dp_endpoint *e)
{
	struct map *tasks = map_get(&s->by_service, e->service.s);
	map_del(tasks, e->task.s);
	if (tasks->count)
		return;
	map_fini(tasks);
	free(map_del(&s->by_service, e->service.s));
}

static unsigned follow_endpoint(struct door_state *s, const struct dp_endpoint *e, bool del, const node_id *self)
{
	if (!s->ingress || !ID_EQ(s->ingress->id, e->network))
		return 0;
	struct dp_endpoint *new = del ? NULL : sch_dup(&dp_endpoint_schema, e);
	struct dp_endpoint *old = del ? map_del(&s->endpoints, e->task.s) : map_put(&s->endpoints, e->task.s, new);
	bool own = (old && is_own_proxy(old, self)) || (new && is_own_proxy(new, self));
	if (old && !(new && ID_EQ(old->service, new->service)))
		unindex_endpoint(s, old);
	if (new)
		index_endpoint(s, new);
	sch_free(&dp_endpoint_schema, old);
	return own ? DOOR_CHANGED_ADDRESS : DOOR_CHANGED_ENDPOINTS;
}

static void find_address(struct door_state *s, const node_id *self)
{
	free(TAKE(s->address));
	MAP_FOREACH(&s->endpoints, e) {
		const struct dp_endpoint *end = e->value;
		if (is_own_proxy(end, self))
			str_set(&s->address, end->addr);
	}
}

/* Networks come first, because a message has its changes in no order. */
static unsigned follow_net(struct door_state *s, const struct dp_delta *net)
{
	unsigned changed = 0;
	LIST_EACH(&net->changes, const struct dp_change, c)
		if (c->kind == DP_NETWORK && c->network)
			changed |= follow_network(s, c->network, c->del);
	LIST_EACH(&net->changes, const struct dp_change, c) {
		if (c->kind == DP_ENDPOINT && c->endpoint)
			changed |= follow_endpoint(s, c->endpoint, c->del, &net->self);
		if (c->kind == DP_BANS && c->bans) {
			put(&s->bans, &dp_bans_schema, c->bans->id, c->bans, c->del);
			changed |= DOOR_CHANGED_BANS;
		}
	}
	if (changed & DOOR_CHANGED_ADDRESS)
		find_address(s, &net->self);
	return changed;
}

static unsigned follow_change(struct door_state *s, const struct door_change *c)
{
	if ((c->kind == DOOR_ROUTE || c->kind == DOOR_INTERNAL) && c->route) {
		put(c->kind == DOOR_ROUTE ? &s->routes : &s->internal, &door_route_schema, c->route->service.s,
		    c->route, c->del);
		return DOOR_CHANGED_ROUTES;
	}
	if (c->kind == DOOR_CERT && c->cert) {
		put(&s->certs, &door_cert_schema, c->cert->id, c->cert, c->del);
		return DOOR_CHANGED_CERTS;
	}
	if (c->kind != DOOR_SETTINGS || (!c->settings && !c->del))
		return 0;
	sch_clear(&door_settings_schema, &s->settings);
	if (!c->del)
		sch_copy(&door_settings_schema, &s->settings, c->settings);
	return DOOR_CHANGED_SETTINGS;
}

unsigned door_state_apply(struct door_state *s, const struct dp_delta *net, const struct door_delta *door)
{
	if (net->snapshot)
		door_state_fini(s);
	unsigned changed = follow_net(s, net);
	for (size_t i = 0; i < door->changes.n; i++)
		changed |= follow_change(s, &door->changes.v[i]);
	if (door_callers_follow(&s->callers, net, s->ingress) && s->internal.count)
		changed |= DOOR_CHANGED_CALLERS;
	s->version = net->version;
	s->whole |= net->snapshot;
	return net->snapshot ? DOOR_CHANGED_ALL : changed;
}
