/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A cluster of three nodes, whose reports of volumes a test makes by hand. */
#pragma once

#include "tests/support/orch_services.h"

#include "control/features/volumes/copies/copies.h"
#include "control/features/volumes/feature.h"
#include "control/findings/hooks.h"

extern const struct feature_findings volumes_findings;

constexpr int64_t MB = 1 << 20;

/* ---- specs ---- */

static inline void mount_named(struct md_service_spec *s, const char *name)
{
	*LIST_ADD(&s->task.container->mounts) =
		(struct md_mount){ .type = MD_MOUNT_VOLUME, .source = xstrdup(name), .target = xasprintf("/%s", name) };
}

static inline void rows(struct md_service_spec *s)
{
	mount_named(s, "rows");
}

static inline void by_slot(struct md_service_spec *s)
{
	mount_named(s, "rows{{.Task.Slot}}");
}

static inline void only_wal(struct md_service_spec *s)
{
	mount_named(s, "wal");
}

/* ---- the cluster ---- */

static inline void set_level(struct world *w, unsigned level)
{
	WORLD_EDIT(w, STORE_CLUSTER, store_cluster(w->s)->meta.id, struct md_cluster, c, c->level = level);
	for (char name[] = "n0"; name[1] < '3'; name[1]++)
		WORLD_EDIT(w, STORE_NODE, world_node(w, name)->meta.id, struct md_node, n,
		           n->description.level = level);
}

static inline void cluster(struct world *w)
{
	three_nodes(w);
	set_level(w, store_level_known);
}

static inline void node_is(struct world *w, const char *node, int state, int availability)
{
	WORLD_EDIT(w, STORE_NODE, world_node(w, node)->meta.id, struct md_node, n, {
		n->status.state = state;
		n->spec.availability = availability;
	});
	world_run(w);
}

/* The node has the volume with so many bytes, and the generation that it was told; name NULL: it has none. */
static inline void report(struct world *w, const char *node, const char *name, int64_t size, int64_t written)
{
	struct wire_volume v = { .name = (char *)(uintptr_t)name,
		                 .size = size,
		                 .empty = !size,
		                 .written_at = written,
		                 .created_at = node[1] };
	const struct md_volume *known = name ? store_by_name(w->s, STORE_VOLUME, name) : NULL;
	if (known)
		LIST_EACH(&known->copies, const struct md_volume_copy, c)
			if (streq(c->hostname, node))
				v.stamp.generation = c->generation;

	volumes_report(w->b, world_node(w, node)->meta.id, &(struct wire_volumes){ .volumes = { &v, name != NULL } });
	world_run(w);
}

/* Makes the node the scheduler's last choice. */
static inline void crowd(struct world *w, const char *node)
{
	static const char *const all[] = { "n0", "n1", "n2" };
	CLEAN_FREE char *name = xasprintf("crowd-%s", node);
	for (size_t i = 0; i < 3; i++)
		node_is(w, all[i], MD_NODE_READY, streq(all[i], node) ? MD_AVAIL_ACTIVE : MD_AVAIL_PAUSE);
	world_add_service(w, name, 5, NULL);
	world_run(w);
	for (size_t i = 0; i < 3; i++)
		node_is(w, all[i], MD_NODE_READY, MD_AVAIL_ACTIVE);
}

static inline const struct md_task *wanted(const struct world *w, const char *service, uint64_t slot)
{
	const struct md_task *found = NULL, *t;
	for (size_t i = 0; (t = task_of(w, service, i)); i++)
		found = md_task_wanted(t) && (!slot || t->slot == slot) ? t : found;
	assert_non_null(found);
	return found;
}

/* The node of the slot's newest task, or why that has none. Slot 0: of any. */
static inline const char *where(const struct world *w, const char *service, uint64_t slot)
{
	const struct md_task *t = wanted(w, service, slot);
	const struct md_node *n = store_get(w->s, STORE_NODE, t->node.s);
	if (n)
		return n->description.hostname;
	return t->status.err ?: t->status.message;
}

static inline void assert_says(const char *text, const char *part)
{
	if (!text || !strstr(text, part))
		fail_msg("\"%s\" lacks \"%s\"", text ? text : "", part);
}

static inline void scale(struct world *w, const char *service, uint64_t n)
{
	set_scale(w, service, n);
	world_run_for(w, 10 * NS_PER_SEC);
}

static inline int choose(struct world *w, const char *volume, const char *node)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	int rc = node ? volume_use(tx, volume, world_node(w, node), NULL, NULL) : volume_forget(tx, volume, NULL, NULL);
	if (rc)
		store_tx_free(tx);
	else
		assert_int_equal(world_commit(w, tx), 0);
	world_run(w);
	return rc;
}

/* A service db on n0, which the scheduler would not choose again. */
static inline void db_on_n0(struct world *w, void (*set)(struct md_service_spec *))
{
	world_add_service(w, "db", 1, set);
	world_run(w);
	assert_string_equal(where(w, "db", 0), "n0");
	crowd(w, "n0");
}
