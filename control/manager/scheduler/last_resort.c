/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/scheduler/last_resort.h"

#include <stdio.h>

#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

#define KEY_MAX 32

/* The slots of a global service are its nodes. */
static const char *key_of(const struct md_service *svc, const struct md_task *t, char out[KEY_MAX])
{
	enum md_service_mode mode = md_service_mode_of(&svc->spec);
	if (mode == MD_MODE_GLOBAL || mode == MD_MODE_GLOBAL_JOB)
		return t->node.s;
	snprintf(out, KEY_MAX, "%llu", (unsigned long long)t->slot);
	return out;
}

void last_resort_slots(const struct store *s, const char *service, struct map *slots)
{
	char key[KEY_MAX];
	const struct md_service *svc = store_get(s, STORE_SERVICE, service);
	struct store_list all = store_tasks_of_service(s, service);
	for (size_t i = 0; svc && i < all.n; i++) {
		const struct md_task *t = all.v[i];
		bool placed = !ID_EMPTY(t->node) && t->status.state >= MD_TASK_ASSIGNED;
		if (placed)
			map_put(slots, key_of(svc, t, key), NULL);
	}
}

bool last_resort_follows(const struct md_service *svc, const struct md_task *t, const struct map *slots)
{
	char key[KEY_MAX];
	return map_has(slots, key_of(svc, t, key));
}
