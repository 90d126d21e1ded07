/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/swarm/versions.h"

#include "base/spec/label_places.h"
#include "control/model/labels/labels.h"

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

static void follow(const struct store *s, enum store_kind k, const char *stack, char id[MESH_ID_LEN + 1], char **name)
{
	const struct md_secret *base = store_get(s, k, id);
	const char *other = base ? smap_get(&base->spec.labels, LABEL_STANDS_FOR) : NULL;
	const struct md_secret *version = other ? store_by_name(s, k, other) : NULL;
	if (!version || !is_version_of(version, base) || !streq(smap_get(&base->spec.labels, MD_LABEL_STACK), stack))
		return;

	mesh_id_set(id, version->meta.id);
	str_set(name, version->spec.name);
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
}
