/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/detours.h"

#include "base/spec/routes/options.h"
#include "control/features/door/haproxy/choices.h"
#include "control/features/door/routes/rank.h"

/* If a path does not match this, it has only one reading. A path that does not begin with "/" matches too. */
#define UNUSUAL_PATH "'^[^/]|//|/[.]|[%;#\\\\]'"

static const char *without_root(const char *path)
{
	return streq(path, "/") ? "" : path;
}

/* A variant has its path in another field. The list borrows from the route. */
static struct str_list paths_of(const struct door_route *r)
{
	if (r->within)
		return (struct str_list){ (char **)&r->within, 1 };
	return r->paths;
}

static bool has_option(const struct door_route *r, const char *option)
{
	LIST_EACH(&r->options, const struct str_pair, p)
		if (door_option_is(p->key, option))
			return true;
	return false;
}

static bool is_valid(const struct door_route *r)
{
	struct str_list paths = paths_of(r);
	for (size_t i = 0; i < paths.n; i++)
		if (!paths.v[i] || !door_path_is_valid(paths.v[i]))
			return false;
	return !door_options_check(NULL, &r->options, NULL) && door_choices_rules_valid(r);
}

/* Returns what strip and prefix make of one of the route's paths. The root is "". */
static char *task_path(const struct door_route *r, const char *path)
{
	CLEAN_STRS struct str_list stripped = { 0 };
	door_option_list(smap_get(&r->options, "strip"), &stripped);
	for (size_t i = 0; i < stripped.n; i++) {
		if (!door_path_is_under(path, stripped.v[i]))
			continue;
		path += strlen(stripped.v[i]);
		break;
	}

	const char *prefix = smap_get(&r->options, "prefix");
	return xasprintf("%s%s", prefix ? prefix : "", without_root(path));
}

static bool is_under(const char *path, const char *prefix)
{
	return !*prefix || (*path && door_path_is_under(path, prefix));
}

static uint32_t port_of(const struct door_route *service, const struct door_route *r)
{
	return r->port ? r->port : service->port;
}

static bool shares_host(const struct door_route *r, const struct door_route *other)
{
	for (size_t i = 0; i < r->hosts.n; i++)
		for (size_t k = 0; k < other->hosts.n; k++)
			if (r->hosts.v[i] && other->hosts.v[k] && door_host_matches(r->hosts.v[i], other->hosts.v[k]))
				return true;
	return false;
}

static bool lacks_protection_of(const struct door_route *r, const struct door_route *other)
{
	CLEAN_STRS struct str_list protections = { 0 };
	door_protections(&protections);

	for (size_t i = 0; i < protections.n; i++) {
		const char *theirs = smap_get(&other->options, protections.v[i]);
		if (theirs && !streq(theirs, smap_get(&r->options, protections.v[i])))
			return true;
	}
	return false;
}

static bool has_path_rule(const struct door_route *r)
{
	for (size_t i = 0; i < r->also.n; i++)
		if (starts_with(r->also.v[i], DOOR_MATCH "path="))
			return true;
	return smap_get(&r->options, DOOR_MATCH "path") != NULL;
}

/*
 * Is r a second way to all that tasks get for this path of the other route? That is meant if r lies below that path, or
 * if the other route changes its path to get there. Every request of r would be a detour.
 */
static bool is_second_way(const struct door_route *r, const struct door_route *other, const char *path)
{
	if (has_path_rule(other))
		return false;

	CLEAN_FREE char *theirs = task_path(other, path);
	bool changed = !streq(theirs, without_root(path));
	bool leaves_its_path = has_option(r, "strip") || has_option(r, "rewrite");

	struct str_list paths = paths_of(r);
	for (size_t i = 0; i < paths.n; i++) {
		CLEAN_FREE char *own = task_path(r, leaves_its_path ? "/" : paths.v[i]);
		if (!is_under(own, theirs))
			return false;
		if (!changed && !door_path_is_under(paths.v[i], path))
			return false;
	}
	return true;
}

/* Adds the paths of the other route to the list, and the task's paths that it protects to protected. */
static void add_route(const struct door_options_ctx *o, const struct door_route *other, struct door_choices *list,
                      struct str_list *protected)
{
	bool protects = lacks_protection_of(o->route, other);
	struct str_list paths = paths_of(other);

	for (size_t i = 0; i < paths.n; i++) {
		const char *path = paths.v[i];
		if (protects && is_second_way(o->route, other, path))
			continue;

		CLEAN_FREE char *at_task = task_path(other, path);
		struct door_choice choice = {
			.route = other,
			.path = path,
			.target = xasprintf("%s|%s/", protects ? "protected" : "open", at_task),
			.rank = route_rank_of(o->service, other, path),
			.valid = true,
			.with_hosts = true,
		};
		vec_push(&list->all, choice);
		if (protects)
			strs_add_once(protected, at_task);
	}
}

static bool has_stricter_route(const struct door_options_ctx *o)
{
	DOOR_ROUTE_EACH(o->service, other)
		if (lacks_protection_of(o->route, other))
			return true;
	return false;
}

/* Most requests skip Lua. Without Lua, all that could be detours are refused. */
static void put_rules(const struct str_list *protected, const char *mark, struct buf *out)
{
	buf_puts(out, "\tacl detour path -m reg " UNUSUAL_PATH "\n\tacl detour var(txn.path,none) -m str none\n");
	for (size_t i = 0; i < protected->n; i++)
		buf_printf(out, "\tacl detour path,concat(/) -i -m beg %s/\n", protected->v[i]);

	buf_printf(out,
	           "\thttp-request unset-var(txn.passed)\n"
	           ".if feature(LUA)\n\thttp-request lua.detour %s if detour\n.endif\n"
	           "\thttp-request return status 400 if detour !{ var(txn.passed) -m found }\n",
	           mark);
}

void door_detours_plan(const struct door_options_ctx *o, struct buf *out)
{
	if (!has_stricter_route(o) || !is_valid(o->route))
		return;

	CLEAN_STRS struct str_list protected = { 0 };
	struct door_choices list = { 0 };
	DOOR_ROUTE_EACH(o->service, other) {
		bool same_port = port_of(o->service, other) == port_of(o->service, o->route);
		if (same_port && shares_host(o->route, other) && is_valid(other))
			add_route(o, other, &list, &protected);
	}

	if (protected.n) {
		char mark[DOOR_MARK_MAX];
		door_choices_put_list(&list, o->entries, mark);
		put_rules(&protected, mark, out);
	}
	door_choices_fini(&list);
}
