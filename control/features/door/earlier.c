/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/earlier.h"

#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"
#include "control/features/door/certs/own.h"
#include "control/features/door/roots.h"
#include "control/features/door/routes/port.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

/* Does b have each label of a that begins with prefix, with the same value? */
static bool has_all(const struct str_map *a, const struct str_map *b, const char *prefix)
{
	LIST_EACH(a, const struct str_pair, p)
		if (starts_with(p->key, prefix) && !streq(p->value, smap_get(b, p->key)))
			return false;
	return true;
}

static bool agree(const struct str_map *a, const struct str_map *b, const char *prefix)
{
	return a == b || (has_all(a, b, prefix) && has_all(b, a, prefix));
}

bool route_task_is_earlier(const struct md_service *svc, const struct md_task *t)
{
	const struct str_map *own = route_task_labels(svc, t);
	return md_has_names(own) && !agree(own, &svc->spec.labels, MD_LABEL_HTTP);
}

/* Returns the route in all that has the name of h, or else one that calls the port of h, or NULL. */
static const struct md_http *counterpart(const struct md_http *all, const struct md_http *h)
{
	MD_HTTP_EACH(all, r)
		if (r->name ? streq(r->name, h->name) : !h->name)
			return r;

	MD_HTTP_EACH(all, r)
		if (!h->port || r->port == h->port)
			return r;
	return NULL;
}

/* Returns the new entry, or NULL if the route calls tasks with these labels like all others. */
static struct door_earlier *add_entry(const struct store *s, const struct str_map *labels, const struct md_http *was,
                                      const struct md_http *h, struct door_route *r)
{
	uint32_t port = was->name ? was->port : 0;
	bool same_protocols = was->protocol == h->protocol && was->proxy_protocol == h->proxy_protocol;
	if (port == r->port && same_protocols && agree(&was->options, &h->options, DOOR_BACKEND_TLS))
		return NULL;

	struct door_earlier *e = LIST_ADD(&r->earlier);
	*e = (struct door_earlier){ .port = port, .protocol = was->protocol, .proxy_protocol = was->proxy_protocol };
	LIST_EACH(&was->options, const struct str_pair, p)
		if (door_option_is(p->key, DOOR_BACKEND_TLS))
			smap_set(&e->options, p->key, p->value);
	if (roots_of_route(s, labels, was, &e->roots, NULL))
		free(TAKE(e->roots));
	return e;
}

static struct door_earlier *entry_for(const struct store *s, const struct str_map *labels, const struct md_http *h,
                                      struct door_route *r)
{
	__attribute__((cleanup(md_http_fini))) struct md_http all = { 0 };
	if (md_http_parse(labels, &all, NULL))
		return NULL;

	const struct md_http *was = counterpart(&all, h);
	return was ? add_entry(s, labels, was, h, r) : NULL;
}

/* The store lists tasks by age, so those of one spec follow each other. */
void route_put_earlier(const struct store *s, const struct md_service *svc, const struct md_http *h,
                       struct door_route *r)
{
	struct store_list l = store_tasks_of_service(s, svc->meta.id);
	const struct str_map *last = NULL;
	struct door_earlier *e = NULL;

	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (md_task_ended(t) || !route_task_is_earlier(svc, t))
			continue;

		const struct str_map *labels = route_task_labels(svc, t);
		if (!last || !agree(last, labels, MD_LABEL_HTTP))
			e = entry_for(s, labels, h, r);
		last = labels;
		if (e)
			strs_add(&e->tasks, t->meta.id);
	}
}

static bool names_root(const struct store *s, const struct str_map *labels, const char *secret)
{
	LIST_EACH(labels, const struct str_pair, p) {
		if (!md_http_label_is(p->key, DOOR_BACKEND_ROOT))
			continue;

		const struct md_secret *root = own_secret_named(s, labels, p->value);
		if (root && streq(root->meta.id, secret))
			return true;
	}
	return false;
}

bool route_earlier_use_secret(const struct store *s, const struct md_service *svc, const char *secret)
{
	if (!md_has_names(&svc->spec.labels))
		return false;

	struct store_list l = store_tasks_of_service(s, svc->meta.id);
	for (size_t i = 0; i < l.n; i++)
		if (!md_task_ended(l.v[i]) && names_root(s, route_task_labels(svc, l.v[i]), secret))
			return true;
	return false;
}
