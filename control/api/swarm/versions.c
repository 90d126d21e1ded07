/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/swarm/versions.h"

#include "base/spec/label_places.h"
#include "base/spec/secret_labels.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"

static bool is_version_of(const struct md_secret *o, const struct md_secret *base)
{
	return streq(smap_get(&o->spec.labels, LABEL_VERSION_OF), base->spec.name) &&
	       streq(smap_get(&o->spec.labels, MD_LABEL_STACK), smap_get(&base->spec.labels, MD_LABEL_STACK));
}

static bool is_in_force(const struct store *s, const struct md_secret *o)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc) {
		const struct md_container_spec *c = svc->spec.task.container;
		for (size_t i = 0; c && i < c->secrets.n; i++)
			if (streq(c->secrets.v[i].secret.s, o->meta.id))
				return true;
		for (size_t i = 0; c && i < c->configs.n; i++)
			if (streq(c->configs.v[i].config.s, o->meta.id))
				return true;
		FEATURE_EACH(f, uses_secret)
			if (f->uses_secret(s, svc, o->meta.id))
				return true;
	}
	return false;
}

static bool has_contents(const struct md_secret *o, const struct bytes *data)
{
	return data->n && o->spec.data.n == data->n && !memcmp(o->spec.data.p, data->p, data->n);
}

const struct md_secret *version_with(const struct store *s, enum store_kind k, const struct md_secret *base,
                                     const struct bytes *data)
{
	const struct md_secret *newest = NULL;
	STORE_EACH(s, k, struct md_secret, o) {
		if (!is_version_of(o, base) || !has_contents(o, data))
			continue;
		if (is_in_force(s, o))
			return o;
		newest = o;
	}
	return has_contents(base, data) ? NULL : newest;
}

/* base may be NULL. Returns NULL unless it belongs to the stack, and stands for one of its versions. */
static const struct md_secret *version_meant(const struct store *s, enum store_kind k, const char *stack,
                                             const struct md_secret *base)
{
	const char *other = base ? smap_get(&base->spec.labels, LABEL_STANDS_FOR) : NULL;
	const struct md_secret *version = other ? store_by_name(s, k, other) : NULL;
	if (!version || !is_version_of(version, base) || !streq(smap_get(&base->spec.labels, MD_LABEL_STACK), stack))
		return NULL;
	return version;
}

static void follow(const struct store *s, enum store_kind k, const char *stack, char id[MESH_ID_LEN + 1], char **name)
{
	const struct md_secret *version = version_meant(s, k, stack, store_get(s, k, id));
	if (!version)
		return;
	mesh_id_set(id, version->meta.id);
	str_set(name, version->spec.name);
}

/* A label names a secret of its stack with or without the stack's name. */
static void follow_label(const struct store *s, const char *stack, struct str_pair *label)
{
	CLEAN_STRS struct str_list names = { 0 };
	CLEAN_BUF struct buf value = { 0 };
	bool changed = false;
	if (starts_with(label->key, MD_LABEL_HTTP_ROUTES) && streq(label->value, "none"))
		return;
	door_option_list(label->value, &names);
	for (size_t i = 0; i < names.n; i++) {
		CLEAN_FREE char *full = xasprintf("%s_%s", stack, names.v[i]);
		const struct md_secret *base =
			store_by_name(s, STORE_SECRET, full) ?: store_by_name(s, STORE_SECRET, names.v[i]);
		const struct md_secret *version = version_meant(s, STORE_SECRET, stack, base);
		if (version)
			str_set(&names.v[i], version->spec.name);
		changed |= version != NULL;
	}
	strs_put(&value, &names, ",");
	if (changed)
		str_set(&label->value, buf_str(&value));
}

void versions_follow(const struct store *s, struct md_service_spec *spec)
{
	const char *stack = smap_get(&spec->labels, MD_LABEL_STACK);
	struct md_container_spec *c = spec->task.container;
	if (!stack || !c || !streq(spec->task.runtime, ""))
		return;

	for (size_t i = 0; i < c->secrets.n; i++)
		follow(s, STORE_SECRET, stack, c->secrets.v[i].secret.s, &c->secrets.v[i].secret_name);
	for (size_t i = 0; i < c->configs.n; i++)
		follow(s, STORE_CONFIG, stack, c->configs.v[i].config.s, &c->configs.v[i].config_name);
	LIST_EACH(&spec->labels, struct str_pair, label)
		if (spec_label_names_secrets(label->key))
			follow_label(s, stack, label);
}
