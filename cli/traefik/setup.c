/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/traefik/setup.h"

#include "cli/core/units.h"
#include "cli/traefik/proxy.h"
#include "cli/traefik/rule.h"

static const char *const item_kinds[] = { "http.routers",    "http.middlewares",      "http.services", "tcp.routers",
	                                  "tcp.middlewares", "tcp.services",          "udp.routers",   "udp.services",
	                                  "tls.options",     "http.serverstransports" };

/* The items from first on have one source. */
static struct cv *keys_of(struct traefik_setup *s, size_t first, const struct traefik_item *like)
{
	for (size_t i = first; i < s->items.len; i++)
		if (streq(s->items.data[i]->kind, like->kind) && streq(s->items.data[i]->name, like->name))
			return s->items.data[i]->keys;
	struct traefik_item *item = arena_alloc(s->a, sizeof(*item));
	*item = *like;
	item->keys = cv_new(s->a, CV_MAP, NULL);
	if (s->items.len <= TRAEFIK_ITEMS_MAX)
		vec_push(&s->items, item);
	return item->keys;
}

const struct traefik_item *traefik_find(const struct traefik_setup *s, const char *kind, const char *name,
                                        const struct traefik_item *from, const char **why)
{
	const char *at = strchrnul(name, '@'), *bare = arena_str(s->a, name, (size_t)(at - name));
	bool file = *at ? streq(at, "@file") : !from->owner;
	const struct traefik_item *found = NULL;
	*why = "is not known: name the file that defines it with --traefik-file";
	if (*at && !words_have("@file @docker @swarm", at))
		return NULL;
	for (size_t i = 0; i < s->items.len; i++) {
		const struct traefik_item *item = s->items.data[i];
		if (file != !item->owner || !streq(item->name, bare) || !streq(item->kind, kind))
			continue;
		if (found && !cv_equal(found->keys, item->keys)) {
			*why = "has two definitions that differ";
			return NULL;
		}
		if (!found || item->service == from->service)
			found = item;
	}
	return found;
}

/* ---- labels ---- */

/* Those of the service and of its containers, as a list whose items have keys. A key may come twice. */
static struct cv *traefik_labels(struct arena *a, const struct cv *service)
{
	const struct cv *const places[] = { cv_get(service, "labels"), cv_get(cv_get(service, "deploy"), "labels") };
	struct cv *all = cv_new(a, CV_LIST, NULL);
	for (size_t i = 0; i < ARRAY_SIZE(places); i++)
		CV_EACH(places[i], it)
			if (!strncasecmp(it->key, "traefik.", strlen("traefik."))) {
				cv_add(a, all, it->v);
				all->items[all->n - 1].key = it->key;
			}
	return all;
}

static const char *label_of(const struct cv *service, const char *key)
{
	return cv_text(cv_get(cv_get(cv_get(service, "deploy"), "labels"), key)
	                       ?: cv_get(cv_get(service, "labels"), key));
}

static const char *provider_setting(const struct traefik_setup *s, const char *key)
{
	return cv_text(cv_get(s->statics, arena_printf(s->a, "providers.swarm.%s", key))
	                       ?: cv_get(s->statics, arena_printf(s->a, "providers.docker.%s", key)));
}

static bool meets_constraints(struct traefik_setup *s, const struct cv *service)
{
	const char *text = provider_setting(s, "constraints");
	struct traefik_rule rule = { 0 };
	if (!*text)
		return true;
	bool known = !traefik_rule_parse(s->a, text, &rule, NULL), any = false;
	for (size_t i = 0; known && i < rule.n; i++) {
		bool all = true;
		for (size_t k = 0; known && k < rule.v[i]->n; k++) {
			const struct traefik_matcher *m = rule.v[i]->v[k];
			known = streq(m->name, "label") && m->args->n == 2;
			all &= known &&
			       m->negated != streq(label_of(service, m->args->items[0].v->s), m->args->items[1].v->s);
		}
		any |= all;
	}
	if (!known)
		s->blind = "Traefik's constraints use more than Label()";
	return any || !known;
}

/* False: the label is of no item. A key with two values becomes one that nobody understands. */
static bool add_label(struct traefik_setup *s, size_t first, struct traefik_item like, const struct cv_item *label)
{
	const char *rest = label->key + strlen("traefik.");
	for (size_t i = 0; i < ARRAY_SIZE(item_kinds); i++) {
		size_t n = strlen(item_kinds[i]);
		const char *dot =
			!strncasecmp(rest, item_kinds[i], n) && rest[n] == '.' ? strchr(rest + n + 1, '.') : NULL;
		if (!dot)
			continue;
		like.kind = item_kinds[i];
		like.name = arena_str(s->a, rest + n + 1, (size_t)(dot - rest) - n - 1);
		struct cv *keys = keys_of(s, first, &like);
		const char *key = words_lower(s->a, dot + 1);
		bool twice = cv_get(keys, key) && !streq(cv_at(keys, key), cv_text(label->v));
		words_set(s->a, keys, twice ? arena_printf(s->a, "a second %s", key) : key, cv_text(label->v));
		return true;
	}
	return false;
}

/* Notes what a service has asked for in vain. */
static bool is_exposed(struct traefik_setup *s, const struct traefik_item *of, const struct cv *labels)
{
	const char *enable = NULL;
	CV_EACH(labels, it)
		if (!strcasecmp(it->key, "traefik.enable") && (!enable || parse_bool(enable) == 1))
			enable = cv_text(it->v);
	if (!labels->n || (enable && parse_bool(enable) != 1))
		return false;
	const char *why = !enable && words_false(provider_setting(s, "exposedbydefault")) ? "it lacks traefik.enable"
	                  : !meets_constraints(s, of->service) ? "it does not meet the constraints"
	                                                       : NULL;
	if (why && of->own)
		strs_addf(s->lost, "service %s: this Traefik ignores it, since %s", of->owner, why);
	return !why;
}

static void add_service(struct traefik_setup *s, const struct cv_item *service, bool own)
{
	struct traefik_item like = { .owner = service->key, .service = service->v, .own = own };
	const struct cv *labels = traefik_labels(s->a, service->v);
	size_t first = s->items.len, routers = 0;
	const char *strange = NULL;
	if (!is_exposed(s, &like, labels))
		return;
	CV_EACH(labels, it)
		if (!add_label(s, first, like, it) &&
		    (strcasestr(it->key, "frontend") || strcasestr(it->key, "router") ||
		     strcasestr(it->key, "middleware")))
			strange = it->key;
	for (size_t i = first; i < s->items.len; i++) {
		if (!strstr(s->items.data[i]->kind, "routers"))
			continue;
		routers++;
		if (strange)
			words_set(s->a, s->items.data[i]->keys, strange, "");
	}
	if (routers || !own || traefik_is_proxy(service->v))
		return;
	if (strange)
		strs_addf(s->lost, "service %s: %s is no label of Traefik 2 or 3", like.owner, strange);
	else
		strs_addf(
			s->notes,
			"service %s: it has no router; if it relies on Traefik's default rule, give it mesh.http.host",
			like.owner);
}

/* ---- files ---- */

static void add_document(struct traefik_setup *s, const struct cv *root)
{
	CV_EACH(cv_is(root, CV_MAP) ? root : NULL, top)
		CV_EACH(cv_is(top->v, CV_MAP) ? top->v : NULL, section) {
			const char *kind = words_lower(s->a, arena_printf(s->a, "%s.%s", top->key, section->key));
			CV_EACH(cv_is(section->v, CV_MAP) ? section->v : NULL, it)
				traefik_flatten(s->a, "", it->v,
				                keys_of(s, s->items.len,
				                        &(struct traefik_item){ .kind = kind, .name = it->key }));
		}
}

static void find_proxy(struct traefik_setup *s, const struct cv *stack)
{
	CV_EACH(cv_get(stack, "services"), it) {
		if (!traefik_is_proxy(it->v))
			continue;
		if (s->proxy && !cv_equal(s->proxy, it->v))
			s->blind = "several services run Traefik, and only the public one may be given";
		s->proxy = it->v;
		s->proxy_stack = stack;
	}
}

/* Returns whether it has dynamic configuration. One file may have both kinds, and an empty one says that there is none. */
static bool add_given(struct traefik_setup *s, const struct cv *root)
{
	struct cv *flat = cv_new(s->a, CV_MAP, NULL);
	traefik_flatten(s->a, "", root, flat);
	if (words_section(flat, "entrypoints") || words_section(flat, "providers")) {
		if (s->statics)
			s->blind = "several files have a static configuration";
		s->statics = flat;
	}
	add_document(s, root);
	return !flat->n || words_section(flat, "http") || words_section(flat, "tcp") || words_section(flat, "tls");
}

static void read_proxy(struct traefik_setup *s)
{
	struct cv *documents = cv_new(s->a, CV_LIST, NULL);
	bool has_dynamic = false;
	find_proxy(s, s->in->stack);
	CV_EACH(s->in->others, it)
		if (cv_get(it->v, "services"))
			find_proxy(s, it->v);
		else
			has_dynamic |= add_given(s, it->v);
	if (s->proxy && !s->statics && !(s->statics = traefik_proxy_statics(s)))
		s->blind = "Traefik's static configuration cannot be read: give it as YAML with --traefik-file";
	if (!traefik_proxy_files(s, documents) && !has_dynamic)
		s->blind = "the files of Traefik's file provider cannot be read: give them as YAML with "
			   "--traefik-file, or /dev/null if there are none";
	CV_EACH(documents, it)
		add_document(s, it->v);
}

void traefik_setup_read(struct traefik_setup *s)
{
	read_proxy(s);
	CV_EACH(cv_get(s->in->stack, "services"), it)
		add_service(s, it, true);
	CV_EACH(s->in->others, other)
		CV_EACH(cv_equal(other->v, s->in->stack) ? NULL : cv_get(other->v, "services"), it)
			add_service(s, it, false);
}
