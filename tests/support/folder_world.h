/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A cluster of three nodes, in which the service db has the folder /p/data. */
#pragma once

#include "tests/support/orch_services.h"

#include "base/spec/folders.h"
#include "control/features/volumes/copies/copies.h"
#include "control/features/volumes/feature.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/model/volumes/volumes.h"

/* ---- specs ---- */

static inline void data(struct md_service_spec *s)
{
	struct md_mount *m = LIST_ADD(&s->task.container->mounts);
	*m = (struct md_mount){ MD_MOUNT_BIND, xstrdup("/p/data"), xstrdup("/data"),
		                .bind = XNEW(struct md_bind_options) };
	m->bind->create_mountpoint = true;
}

static inline void saved(struct md_service_spec *s)
{
	data(s);
	smap_set(&s->labels, FOLDER_LABEL "/data", "true");
}

/* ---- the cluster ---- */

#define NODE_EDIT(w, name, change) WORLD_EDIT(w, STORE_NODE, world_node(w, name)->meta.id, struct md_node, n, change)

static inline void run(struct world *w)
{
	world_run_for(w, 10 * NS_PER_SEC);
}

static inline void node_is(struct world *w, const char *node, int state, int availability)
{
	NODE_EDIT(w, node, (n->status.state = state, n->spec.availability = availability));
	run(w);
}

static inline void delete (struct world *w, enum store_kind k, const char *name)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	store_tx_delete(tx, k, ((const struct md_meta *)store_by_name(w->s, k, name))->id);
	assert_int_equal(world_commit(w, tx), 0);
}

static inline const struct md_task *wanted(const struct world *w, const char *service, uint64_t slot)
{
	const struct md_task *found = NULL, *t;
	for (size_t i = 0; (t = task_of(w, service, i)); i++)
		found = md_task_wanted(t) && (!slot || t->slot == slot) ? t : found;
	assert_non_null(found);
	return found;
}

/* The node of the service's newest task, or why that has none. */
static inline const char *where(const struct world *w, const char *service)
{
	const struct md_task *t = wanted(w, service, 0);
	const struct md_node *n = store_get(w->s, STORE_NODE, t->node.s);
	if (n)
		return n->description.hostname;
	return t->status.err ?: t->status.message;
}

static inline void says_empty(struct world *w, uint64_t slot, const char *path)
{
	WORLD_EDIT(w, STORE_TASK, wanted(w, "db", slot)->meta.id, struct md_task, t,
	           strs_add(&t->status.folders, path));
	run(w);
}

static inline bool is_bound(struct world *w, const char *service, uint64_t slot)
{
	return task_is(w->b, world_service(w, service), wanted(w, service, slot), TASK_BOUND);
}

static inline void assert_says(const char *text, const char *part)
{
	if (!text || !strstr(text, part))
		fail_msg("\"%s\" lacks \"%s\"", text ?: "", part);
}

static inline const struct md_volume *folder(const struct world *w)
{
	CLEAN_FREE char *name = folder_name("/p/data");
	return store_by_name(w->s, STORE_VOLUME, name);
}

/* Returns the host name of the copy to which the service is bound, or "". */
static inline const char *home(const struct world *w, const char *service)
{
	const struct md_volume_copy *c = md_volume_copy_of(folder(w), service);
	return c ? c->hostname : "";
}

/* The node lists the folder with so many bytes. */
static inline void report(struct world *w, const char *node, int64_t size)
{
	CLEAN_FREE char *name = folder_name("/p/data");
	const char *id = world_node(w, node)->meta.id;
	struct wire_volume v = { .name = name, .size = size, .empty = !size, .created_at = node[1] };

	v.stamp.generation = md_volume_copy_on(folder(w), id)->generation;
	volumes_report(w->b, id, &(struct wire_volumes){ .volumes = { &v, 1 } });
	run(w);
}

/* The node says what it has at /p/data, and lists no volume. */
static inline void tell_path(struct world *w, const char *node, struct wire_path look)
{
	look.path = (char *)"/p/data";
	volumes_report(w->b, world_node(w, node)->meta.id, &(struct wire_volumes){ .paths = { &look, 1 } });
}

static inline void forget(struct world *w)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	assert_int_equal(volume_forget(tx, folder(w)->name, NULL, NULL), 0);
	assert_int_equal(world_commit(w, tx), 0);
	run(w);
}

static inline void cluster(struct world *w)
{
	three_nodes(w);
	WORLD_EDIT(w, STORE_CLUSTER, store_cluster(w->s)->meta.id, struct md_cluster, c, {
		c->level = store_level_known;
		c->spec.orchestration.task_history = ((struct opt_i64){ true, 0 });
	});
	for (char name[] = "n0"; name[1] < '3'; name[1]++)
		NODE_EDIT(w, name, n->description.level = store_level_known);
}

/* Starts a service db on n1, which the scheduler would not choose again. */
static inline void start_on_n1(struct world *w, uint64_t replicas, void (*set)(struct md_service_spec *))
{
	node_is(w, "n0", MD_NODE_READY, MD_AVAIL_PAUSE);
	node_is(w, "n2", MD_NODE_READY, MD_AVAIL_PAUSE);
	world_add_service(w, "db", replicas, set);
	world_add_service(w, "crowd", 5, NULL);
	if (replicas > 1)
		tell_path(w, "n1", (struct wire_path){ .has_files = true });
	run(w);
	node_is(w, "n0", MD_NODE_READY, MD_AVAIL_ACTIVE);
	node_is(w, "n2", MD_NODE_READY, MD_AVAIL_ACTIVE);
}
