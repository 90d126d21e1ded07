/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/backups/names.h"

#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

static bool has_image(const struct md_task_spec *spec, const char *image)
{
	return spec->container && streq(spec->container->image, image);
}

bool name_is_decided_by(const struct store *s, const char *image, const struct str_list *nodes)
{
	CLEAN_STRS struct str_list services = { 0 };
	STORE_EACH(s, STORE_TASK, struct md_task, t)
		if (!ID_EMPTY(t->service) && has_image(&t->spec, image) && strs_has(nodes, t->node.s))
			strs_add_once(&services, t->service.s);

	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		if (has_image(&v->spec.task, image) && !strs_has(&services, v->meta.id))
			return false;
	return services.n > 0;
}
