/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/pools/keep.h"

#include "control/features/volumes/copies/users.h"
#include "control/manager/feature/feature.h"
#include "control/model/move.h"

char *keep_for_role(const struct md_node *n)
{
	return n->spec.role == MD_ROLE_MANAGER || n->manager ? xstrdup("it is a manager") : NULL;
}

static bool has_volumes_label(const struct md_service *svc, const char *value)
{
	return streq(smap_get(&svc->spec.labels, MD_LABEL_VOLUMES), value);
}

static bool is_disposable(const struct store *s, const struct md_node *n, const char *name)
{
	CLEAN_VEC struct volume_services users = { 0 };
	volume_services(s, name, n, &users);
	for (size_t i = 0; i < users.len; i++)
		if (!has_volumes_label(users.data[i], MD_VOLUMES_DISPOSABLE))
			return false;
	return users.len;
}

/* Has a node that answers all the data of this copy? A standby is not given up while it can do its job. */
static bool is_redundant(const struct store *s, const struct md_node *n, const struct md_volume *v)
{
	const struct md_volume_copy *c = md_volume_copy_on(v, n->meta.id), *current = md_volume_current(v);
	const struct md_node *there = current ? store_get(s, STORE_NODE, current->node.s) : NULL;
	bool in_service = n->status.state == MD_NODE_READY && n->spec.availability != MD_AVAIL_DRAIN;
	return c && c->old && (c->standby ? !in_service : c->moved) && !c->diverged && there &&
	       there->status.state == MD_NODE_READY && current->reported && !current->missing &&
	       current->created_at == c->created_at;
}

static char *keep_for_volume(const struct store *s, const struct md_node *n, const char *name)
{
	if (is_redundant(s, n, store_by_name(s, STORE_VOLUME, name)) || is_disposable(s, n, name))
		return NULL;
	return xasprintf("it has data of volume %.100s", name);
}

/* A task may have created a volume that its node has not reported any more. */
static char *keep_for_mounts(const struct store *s, const struct md_node *n, const struct md_task *t)
{
	CLEAN_STRS struct str_list names = { 0 };
	char *why = NULL;
	if (!md_task_ended(t) || t->status.state == MD_TASK_ORPHANED)
		md_task_volumes(t, true, &names);
	for (size_t i = 0; i < names.n && !why; i++)
		if (!md_volume_copy_on(store_by_name(s, STORE_VOLUME, names.v[i]), n->meta.id))
			why = keep_for_volume(s, n, names.v[i]);
	return why;
}

char *keep_for_data(const struct store *s, const struct md_node *n)
{
	bool silent = n->status.state != MD_NODE_READY; /* so what was empty may have been written since */
	char *why = keep_for_role(n);
	if (!why && !n->volumes_known && n->meta.created_at <= store_cluster(s)->volumes_since)
		why = xstrdup("it has not reported its volumes since the swarm was restored");
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_copy_on(v, n->meta.id);
		if (!why && c && !c->shared && (silent || md_volume_copy_has_data(c)))
			why = keep_for_volume(s, n, v->name);
	}
	STORE_EACH(s, STORE_MOVE, struct md_move, m)
		if (!why && md_move_open(m) && streq(m->to.s, n->meta.id))
			why = xstrdup("a volume is moving to it");
	struct store_list tasks = store_tasks_of_node(s, n->meta.id);
	for (size_t i = 0; silent && !why && i < tasks.n; i++)
		why = keep_for_mounts(s, n, tasks.v[i]);
	return why;
}

char *keep_for_disk(const struct store *s, const struct md_node *n, const struct wire_volumes *disk)
{
	char *why = NULL;
	if (disk->partial)
		return xstrdup("it cannot list all its volumes");
	if (disk->standalone)
		return xasprintf("it has the standalone container %.100s", disk->standalone);
	/* An anonymous volume that no slot keeps ends with its task. */
	LIST_EACH(&disk->volumes, const struct wire_volume, v)
		if (!why && v->name && !v->empty && !v->shared &&
		    (!v->anonymous || store_by_name(s, STORE_VOLUME, v->name)))
			why = keep_for_volume(s, n, v->name);
	return why;
}

char *keep_for_task(const struct md_service *svc, const struct md_task *t)
{
	bool replaceable = has_volumes_label(svc, MD_VOLUMES_DISPOSABLE) || has_volumes_label(svc, MD_VOLUMES_SHARED);
	if (service_is(svc, SERVICE_BOUND) || service_is(svc, SERVICE_ONE_WRITER))
		return xasprintf("service %s would have to stop for its volume", svc->spec.name);
	LIST_EACH(&t->spec.container->mounts, const struct md_mount, m)
		if (m->type == MD_MOUNT_BIND && !m->read_only && !replaceable &&
		    !streq(strrchr(m->source ?: "", '.'), ".sock"))
			return xasprintf("service %s may write to %.100s on it", svc->spec.name, m->source ?: "");
	return NULL;
}
