/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/objects.h"

#include "base/spec/routes/further.h"
#include "control/features/door/auth.h"
#include "control/features/door/certs/stored.h"
#include "control/features/door/internal.h"
#include "control/features/door/peers.h"
#include "control/features/door/roots.h"
#include "control/features/door/routes/clash.h"
#include "control/features/door/routes/checks.h"
#include "control/features/door/earlier.h"
#include "control/features/door/routes/variants.h"
#include "control/features/door/setup.h"
#include "control/features/door/targets.h"
#include "control/manager/feature/feature.h"
#include "control/manager/store/secret_text.h"
#include "control/model/stacks/follow.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/wire/tasks.h"

#define CHANGE_WEIGHT 32 /* One change fills a message as much as so many changes of the data plane do. */

/* What cannot be found stays empty, and the node then lets nobody in. */
static void put_auth(const struct store *s, const struct md_service *svc, const struct md_http *h, struct door_route *r)
{
	CLEAN_SMAP struct str_map users = { 0 };
	struct buf lines = { 0 };
	if (!auth_users(s, &svc->spec.labels, h, &users, NULL))
		LIST_EACH(&users, const struct str_pair, user)
			buf_printf(&lines, "%s:%s\n", user->key, user->value);
	r->users = (struct bytes){ lines.data, lines.len };

	if (roots_of_clients(s, &svc->spec.labels, h, &r->authority, NULL))
		free(TAKE(r->authority));

	SCH_LOCAL(door_route, call);
	const struct md_service *login = auth_service(s, &svc->spec.labels, h, &call.port, NULL);
	const struct door_target *t = door_target_for(s, login, &call);
	r->auth = t ? sch_dup(&door_target_schema, t) : NULL;
	if (call.encrypted)
		r->encrypted = true;
}

/* h is one of the routes in l. */
static void put_route(const struct store *s, const struct md_service *svc, const struct md_labels *l,
                      const struct md_http *h, struct door_route *r)
{
	mesh_id_set(r->service.s, svc->meta.id);
	r->name = xstrdup(svc->spec.name);

	for (size_t i = 0; i < h->hosts.n; i++)
		if (!route_older_rival(s, svc, &l->http, h->hosts.v[i], NULL))
			strs_add(&r->hosts, h->hosts.v[i]);
	if (!h->also.n)
		strs_add_all(&r->paths, &h->paths);
	r->base_path = xstrdup(h->base_path);
	r->within = h->base_path ? xstrdup(h->paths.v[0]) : NULL;
	strs_add_all(&r->also, &h->also);

	r->route_name = xstrdup(h->name);
	r->port = h->name ? h->port : 0;
	r->protocol = h->protocol;
	r->proxy_protocol = h->proxy_protocol;
	r->tls = h->tls;
	r->affinity_s = l->affinity_s;
	r->by_load = md_by_load(&svc->spec.labels);
	r->local = (enum dp_local)l->local;

	strs_add_all(&r->sources, &l->sources);
	strs_add_all(&r->addresses, &l->addresses);
	door_put_targets(s, svc, l, r);
}

static void put_calls(const struct store *s, const struct md_service *svc, const struct md_http *h,
                      struct door_route *r)
{
	route_put_earlier(s, svc, h, r);
	route_put_checks(s, svc, h, r);
}

static void put_inner_routes(const struct store *s, const struct md_service *svc, const struct md_labels *l,
                             struct door_route *outer)
{
	strs_clear(&outer->addresses);
	strs_add(&outer->addresses, "0.0.0.0");
	outer->port = l->http.port; /* A node sees by it which further routes name the port of the main one. */

	MD_HTTP_EACH(&l->http, h) {
		struct door_route *r = LIST_ADD(&outer->routes);
		put_route(s, svc, l, h, r);
		smap_set_all(&r->options, &h->options);
		put_auth(s, svc, h, r);
		peers_of_route(s, svc, h, &r->peers);
		put_calls(s, svc, h, r);
		if (roots_of_route(s, &svc->spec.labels, h, &r->roots, NULL))
			free(TAKE(r->roots));

		for (size_t i = 0; i < r->hosts.n; i++)
			strs_add_once(&outer->hosts, r->hosts.v[i]);
		for (size_t i = 0; i < r->paths.n; i++)
			strs_add_once(&outer->paths, r->paths.v[i]);
	}
}

struct door_route *door_route_of(const struct store *s, const struct md_service *svc)
{
	struct md_labels l;
	if (!md_has_names(&svc->spec.labels))
		return NULL;

	struct door_route *r = XNEW(struct door_route);
	if (md_labels_parse(&svc->spec.labels, &l, NULL) == 0) {
		route_add_variants(s, svc, &l.http);
		put_route(s, svc, &l, &l.http, r);
		if (md_http_first_option(&svc->spec.labels))
			put_inner_routes(s, svc, &l, r);
		else
			put_calls(s, svc, &l.http, r);
	}
	md_labels_fini(&l);

	if (!r->hosts.n || !r->targets.n)
		sch_free(&door_route_schema, TAKE(r));
	return r;
}

static void name_route(const struct world_ref *ref, bool del, void *change)
{
	struct door_change *c = change;
	*c = (struct door_change){ .kind = DOOR_ROUTE, .del = del, .route = XNEW(struct door_route) };
	mesh_id_set(c->route->service.s, ref->id);
}

static bool fill_route(const struct store *s, const struct world_ref *ref, void *change)
{
	struct door_change *c = change;
	const struct md_service *svc = store_get(s, STORE_SERVICE, ref->id);
	sch_free(&door_route_schema, TAKE(c->route));
	if (!svc)
		return false;

	c->route = c->kind == DOOR_INTERNAL ? internal_route_of(s, svc) : door_route_of(s, svc);
	return c->route != NULL;
}

static void name_internal(const struct world_ref *ref, bool del, void *change)
{
	name_route(ref, del, change);
	((struct door_change *)change)->kind = DOOR_INTERNAL;
}

static void name_cert(const struct world_ref *ref, bool del, void *change)
{
	struct door_change *c = change;
	*c = (struct door_change){ .kind = DOOR_CERT, .del = del, .cert = XNEW(struct door_cert) };
	mesh_id_set(c->cert->id, ref->id);
}

static bool fill_cert(const struct store *s, const struct world_ref *ref, void *change)
{
	struct door_cert *o = ((struct door_change *)change)->cert;
	const struct md_secret *secret = store_get(s, STORE_SECRET, ref->id);
	if (!secret || !md_certificate_served(secret))
		return false;

	strs_add(&o->hosts, secret->certificate->host);
	const struct bytes *pem = &certs_presented(s, secret)->spec.data;
	bytes_set(&o->pem, pem->p, pem->n);
	return true;
}

static void name_settings(const struct world_ref *, bool del, void *change)
{
	*(struct door_change *)change = (struct door_change){ .kind = DOOR_SETTINGS, .del = del };
}

static void put_webhooks(const struct store *s, struct str_map *out)
{
	STORE_EACH(s, STORE_FOLLOW, struct md_follow, f) {
		const char *name = f->repository ? f->repository->webhook_secret : NULL;
		char *secret;
		if (secret_text(s, name, &secret, NULL))
			continue;

		if (secret)
			smap_set(out, f->stack, secret);
		free_secret(secret);
	}
}

static bool fill_settings(const struct store *s, const struct world_ref *, void *change)
{
	struct door_change *c = change;

	c->settings = XNEW(struct door_settings);
	const struct md_acme_account *account = certs_account(s);
	if (account) {
		c->settings->thumbprint = xstrdup(account->thumbprint);
		c->settings->only_tokens = account->only_tokens;
		strs_add_all(&c->settings->tokens, &account->tokens);
	}

	const struct md_door_setup *setup = door_setup_of(s);
	if (setup)
		c->settings->setup = sch_dup(&md_door_setup_schema, setup);

	put_webhooks(s, &c->settings->webhooks);
	return c->settings->webhooks.n || c->settings->thumbprint || c->settings->setup;
}

static bool fill_proxy(const struct store *s, const struct world_ref *ref, void *change)
{
	struct dp_endpoint *o = ((struct dp_change *)change)->endpoint;
	const struct md_node *n = store_get(s, STORE_NODE, ref->id);
	if (!n || !n->proxy_addr || !streq(n->proxy_network.s, ref->network))
		return false;

	o->service = (service_id){ DP_PROXY_SERVICE };
	o->addr = xstrdup(n->proxy_addr);
	o->state = DP_STARTING; /* No client is sent to a proxy over the ingress network. */
	o->proxy = true;
	mesh_id_set(o->node.s, n->meta.id);
	strs_addf(&o->names, "proxy.%s", md_node_name(n)); /* Traces show this name. */
	return true;
}

static void *append(struct wire_assign *message)
{
	return LIST_ADD(&message->door.changes);
}

static const struct world_list door_list = { &door_change_schema, append, CHANGE_WEIGHT };

const struct world_kind door_kinds[] = {
	{ .letter = 'R', .list = &door_list, .name = name_route, .fill = fill_route },
	{ .letter = 'I', .list = &door_list, .name = name_internal, .fill = fill_route },
	{ .letter = 'C', .list = &door_list, .name = name_cert, .fill = fill_cert },
	{ .letter = 'T', .list = &door_list, .name = name_settings, .fill = fill_settings },
	{ .letter = 'P', .list = &world_dataplane, .name = world_name_endpoint, .fill = fill_proxy },
	{ 0 },
};
