/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/store/one_offs.h"

#include "control/model/labels/labels.h"
#include "control/model/objects/service.h"

bool one_off_is_of(const struct md_service *svc, const struct md_service *origin)
{
	const struct str_map *labels = &svc->spec.labels;
	if (!svc->spec.mode.replicated_job || !streq(smap_get(labels, MD_ONE_OFF_ORIGIN), origin->spec.name))
		return false;
	return streq(smap_get(labels, MD_LABEL_STACK), smap_get(&origin->spec.labels, MD_LABEL_STACK));
}

const struct md_service *one_off_origin(const struct store *s, const struct md_service *svc)
{
	const char *name = svc ? smap_get(&svc->spec.labels, MD_ONE_OFF_ORIGIN) : NULL;
	const struct md_service *origin = name ? store_by_name(s, STORE_SERVICE, name) : NULL;
	return origin && one_off_is_of(svc, origin) ? origin : NULL;
}

struct md_task one_off_in_slot(const struct md_task *t, const struct md_service *origin)
{
	struct md_task like = *t;

	mesh_id_set(like.service.s, origin->meta.id);
	like.service_name = origin->spec.name;
	like.service_labels = origin->spec.labels;
	like.slot = strtoull(smap_get(&t->service_labels, MD_ONE_OFF_SLOT) ?: "1", NULL, 10);
	return like;
}
