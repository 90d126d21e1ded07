/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/admission/aliases.h"

#include "base/core/map.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/service.h"

#define WARNINGS_MAX 3 /* for one service */

struct owner {
	const struct md_service_spec *spec;
	const char *network;
};
struct owners VEC(struct owner);

static bool is_on(const struct md_service_spec *spec, const char *network)
{
	LIST_EACH(&spec->task.networks, const struct md_network_config, c)
		if (streq(c->target, network))
			return true;
	return false;
}

static const char *stack_of(const struct md_service_spec *spec)
{
	const char *stack = smap_get(&spec->labels, MD_LABEL_STACK);
	return stack ? stack : "";
}

static void add_aliases(struct map *names, const struct md_service_spec *spec)
{
	LIST_EACH(&spec->task.networks, const struct md_network_config, c)
		for (size_t i = 0; i < c->aliases.n; i++) {
			const char *name = c->aliases.v[i];
			if (!name || strstr(name, "{{"))
				continue;
			struct owners *all = MAP_ENSURE(names, name, struct owners);
			vec_push(all, ((struct owner){ spec, c->target }));
		}
}

/* A service's own name counts like an alias of that spelling. */
static void add_name(struct map *names, const struct md_service_spec *spec)
{
	struct owners *all = spec->name ? map_get(names, spec->name) : NULL;
	for (size_t i = 0; all && i < spec->task.networks.n; i++)
		vec_push(all, ((struct owner){ spec, spec->task.networks.v[i].target }));
}

/* The warning for this caller, or NULL. */
static char *ambiguity(const struct md_service_spec *caller, const char *name, const struct owners *all)
{
	const struct md_service_spec *first = NULL, *second = NULL, *apart = NULL;
	const char *stack = stack_of(caller);
	for (size_t i = 0; i < all->len; i++) {
		const struct md_service_spec *o = all->data[i].spec;
		bool own = *stack && streq(stack, stack_of(o));
		if (!is_on(caller, all->data[i].network))
			apart = own ? o : apart;
		else if (own)
			return NULL;
		else if (!first)
			first = o;
		else if (!streq(stack_of(first), stack_of(o)))
			second = o;
	}
	if (second)
		return xasprintf(
			"the name %s is ambiguous for %s: it may reach %s or %s. If it calls one, use that full name",
			name, caller->name, first->name, second->name);
	if (first && apart && !streq(stack, stack_of(first)))
		return xasprintf("the name %s leads %s to %s, because it shares no network with %s of its own stack",
		                 name, caller->name, first->name, apart->name);
	return NULL;
}

/* Tries spec as the caller, and then the services that know spec by this name. */
static char *first_ambiguity(const struct store *s, const struct md_service_spec *spec, const char *name,
                             const struct owners *all)
{
	char *text = ambiguity(spec, name, all);
	struct store_list services = store_all(s, STORE_SERVICE);
	for (size_t k = 0; k < all->len; k++)
		for (size_t i = 0; !text && all->data[k].spec == spec && i < services.n; i++) {
			const struct md_service *v = services.v[i];
			if (is_on(&v->spec, all->data[k].network) && !streq(v->spec.name, spec->name))
				text = ambiguity(&v->spec, name, all);
		}
	return text;
}

static void add_all(const struct store *s, const struct md_service_spec *spec, struct map *names,
                    void (*add)(struct map *, const struct md_service_spec *))
{
	struct store_list services = store_all(s, STORE_SERVICE);
	add(names, spec);
	for (size_t i = 0; i < services.n; i++) {
		const struct md_service *v = services.v[i];
		if (!streq(v->spec.name, spec->name))
			add(names, &v->spec);
	}
}

void admission_warn_of_aliases(const struct store *s, const struct md_service_spec *spec, struct str_list *warnings)
{
	if (!warnings || !spec->task.networks.n)
		return;
	CLEAN_MAP struct map names = { 0 }; /* name -> struct owners */
	size_t most = warnings->n + WARNINGS_MAX;
	add_all(s, spec, &names, add_aliases);
	add_all(s, spec, &names, add_name);
	MAP_FOREACH(&names, e) {
		CLEAN_FREE struct owners *all = e->value;
		CLEAN_FREE char *text =
			all->len > 1 && warnings->n < most ? first_ambiguity(s, spec, e->key, all) : NULL;
		if (text)
			strs_add_once(warnings, text);
		vec_fini(all);
	}
}
