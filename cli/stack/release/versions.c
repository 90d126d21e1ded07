/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/release/versions.h"

#include "base/spec/label_places.h"
#include "base/spec/secret_labels.h"
#include "cli/stack/release/objects.h"

static const struct kind {
	const char *path, *noun, *refs, *name, *id;
} kinds[] = {
	{ "secrets", "secret", "TaskTemplate.ContainerSpec.Secrets", "SecretName", "SecretID" },
	{ "configs", "config", "TaskTemplate.ContainerSpec.Configs", "ConfigName", "ConfigID" },
};

/* ---- steps ---- */

static long version_of(const json_t *o, const char *name)
{
	const char *have = js(o, "Spec.Name"),
		   *base = json_string_value(json_object_get(jo(o, "Spec.Labels"), LABEL_VERSION_OF));
	size_t n = strlen(name);

	if (!strcmp(have, name))
		return 1;
	return base && !strcmp(base, name) && !strncmp(have, name, n) && have[n] == '.' ? strtol(have + n + 1, NULL, 10)
	                                                                                : 0;
}

static bool is_in_force(const struct steps *s, const struct kind *k, const char *name)
{
	CLEAN_FREE char *word = xasprintf(",%s,", name);
	json_t *value;
	const char *label;

	EACH(service, s->services) {
		if (list_find(jo(jo(service, "Spec"), k->refs), k->name, name))
			return true;
		json_object_foreach(jo(service, "Spec.Labels"), label, value) {
			CLEAN_FREE char *words = xasprintf(",%s,", js(value, ""));
			if (k == kinds && spec_label_names_secrets(label) && strstr(words, word))
				return true;
		}
	}
	return false;
}

/*
 * Only the daemon can compare contents, as it never returns a secret's. It refuses an update with another name, and says first
 * whether the contents differ.
 */
static int compare(struct steps *s, const struct kind *k, const json_t *old, const json_t *body, bool *same,
                   struct mesh_err *err)
{
	JSON_CLEAN spec = json_copy((json_t *)body);

	json_object_set_new(spec, "Name", json_sprintf("%s-", js(old, "Spec.Name")));
	int rc = api_post(s->c, spec, NULL, err, "/%s/%s/update?version=%lld", k->path, js(old, "ID"),
	                  (long long)ji(old, "Version.Index"));
	if (rc && err->cause != CAUSE_IMMUTABLE && err->cause != CAUSE_CONTENT_DIFFERS)
		return mesh_wrap(err, rc, "cannot compare %s %s", k->noun, js(old, "Spec.Name"));
	*same = !rc || err->cause != CAUSE_CONTENT_DIFFERS;
	*err = (struct mesh_err){ 0 };
	return 0;
}

static void add_version(struct steps *s, const struct kind *k, const json_t *one, long version, bool exists)
{
	const char *base = js(one, "name");
	CLEAN_FREE char *name = version > 1 ? xasprintf("%s.%ld", base, version) : xstrdup(base);
	CLEAN_FREE char *key = xasprintf("%s/%s", k->path, base);
	json_t *step = steps_add(s, k->noun, name, exists ? "keep" : "create", js(one, "key"));
	JSON_CLEAN spec = json_deep_copy(jo(one, "body"));

	json_object_set_new(spec, "Name", json_string(name));
	if (version > 1)
		json_object_set_new(jo(spec, "Labels"), LABEL_VERSION_OF, json_string(base));
	if (exists)
		json_object_del(spec, "Data");
	json_object_set(step, "Spec", spec);
	json_object_set_new(s->versions, key, json_string(name));
}

/* After a rollback, the version in force is not the newest. */
static int plan_one(struct steps *s, const struct kind *k, const json_t *all, const json_t *one, struct mesh_err *err)
{
	const char *name = js(one, "name");
	const json_t *o, *newest = NULL, *used = NULL;
	bool same = jb(one, "keep");
	size_t i;

	json_array_foreach(all, i, o) {
		if (version_of(o, name) > version_of(newest, name))
			newest = o;
		if (version_of(o, name) > version_of(used, name) && is_in_force(s, k, js(o, "Spec.Name")))
			used = o;
	}
	/* An object with this name that was created by hand is taken over, as in docker. */
	int rc = newest ? 0 : steps_look_up(s, k->noun, name, &newest, err);
	o = used ? used : newest;
	if (!rc && o && !same)
		rc = compare(s, k, o, jo(one, "body"), &same, err);
	if (!rc && o != newest && !same)
		rc = compare(s, k, o = newest, jo(one, "body"), &same, err);
	if (rc)
		return rc;
	if (!o && same) {
		steps_refuse(s, k->noun, js(one, "key"),
		             "%s %s does not exist, and its contents are not at hand: deploy the stack from its files",
		             k->noun, name);
		return 0;
	}
	long version = version_of(o, name) + !same;
	add_version(s, k, one, version, same);
	/* The one before stays for "service rollback". The daemon keeps those that releases need. */
	json_array_foreach(all, i, o)
		if (version_of(o, name) > 0 && version_of(o, name) < version - 1)
			steps_add(s, k->noun, js(o, "Spec.Name"), "remove", js(one, "key"));
	return 0;
}

int versions_plan(struct steps *s, struct mesh_err *err)
{
	int rc = 0;

	for (const struct kind *k = kinds; k < kinds + ARRAY_SIZE(kinds) && !rc; k++) {
		const json_t *planned = jo(s->r->plan, k->path), *one;
		JSON_CLEAN all = NULL;
		size_t i;
		rc = json_array_size(planned) ? stack_objects(s->c, k->path, s->r->stack, &all, err) : 0;
		json_array_foreach(planned, i, one) {
			CLEAN_FREE char *key = xasprintf("%s/%s", k->path, js(one, "name"));
			if (!rc && !jb(one, "external") && !json_object_get(s->versions, key))
				rc = plan_one(s, k, all, one, err);
		}
	}
	return rc;
}

/* ---- references ---- */

static const char *version_named(const struct steps *s, const struct kind *k, const char *name)
{
	CLEAN_FREE char *key = xasprintf("%s/%s", k->path, name);

	return json_string_value(json_object_get(s->versions, key)) ?: name;
}

/* A label may name a secret by its key in the file. */
static void resolve_label(const struct steps *s, json_t *value)
{
	const json_t *secrets = jo(s->r->plan, "secrets");
	CLEAN_FREE char *words = xstrdup(js(value, ""));
	CLEAN_BUF struct buf b = { 0 };

	for (char *rest = words, *word; (word = strsep(&rest, ", "));) {
		const json_t *one = list_find(secrets, "key", word);
		if (*word)
			buf_printf(&b, "%s%s", b.len ? "," : "", version_named(s, kinds, one ? js(one, "name") : word));
	}
	if (b.len)
		json_string_set(value, buf_str(&b));
}

static int resolve_refs(struct steps *s, const struct kind *k, const char *key, json_t *refs, struct mesh_err *err)
{
	const json_t *have;

	for (size_t i = json_array_size(refs); i--;) {
		json_t *ref = json_array_get(refs, i);
		const char *version = version_named(s, k, js(ref, k->name));
		bool comes = step_is(step_named(s->list, k->noun, version), NULL, "create");
		if (*js(ref, k->id))
			continue;
		json_object_set_new(ref, k->name, json_string(version));
		if (comes)
			continue;
		int rc = steps_look_up(s, k->noun, js(ref, k->name), &have, err);
		if (rc)
			return rc;
		if (have) {
			json_object_set(ref, k->id, jo(have, "ID"));
			continue;
		}
		steps_refuse(s, "service", key, "%s not found: %s", k->noun, js(ref, k->name));
		json_array_remove(refs, i); /* it would hide the service's other errors */
	}
	return 0;
}

int versions_resolve(struct steps *s, const char *key, json_t *spec, struct mesh_err *err)
{
	static const char credentials[] = "TaskTemplate.ContainerSpec.Privileges.CredentialSpec.Config";
	const char *label, *config = version_named(s, &kinds[1], js(spec, credentials));
	const json_t *have = NULL;
	json_t *value;
	int rc = *config ? steps_look_up(s, "config", config, &have, err) : 0;

	if (*config)
		jset(spec, credentials, json_string(have ? js(have, "ID") : config));
	json_object_foreach(jo(spec, "Labels"), label, value)
		if (spec_label_names_secrets(label))
			resolve_label(s, value);
	for (size_t k = 0; k < ARRAY_SIZE(kinds) && !rc; k++)
		rc = resolve_refs(s, &kinds[k], key, jo(spec, kinds[k].refs), err);
	return rc;
}
