/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/labels/idle_labels.h"

#include "base/core/mem.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

/* in_force: the names that the same object has at a place where they count; may be NULL. */
static void find(const struct str_map *labels, enum label_place place, const struct str_map *in_force,
                 struct md_idle_labels *out)
{
	for (size_t i = 0; i < labels->n; i++) {
		const char *key = labels->v[i].key, *value = labels->v[i].value ? labels->v[i].value : "";
		char *text = label_idle(key, place);
		if (!text)
			continue;
		bool holds = in_force && streq(smap_get(in_force, key), value);
		vec_push(out, ((struct md_idle_label){ key, value, place, label_guards(key) && !holds, text }));
	}
}

void md_idle_labels(const struct str_map *labels, enum label_place place, struct md_idle_labels *out)
{
	find(labels, place, NULL, out);
}

void md_idle_labels_of_service(const struct md_service_spec *s, struct md_idle_labels *out)
{
	const struct md_container_spec *c = s->task.container;
	find(&s->labels, LABEL_SERVICE, NULL, out); /* admission refuses all but "Mesh.egress" and the like */
	if (!c)
		return;

	find(&c->labels, LABEL_CONTAINER, &s->labels, out);
	LIST_EACH(&c->mounts, const struct md_mount, m) {
		if (!m->volume)
			continue;
		find(&m->volume->labels, LABEL_VOLUME, &s->labels, out);
		if (m->volume->driver)
			find(&m->volume->driver->options, LABEL_ELSEWHERE, &m->volume->labels, out);
	}
}

void md_idle_labels_of_network(const struct md_network_spec *n, struct md_idle_labels *out)
{
	find(&n->labels, LABEL_NETWORK, &n->driver.options, out);
}

void md_idle_labels_fini(struct md_idle_labels *l)
{
	VEC_EACH(l, struct md_idle_label, one)
		free(one->text);
	vec_fini(l);
}

void md_idle_labels_warn(struct md_idle_labels *l, struct str_list *warnings)
{
	for (size_t i = 0; warnings && i < l->len; i++)
		strs_add_once(warnings, l->data[i].text);
	md_idle_labels_fini(l);
}

void md_warn_of_idle_labels(const struct str_map *labels, enum label_place place, struct str_list *warnings)
{
	struct md_idle_labels idle = { 0 };
	md_idle_labels(labels, place, &idle);
	md_idle_labels_warn(&idle, warnings);
}
