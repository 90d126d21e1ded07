/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/copies/users.h"

#include "base/core/mem.h"
#include "control/model/objects/service.h"

static bool keeps_anonymous(const struct md_service *s, const char *name)
{
	LIST_EACH(&s->slot_volumes, const struct md_slot_volume, v)
		if (streq(v->name, name))
			return true;
	return false;
}

void volume_services(const struct store *s, const char *name, const struct md_node *node, struct volume_services *out)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, service)
		if (keeps_anonymous(service, name) || md_service_mount(service, node, name))
			vec_push(out, service);
}

const struct md_task *volume_wanted_user(const struct store *s, const char *name, const char *node)
{
	if (!store_get(s, STORE_NODE, node))
		return NULL;

	struct store_list l = store_tasks_of_node(s, node);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (md_task_wanted(t) && !ID_EMPTY(t->service) && !*t->move && md_task_mounts(t, name, MD_MOUNTS_ALL))
			return t;
	}
	return NULL;
}

const struct md_task *volume_user(const struct store *s, const char *name, const char *node)
{
	struct store_list l = store_tasks_of_node(s, node);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (!md_task_ended(t) && t->status.state >= MD_TASK_ASSIGNED && md_task_mounts(t, name, MD_MOUNTS_ALL))
			return t;
	}
	return NULL;
}

bool volume_awaited(const struct store *s, const char *name)
{
	STORE_EACH(s, STORE_TASK, struct md_task, t)
		if (md_task_wanted(t) && ID_EMPTY(t->node) && md_task_mounts(t, name, MD_MOUNTS_ALL))
			return true;
	return false;
}

size_t volume_bound_services(const struct store *s, const struct md_volume_copy *c)
{
	size_t n = 0;
	for (size_t i = 0; i < c->services.n; i++)
		if (store_by_name(s, STORE_SERVICE, c->services.v[i]))
			n++;
	return n;
}

const char *volume_tied_service(const struct store *s, const struct md_volume_copy *c)
{
	for (size_t i = 0; i < c->services.n; i++) {
		const struct md_service *svc = store_by_name(s, STORE_SERVICE, c->services.v[i]);
		if (svc && md_service_bound(svc))
			return svc->spec.name;
	}
	return NULL;
}

bool volume_needed(const struct store *s, const char *name, const struct md_volume_copy *c)
{
	/* A rollback may need a named volume again that the spec has dropped. */
	if (!c->anonymous && volume_bound_services(s, c))
		return true;

	const struct md_node *node = store_get(s, STORE_NODE, c->node.s);
	if (!node)
		return false;

	CLEAN_VEC struct volume_services services = { 0 };
	volume_services(s, name, node, &services);
	return services.len > 0;
}
