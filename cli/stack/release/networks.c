/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/release/networks.h"

#include "base/spec/label_places.h"
#include "cli/compose/compose.h"

static bool has_ipv4(const json_t *network)
{
	return !jo(network, "EnableIPv4") || jb(network, "EnableIPv4");
}

static bool is_encrypted(const json_t *network)
{
	return jo(network, "Options.encrypted") && strcmp(js(network, "Options.encrypted"), "false");
}

/* An option that is left out has the same effect as these values. */
static const char *option_of(const json_t *network, const char *key)
{
	const char *value = json_string_value(json_object_get(jo(network, "Options"), key));
	return !value || streq(value, "false") || streq(value, "allow") ? "" : value;
}

/* Says which restriction of the file's network the existing one lacks; NULL: none. The caller frees it. */
static char *missing_restriction(const json_t *one, const json_t *have)
{
	const json_t *want = jo(one, "body"), *value;
	const char *key;

	if (jb(want, "Internal") && !jb(have, "Internal"))
		return xstrdup("is not internal");
	if (is_encrypted(want) && !is_encrypted(have))
		return xstrdup("is not encrypted");
	if (jb(one, "unattachable") && jb(have, "Attachable"))
		return xstrdup("is attachable");
	json_object_foreach(jo(want, "Options"), key, value) {
		const char *mine = option_of(want, key), *theirs = option_of(have, key);
		/* mesh.default closes with a value, and our other options by being "false". */
		bool closes = label_guards(key) ? *mine : !*mine && label_belongs(key, LABEL_NETWORK_OPTION);
		if (closes && !streq(mine, theirs))
			return xasprintf("does not have the option %s=%s", key, js(value, ""));
	}
	return NULL;
}

/* The daemon adds options of its own, and may encrypt all networks. */
static bool same_options(const json_t *want, const json_t *have)
{
	const json_t *value;
	const char *key;
	bool same = true;

	json_object_foreach(jo(want, "Options"), key, value)
		same = same && (streq(key, "encrypted") || streq(option_of(want, key), option_of(have, key)));
	json_object_foreach(jo(have, "Options"), key, value)
		same = same && (!starts_with(key, "mesh.") || streq(option_of(want, key), option_of(have, key)));
	return same;
}

/* A network cannot be changed. A restriction that the existing one lacks is an error, another difference a warning. */
static void compare(struct steps *s, const json_t *one, const json_t *have)
{
	static const char *const flags[] = { "Internal", "Attachable", "EnableIPv6" };
	const json_t *want = jo(one, "body");
	const char *subnet = js(json_array_get(jo(want, "IPAM.Config"), 0), "Subnet");
	bool same = !strcmp(js(want, "Driver"), js(have, "Driver")) &&
	            (!*subnet || !strcmp(subnet, js(json_array_get(jo(have, "IPAM.Config"), 0), "Subnet"))) &&
	            has_ipv4(want) == has_ipv4(have) && same_options(want, have);
	CLEAN_FREE char *lacks = missing_restriction(one, have);

	if (lacks)
		steps_refuse(s, "network", js(one, "key"),
		             "network %s exists and %s, and a network cannot be changed: give it another name in "
		             "the file, or remove the stack first",
		             js(want, "Name"), lacks);
	for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
		same = same && jb(want, flags[i]) == jb(have, flags[i]);
	if (!same && !lacks)
		strs_addf(&s->warnings,
		          "warning: network %s exists with other settings, which stay as they are until it is removed",
		          js(want, "Name"));
}

/* Each node has these by itself, and a service's spec keeps their names. */
static bool is_built_in(const char *name)
{
	return streq(name, "host") || streq(name, "bridge") || streq(name, "none");
}

static void check_external(struct steps *s, const json_t *one, const json_t *have)
{
	if (!have)
		steps_refuse(s, "network", js(one, "key"),
		             "network \"%s\" is declared as external, but could not be found. You need to create a "
		             "swarm-scoped network before the stack is deployed",
		             js(one, "name"));
	else if (!streq(js(have, "Scope"), "swarm"))
		steps_refuse(s, "network", js(one, "key"),
		             "network \"%s\" is declared as external, but it is not in the right scope: \"%s\" instead "
		             "of \"swarm\"",
		             js(one, "name"), js(have, "Scope"));
}

static void plan_own(struct steps *s, const json_t *one, const json_t *have)
{
	bool ours = streq(json_string_value(json_object_get(jo(have, "Labels"), STACK_LABEL)), s->r->stack);
	const json_t *twin = step_named(s->list, "network", js(one, "name"));
	CLEAN_FREE char *lacks = twin ? missing_restriction(one, ours ? have : jo(twin, "Spec")) : NULL;

	if (lacks)
		steps_refuse(s, "network", js(one, "key"), "network %s also has the key %s in the file, and %s",
		             js(one, "name"), js(twin, "Key"), lacks);
	if (twin)
		return;
	json_object_set(steps_add(s, "network", js(one, "name"), ours ? "keep" : "create", js(one, "key")), "Spec",
	                jo(one, "body"));
	if (ours && streq(js(have, "Driver"), "bridge") && streq(js(have, "Scope"), "local"))
		steps_refuse(
			s, "network", js(one, "key"),
			"network %s exists as a bridge of this node, which no service can use: meshctl network rm %s",
			js(one, "name"), js(one, "name"));
	else if (ours)
		compare(s, one, have);
}

int networks_plan(struct steps *s, struct mesh_err *err)
{
	const json_t *one, *have;
	size_t i;

	json_array_foreach(jo(s->r->plan, "networks"), i, one) {
		int rc = steps_look_up(s, "network", js(one, "name"), &have, err);
		if (rc)
			return rc;
		if (!jb(one, "external"))
			plan_own(s, one, have);
		else if (!is_built_in(js(one, "name")))
			check_external(s, one, have);
	}
	return 0;
}

int networks_resolve(struct steps *s, json_t *spec, struct mesh_err *err)
{
	json_t *all = jo(spec, "TaskTemplate.Networks");
	const json_t *have;

	for (size_t i = json_array_size(all); i--;) {
		const char *name = js(json_array_get(all, i), "Target");
		if (is_built_in(name))
			continue;
		int rc = steps_look_up(s, "network", name, &have, err);
		if (rc)
			return rc;
		if (streq(js(have, "Scope"), "swarm"))
			json_object_set(json_array_get(all, i), "Target", jo(have, "Id"));
		else if (jb(list_find(jo(s->r->plan, "networks"), "name", name), "external"))
			json_array_remove(all,
			                  i); /* it is refused already, and would hide the service's other errors */
	}
	return 0;
}
