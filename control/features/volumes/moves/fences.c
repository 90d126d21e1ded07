/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/moves/fences.h"

#include "control/features/volumes/copies/generations.h"
#include "control/manager/orchestrator/tasks/lost.h"

static bool is_armed(const struct md_fence *f)
{
	return f->volumes.n && f->armed == f->generation;
}

static struct md_fence *edit_fence(struct store_tx *tx, const struct md_node *n)
{
	struct md_node *e = store_tx_edit(tx, STORE_NODE, n->meta.id);
	return &e->fence;
}

/* ---- the verdict ---- */

bool fence_node_gone(const struct mover *mv, const struct md_node *n)
{
	return n->status.state == MD_NODE_DOWN && is_armed(&n->fence) && orch_absence(mv->orch, n->meta.id)->gone_ns;
}

/* A node that shuts down stops its tasks before its daemon ends, which may be long before its kernel does. */
static int64_t silence_of(const struct mover *mv, const struct md_node *n)
{
	const struct md_absence *a = orch_absence(mv->orch, n->meta.id);
	return n->description.leaving ? MAX(a->silent_ns, a->gone_ns) : a->gone_ns;
}

void fences_judge(struct mover *mv)
{
	STORE_EACH(mv->s, STORE_NODE, struct md_node, stored) {
		const struct md_node *n = store_tx_get(mv->tx, STORE_NODE, stored->meta.id);
		if (!n)
			continue;

		int64_t since = md_node_absent(n) ? n->fence.silent_since : 0;
		if (!since && fence_node_gone(mv, n))
			since = mv->now - silence_of(mv, n);
		if (since != n->fence.silent_since)
			edit_fence(mv->tx, n)->silent_since = since;
	}
}

int fence_check(const struct md_node *n, const char *volume, struct mesh_err *err)
{
	if (!n->fence.witnesses.n)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "it takes two other nodes that are up to tell the loss of %s from a cut link",
		                 md_node_name(n));
	if (!is_armed(&n->fence) || !strs_has(&n->fence.volumes, volume))
		return mesh_fail(err, MESH_E_CONFLICT, "%s has not reported that most nodes answer its probes",
		                 md_node_name(n));
	return 0;
}

/* ---- orders ---- */

/* A node that is down cannot testify. The others stay, because each change leaves the node without a fence for a moment. */
static void choose_witnesses(const struct store_tx *tx, const struct md_node *of, struct str_list *out)
{
	for (size_t i = 0; i < of->fence.witnesses.n; i++) {
		const struct md_node *n = store_tx_get(tx, STORE_NODE, of->fence.witnesses.v[i]);
		if (n && n->status.state != MD_NODE_DOWN)
			strs_add(out, n->meta.id);
	}

	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n)
		if (out->n < MD_WITNESSES_MAX && n->status.state == MD_NODE_READY && !streq(n->meta.id, of->meta.id))
			strs_add_once(out, n->meta.id);

	if (out->n < FENCE_WITNESSES_MIN)
		strs_clear(out);
}

const struct md_node *fence_rival(const struct store *s, const struct md_node *n)
{
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_copy_on(v, n->meta.id);
		if (!c || !c->services.n)
			continue;

		const struct md_node *rival = generations_rival(s, v);
		if (rival)
			return rival;
	}
	return NULL;
}

/* A new generation voids the proof of the last one, so it goes only to a node that hears it, or that has nothing to prove. */
static void update_fence(struct store_tx *tx, const struct md_node *n, const struct str_list *wanted)
{
	const struct md_fence *f = &n->fence;
	bool hears = n->status.state == MD_NODE_READY && n->volumes_known;
	if (wanted && !hears)
		return;

	CLEAN_STRS struct str_list volumes = { 0 };
	CLEAN_STRS struct str_list witnesses = { 0 };
	if (wanted)
		choose_witnesses(tx, n, &witnesses);
	if (witnesses.n)
		strs_add_all(&volumes, wanted);

	bool releases = hears && fence_frozen(f) && !fence_rival(store_tx_base(tx), n);
	if (!releases && strs_same_set(&volumes, &f->volumes) && strs_same_set(&witnesses, &f->witnesses))
		return;

	struct md_fence *e = edit_fence(tx, n);
	uint64_t last = MAX(e->generation, e->frozen);
	uint64_t now_ms = (uint64_t)MAX(store_tx_now(tx), 0) / NS_PER_MS;
	e->generation = MAX(last, now_ms) + 1;
	if (releases)
		e->released = e->frozen;
	e->silent_since = 0;

	strs_clear(&e->volumes);
	strs_add_all(&e->volumes, &volumes);
	strs_clear(&e->witnesses);
	strs_add_all(&e->witnesses, &witnesses);
}

void fences_order(struct store_tx *tx, const struct map *wanted)
{
	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, stored) {
		const struct md_node *n = store_tx_get(tx, STORE_NODE, stored->meta.id);
		if (n)
			update_fence(tx, n, map_get(wanted, n->meta.id));
	}
}

/* May the task go on after a freeze? It may not if another copy has taken over, or is about to. */
static bool may_thaw(const struct store *s, const struct md_task *t)
{
	CLEAN_STRS struct str_list names = { 0 };
	md_task_volumes(t, MD_MOUNTS_ALL, &names);

	for (size_t i = 0; i < names.n; i++) {
		const struct md_volume *v = store_by_name(s, STORE_VOLUME, names.v[i]);
		const struct md_volume_copy *c = md_volume_copy_on(v, t->node.s);
		if ((c && c->role != COPY_CURRENT) || md_volume_heir(v))
			return false;
	}
	return names.n && md_task_wanted(t);
}

void fence_order_of(const struct store *s, const struct md_node *n, struct wire_fence *out)
{
	const struct md_fence *f = &n->fence;
	*out = (struct wire_fence){ .generation = f->generation, .armed = is_armed(f), .released = f->released };
	strs_add_all(&out->volumes, &f->volumes);
	for (size_t i = 0; i < f->witnesses.n; i++) {
		const struct md_node *w = store_get(s, STORE_NODE, f->witnesses.v[i]);
		const char *addr = w ? md_node_data_path(w) : NULL;
		strs_add(&out->witnesses, addr ?: "");
	}
	if (!f->released)
		return;

	struct store_list tasks = store_tasks_of_node(s, n->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (may_thaw(s, t))
			strs_add(&out->thawed, t->meta.id);
	}
}
