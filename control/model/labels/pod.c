/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/labels/pod.h"

#include "base/core/mem.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/task.h"

const char *md_pod_name(const struct str_map *labels)
{
	return smap_get(labels, MD_LABEL_POD);
}

bool md_pod_same(const struct str_map *a, const struct str_map *b)
{
	const char *x = md_pod_name(a), *y = md_pod_name(b);
	return x && y && streq(x, y) && streq(smap_get(a, MD_LABEL_STACK), smap_get(b, MD_LABEL_STACK));
}

bool md_pod_mates(const struct md_task *a, const struct md_task *b)
{
	return a->slot == b->slot && !ID_EQ(a->service, b->service) &&
	       md_pod_same(&a->service_labels, &b->service_labels);
}
