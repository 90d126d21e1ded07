/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/scheduler/last_resort.h"

#include <stdio.h>

#include "control/model/volumes.h"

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

static bool is_bound(const struct store *s, const struct md_service *svc, const struct md_task *t)
{
	struct md_volume_uses uses = { 0 };
	bool bound = false;
	md_task_volume_uses(svc, t, &uses);
	for (size_t i = 0; i < uses.use.n; i++)
		bound |= uses.use.v[i].tie == MD_TIE_BINDS &&
		         md_volume_current(store_by_name(s, STORE_VOLUME, uses.use.v[i].name));
	md_volume_uses_fini(&uses);
	return bound;
}

bool last_resort_takes(const struct store *s, const struct md_task *t, const struct map *slots)
{
	char key[KEY_MAX];
	const struct md_service *svc = store_get(s, STORE_SERVICE, t->service.s);
	return svc && (map_has(slots, key_of(svc, t, key)) || is_bound(s, svc, t));
}
