/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/merge.h"

#include <string.h>

#include "base/spec/build_names.h"
#include "base/spec/changes.h"
#include "base/spec/secret_labels.h"
#include "cli/stack/release/steps.h"

#define CONTAINER "TaskTemplate.ContainerSpec."
#define IMAGE CONTAINER "Image"
#define PLATFORMS "TaskTemplate.Placement.Platforms"
#define NETWORKS "TaskTemplate.Networks"
#define FORCE "TaskTemplate.ForceUpdate"

bool merge_is_pinned(const char *image, const char *named)
{
	if (!strchr(named, '@') && build_name_is_of(image, named))
		return true;
	if (strncmp(image, named, strlen(named)))
		return false;
	const char *rest = image + strlen(named);
	if (!strncmp(rest, ":latest", strlen(":latest")))
		rest += strlen(":latest");
	return !*rest || *rest == '@';
}

json_t *merge_specs(const json_t *services, const json_t *networks)
{
	json_t *out = json_object();

	EACH(service, services) {
		json_t *spec = stored_spec(service);
		EACH(at, jo(spec, NETWORKS)) {
			const json_t *network = list_find(networks, "Id", js(at, "Target"));
			if (network)
				jset(at, "Target", json_string(js(network, "Name")));
		}
		json_object_set_new(out, js(service, "Spec.Name"), spec);
	}
	return out;
}

/* ---- values; NULL stands for an absent one ---- */

static bool same(const json_t *a, const json_t *b)
{
	return a == b || json_equal(a, b);
}

static bool is_one_of(const char *words, const char *name)
{
	CLEAN_FREE char *word = xasprintf(" %s ", name);

	return strstr(words, word);
}

/* What tells an item of this list from the others. */
static char *identity(const char *list, const json_t *item)
{
	if (streq(list, "Env"))
		return xstrndup(js(item, ""), strcspn(js(item, ""), "="));
	if (streq(list, "Ports"))
		return xasprintf("%d %lld:%lld/%s", streq(js(item, "PublishMode"), "host"),
		                 (long long)ji(item, "PublishedPort"), (long long)ji(item, "TargetPort"),
		                 *js(item, "Protocol") ? js(item, "Protocol") : "tcp");
	if (is_one_of(" Mounts Networks ", list))
		return xstrdup(js(item, "Target"));
	if (is_one_of(" Secrets Configs ", list))
		return xstrdup(js(item, "File.Name"));
	return xstrdup(js(item, streq(list, "Ulimits") ? "Name" : ""));
}

/* Of two items with one identity, the last counts. */
static json_t *by_identity(const char *name, const json_t *list)
{
	json_t *out = json_object();

	EACH(item, list) {
		CLEAN_FREE char *key = identity(name, item);
		json_object_set(out, key, item);
	}
	return out;
}

static json_t *merge_value(const char *name, const json_t *opened, const json_t *edited, const json_t *live);

/* The members have the order of edited, so that a later deploy of the file finds nothing to change. */
static json_t *merge_members(const json_t *opened, const json_t *edited, const json_t *live)
{
	JSON_CLEAN keys = json_object();
	json_t *out = json_object(), *v;
	const char *key;

	json_object_update(keys, (json_t *)edited);
	json_object_update(keys, (json_t *)live);
	json_object_foreach(keys, key, v) {
		json_t *merged = merge_value(key, json_object_get(opened, key), json_object_get(edited, key),
		                             json_object_get(live, key));
		if (merged)
			json_object_set_new(out, key, merged);
	}
	return out;
}

static json_t *merge_items(const char *name, const json_t *opened, const json_t *edited, const json_t *live)
{
	JSON_CLEAN a = by_identity(name, opened);
	JSON_CLEAN b = by_identity(name, edited);
	JSON_CLEAN c = by_identity(name, live);
	JSON_CLEAN merged = merge_members(a, b, c);
	json_t *out = json_array(), *item;
	const char *key;

	json_object_foreach(merged, key, item)
		json_array_append(out, item);
	return out;
}

/* Does the edit put another thing in its place, to which the remaining settings do not belong? */
static bool is_replaced(const char *name, const json_t *opened, const json_t *edited)
{
	if (streq(name, "LogDriver"))
		return !same(jo(opened, "Name"), jo(edited, "Name"));
	return !same(jo(opened, "Type"), jo(edited, "Type")) ||
	       !same(jo(opened, "SecretName"), jo(edited, "SecretName")) ||
	       !same(jo(opened, "ConfigName"), jo(edited, "ConfigName"));
}

static json_t *merge_value(const char *name, const json_t *opened, const json_t *edited, const json_t *live)
{
	/* Each item or member of these stands for itself. Other lists, such as a command, are one value. */
	static const char lists[] =
		" Env Ports Mounts Networks Secrets Configs Ulimits Constraints Aliases Hosts Groups "
		"CapabilityAdd CapabilityDrop Nameservers Search Options ";
	static const char objects[] =
		" Labels Options Sysctls DriverOpts Limits Reservations DNSConfig BindOptions TmpfsOptions ";
	const json_t *any = edited ? edited : opened;
	JSON_CLEAN merged = NULL;

	if (same(opened, edited))
		return json_deep_copy(live);
	if (json_is_array(any) && is_one_of(lists, name))
		merged = merge_items(name, opened, edited, live);
	else if (json_is_object(any) && is_one_of(objects, name))
		merged = merge_members(opened, edited, live);
	else if (json_is_object(edited) && json_is_object(live) && !is_replaced(name, opened, edited))
		return merge_members(opened, edited, live);
	else
		return json_deep_copy(edited);
	return edited || json_array_size(merged) || json_object_size(merged) ? TAKE(merged) : NULL;
}

/* ---- secrets and configs, whose later versions are called "name.2" and so on ---- */

static const struct kind {
	const char *section, *list, *name, *id;
} kinds[] = {
	{ "secrets", CONTAINER "Secrets", "SecretName", "SecretID" },
	{ "configs", CONTAINER "Configs", "ConfigName", "ConfigID" },
};

/* The object of a plan's section, unless it is external, of which name is a version. */
static const json_t *versioned(const json_t *objects, const char *name)
{
	const char *dot = strrchr(name, '.');
	const json_t *one = list_find(objects, "name", name);

	if (!one && dot && dot[1] && !dot[1 + strspn(dot + 1, "0123456789")]) {
		CLEAN_FREE char *first = xstrndup(name, (size_t)(dot - name));
		one = list_find(objects, "name", first);
	}
	return jb(one, "external") ? NULL : one;
}

static void unversion_label(json_t *value, const json_t *secrets)
{
	CLEAN_FREE char *words = xstrdup(js(value, ""));
	struct buf b = { 0 };
	bool found = false;

	for (char *rest = words, *word; (word = strsep(&rest, ", "));) {
		const json_t *one = versioned(secrets, word) ?: list_find(secrets, "key", word);
		found = found || one;
		if (*word)
			buf_printf(&b, "%s%s", b.len ? "," : "", one ? js(one, "name") : word);
	}
	if (found)
		json_string_set(value, buf_str(&b));
	buf_fini(&b);
}

/* Lets the spec refer to the plan's secrets and configs as a file does, and not to one of their versions. */
static void unversion(json_t *spec, const json_t *plan)
{
	const char *label;
	json_t *ref;
	size_t i;

	json_object_foreach(jo(spec, "Labels"), label, ref)
		if (spec_label_names_secrets(label))
			unversion_label(ref, jo(plan, "secrets"));
	for (const struct kind *k = kinds; k < kinds + ARRAY_SIZE(kinds); k++)
		json_array_foreach(jo(spec, k->list), i, ref) {
			const json_t *one = versioned(jo(plan, k->section), js(ref, k->name));
			if (!one)
				continue;
			jset(ref, k->name, json_string(js(one, "name")));
			jset(ref, k->id, json_string(""));
		}
}

/* Marks the secrets and configs that were not edited as kept. Returns the others, in the form of a plan. */
static json_t *keep_unedited(json_t *plan, const json_t *opened)
{
	json_t *changed = json_pack("{s:[],s:[]}", "secrets", "configs");

	for (const struct kind *k = kinds; k < kinds + ARRAY_SIZE(kinds); k++)
		EACH(one, jo(plan, k->section)) {
			if (!same(one, list_find(jo(opened, k->section), "name", js(one, "name")))) {
				json_array_append(jo(changed, k->section), one);
			} else if (!jb(one, "external")) {
				jset(one, "keep", json_true());
				jdel(one, "body.Data");
			}
		}
	return changed;
}

/* ---- services ---- */

static void copy_member(json_t *to, const json_t *from, const char *path)
{
	if (jo(from, path))
		jset(to, path, json_deep_copy(jo(from, path)));
	else
		jdel(to, path);
}

/* The file's spec with what a deploy has added to it. */
static json_t *as_deployed(const json_t *written, const json_t *live)
{
	static const char *const counts[][2] = { { "Mode.Replicated", "Replicas" },
		                                 { "Mode.ReplicatedJob", "MaxConcurrent" },
		                                 { "Mode.ReplicatedJob", "TotalCompletions" } };
	json_t *spec = json_deep_copy(written);

	for (size_t i = 0; i < ARRAY_SIZE(counts); i++)
		if (jo(spec, counts[i][0]) && !jo(jo(spec, counts[i][0]), counts[i][1]))
			jset(jo(spec, counts[i][0]), counts[i][1], json_integer(1));
	copy_member(spec, live, FORCE);
	if (!merge_is_pinned(js(live, IMAGE), js(written, IMAGE)))
		return spec;
	copy_member(spec, live, IMAGE);
	if (!jo(written, PLATFORMS))
		copy_member(spec, live, PLATFORMS);
	return spec;
}

static json_t *merge_service(const json_t *opened, const json_t *edited, const json_t *live)
{
	json_t *spec = merge_value("", opened, edited, live);

	if (!same(jo(spec, IMAGE), jo(live, IMAGE)))
		copy_member(spec, edited, PLATFORMS); /* those of live belong to its image */
	return spec;
}

/* A network that no service uses any more is not created again. */
static void drop_unused(json_t *plan)
{
	json_t *services = jo(plan, "services"), *networks = jo(plan, "networks");

	for (size_t k = json_array_size(networks); k-- > 0;) {
		bool used = false;
		EACH(one, services)
			used = used ||
			       list_find(jo(one, "body." NETWORKS), "Target", js(json_array_get(networks, k), "name"));
		if (!used)
			json_array_remove(networks, k);
	}
}

json_t *merge_plan(const json_t *opened, const json_t *edited, const json_t *specs)
{
	json_t *plan = json_deep_copy(edited), *services = jo(plan, "services");
	JSON_CLEAN changed = keep_unedited(plan, opened);

	for (size_t i = json_array_size(services); i-- > 0;) {
		json_t *one = json_array_get(services, i), *body = jo(one, "body");
		const json_t *before = jo(list_find(jo(opened, "services"), "key", js(one, "key")), "body");
		const json_t *live = json_object_get(specs, js(body, "Name"));
		if (live) {
			jset(one, "body", opened ? merge_service(before, body, live) : as_deployed(body, live));
			unversion(jo(one, "body"), changed);
		} else if (same(before, body)) {
			json_array_remove(services, i); /* it was removed outside the file */
		}
	}
	drop_unused(plan);
	return plan;
}

static void add_difference(json_t *out, const char *name, const char *state, json_t *changes)
{
	json_array_append_new(out, json_pack("{s:s,s:s,s:o}", "Name", name, "State", state, "Changes", changes));
}

json_t *merge_differences(const json_t *plan, const json_t *specs)
{
	json_t *out = json_array(), *one;
	const char *name;
	size_t i;

	json_array_foreach(jo(plan, "services"), i, one) {
		name = js(one, "body.Name");
		JSON_CLEAN live = json_deep_copy(json_object_get(specs, name));
		if (!live) {
			add_difference(out, name, "missing", json_array());
			continue;
		}
		JSON_CLEAN written = as_deployed(jo(one, "body"), live);
		unversion(written, plan);
		unversion(live, plan);
		JSON_CLEAN changes = spec_changes(written, live);
		if (json_array_size(changes))
			add_difference(out, name, "changed", TAKE(changes));
	}
	json_object_foreach((json_t *)specs, name, one)
		if (!list_find(jo(plan, "services"), "body.Name", name))
			add_difference(out, name, "added", json_array());
	return out;
}
