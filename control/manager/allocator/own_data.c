/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/allocator/own_data.h"

#include "base/core/mem.h"
#include "base/text/path.h"
#include "control/model/container/tmpl.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/volumes.h"

/* What the specs of a task and of its pod say. */
struct signs {
	bool alias, hostname, source; /* it differs between tasks; source is that of a mount with data */
	bool local_volume;            /* each node has another copy */
	bool bind;                    /* the folder may be the node's own, or on a file server */
	bool anonymous;               /* a volume of this task alone */
};

/* A template that names a task or node cannot be expanded with the service alone. */
static bool differs_by_task(const struct md_service *svc, const char *text)
{
	const struct tmpl_vars vars = { .service_id = svc->meta.id,
		                        .service_name = svc->spec.name,
		                        .service_labels = &svc->spec.labels,
		                        .any_case = true };
	CLEAN_FREE char *expanded = NULL;
	return tmpl_expand_str(&vars, text, &expanded, NULL) != 0;
}

static bool holds_data(const struct md_mount *m)
{
	if (!m->target)
		return false;
	return md_mount_leaves_files(m) || (md_mount_is_named(m) && !m->read_only);
}

/* A volume that was created by hand has its options only on the node, which reports them. */
static bool is_local(const struct store *s, const struct md_task *t, const struct md_mount *m)
{
	char id[MESH_ID_LEN + 1];
	if (md_mount_is_shared(m))
		return false;

	md_volume_id(m->source, id);
	const struct md_volume_copy *copy = md_volume_copy_on(store_get(s, STORE_VOLUME, id), t->node.s);
	return !copy || !copy->shared;
}

static bool is_disposable(const struct md_service *svc)
{
	return streq(smap_get(&svc->spec.labels, MD_LABEL_VOLUMES), MD_VOLUMES_DISPOSABLE);
}

static void add_signs(const struct store *s, const struct md_task *t, const struct md_service *svc,
                      const struct md_task_spec *spec, struct signs *out)
{
	LIST_EACH(&spec->networks, const struct md_network_config, net)
		for (size_t i = 0; i < net->aliases.n; i++)
			out->alias |= differs_by_task(svc, net->aliases.v[i]);
	if (!spec->container)
		return;

	out->hostname |= differs_by_task(svc, spec->container->hostname);
	if (is_disposable(svc))
		return;

	bool shared = streq(smap_get(&svc->spec.labels, MD_LABEL_VOLUMES), MD_VOLUMES_SHARED);
	LIST_EACH(&spec->container->mounts, const struct md_mount, m) {
		if (!holds_data(m))
			continue;
		out->source |= differs_by_task(svc, m->source);
		if (path_is_scratch(m->target))
			continue;
		out->bind |= !shared && m->type == MD_MOUNT_BIND;
		out->local_volume |= !shared && m->type != MD_MOUNT_BIND && is_local(s, t, m);
	}
}

/* The pod's other tasks may be deleted already, so their services are read. */
static struct signs signs_of(const struct store *s, const struct md_service *svc, const struct md_task *t)
{
	struct signs signs = { 0 };
	add_signs(s, t, svc, &t->spec, &signs);
	for (size_t i = 0; i < t->status.anonymous.n; i++)
		signs.anonymous |= !is_disposable(svc) && !path_is_scratch(t->status.anonymous.v[i].key);

	if (md_pod_name(&t->service_labels))
		STORE_EACH(s, STORE_SERVICE, struct md_service, mate)
			if (mate != svc && md_pod_same(&mate->spec.labels, &t->service_labels))
				add_signs(s, t, mate, &mate->spec.task, &signs);
	return signs;
}

/* Has the service another replica than t? One that has ended counts if the service may replace it. */
static bool has_sibling(const struct store *s, const struct md_service *svc, const struct md_task *t, bool elsewhere)
{
	bool alone = md_service_runs_alone(&svc->spec);
	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *o = tasks.v[i];
		bool other_node = !ID_EMPTY(o->node) && !ID_EQ(o->node, t->node);
		bool other_replica = t->slot ? o->slot != t->slot : other_node;
		if (alone && md_task_ended(o))
			continue;
		if (other_replica && (other_node || !elsewhere))
			return true;
	}
	return false;
}

bool task_has_own_data(const struct store *s, const struct md_task *t)
{
	const struct md_service *svc = store_get(s, STORE_SERVICE, t->service.s);
	if (!svc)
		return false;

	if (md_is_stateful(&svc->spec.labels) || md_is_stateful(&t->service_labels))
		return true;

	struct signs signs = signs_of(s, svc, t);
	if (signs.source || signs.alias)
		return true;

	/* Many services without state have a hostname by slot, a bind mount or an anonymous volume, so it takes two. */
	bool named_data = signs.hostname && (signs.local_volume || signs.bind || signs.anonymous);
	if (!named_data && !signs.local_volume)
		return false;
	return smap_get(&svc->spec.labels, MD_LABEL_SPLIT) || has_sibling(s, svc, t, !named_data);
}
