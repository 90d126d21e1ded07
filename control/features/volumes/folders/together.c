/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/folders/together.h"

#include "base/os/clock.h"
#include "control/features/volumes/copies/copies.h"
#include "control/features/volumes/copies/replicas.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/budget.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/node.h"

/* Replicas that all write their code's folder as they start have so long to do that. They stay spread then. */
#define START_NS (10 * NS_PER_SEC)

/* ---- before the first replica starts ---- */

/* A path with a label is searched for as any new folder. */
static bool is_new_path(const struct store_tx *tx, const struct md_volume_use *use)
{
	const struct md_volume *v = volume_get(tx, use->name);
	if (!use->together || !use->keeps || use->saved || use->shipped)
		return false;
	return !v || (v->unwritten && !v->copies.n);
}

/* Does the path lack files wherever a task could get it? A node that has yet to answer is returned in awaited. */
static bool may_be_empty(const struct folder_search *x, const struct md_volume_use *use, const struct md_task *t,
                         const struct md_node **awaited)
{
	bool is_somewhere = false;

	STORE_EACH(store_tx_base(x->tx), STORE_NODE, struct md_node, n) {
		if (!search_asks(n, t))
			continue;
		/* A node of an earlier version does not tell an empty directory from a share. */
		if (n->description.level < STORE_LEVEL_DATA)
			return false;

		const struct wire_path *answer = wire_path_at(map_get(x->disks, n->meta.id), use->path);
		if (!answer)
			*awaited = n;
		else if (answer->empty || (answer->absent && use->creates))
			is_somewhere = true;
		else if (!answer->absent)
			return false;
	}
	return is_somewhere || *awaited;
}

static void ask_about(struct folder_search *x, const struct md_volume_use *use, const struct md_task *t)
{
	const struct md_node *awaited = NULL;
	if (!may_be_empty(x, use, t, &awaited))
		return;

	/* The stored folder is the question (../moves/orders.c). */
	if (!volume_get(x->tx, use->name)) {
		struct md_volume *v = volume_edit(x->tx, use->name);
		v->path = xstrdup(use->path);
		v->unwritten = true;
	}

	if (awaited) {
		x->awaited = awaited;
		x->path = volume_get(x->tx, use->name)->path;
	} else {
		volume_edit(x->tx, use->name)->unwritten = false;
	}
}

void together_ask(struct folder_search *x, const struct md_service *svc, const struct md_task *t)
{
	if (!t->follows_writer)
		return;

	CLEAN_VOLUME_USES struct md_volume_uses binds = { 0 };
	md_task_add_bind_uses(svc, t, &binds);
	LIST_EACH(&binds.use, const struct md_volume_use, use)
		if (is_new_path(x->tx, use))
			ask_about(x, use, t);
}

void together_mark(const struct store *s, const struct md_service *svc, struct md_task *t)
{
	const struct md_service_spec *spec = &svc->spec;
	if (store_level(s) < STORE_LEVEL_DATA || !spec->task.container)
		return;
	/* A task of a pod cannot choose its node alone. */
	if (md_service_mode_of(spec) != MD_MODE_REPLICATED || md_pod_name(&spec->labels))
		return;

	LIST_EACH(&spec->task.container->mounts, const struct md_mount, m)
		t->follows_writer |= md_bind_keeps_data(m, &spec->labels);
}

/* ---- after the first write ---- */

static bool is_running(const struct view *v)
{
	return !v->deleted && md_task_wanted(v->t) && task_up(v->t);
}

/* A replica that runs on the node shows that the node can run the others. */
static bool takes_replicas(const struct reconcile *rec, const char *node)
{
	VEC_EACH(&rec->views, const struct view, v)
		if (is_running(v) && v->node && streq(v->t->node.s, node))
			return v->node->status.state == MD_NODE_READY && md_node_available(v->node) == MD_AVAIL_ACTIVE;
	return false;
}

static void move_to(struct reconcile *rec, const struct md_volume *folder, const struct md_volume_copy *written)
{
	VEC_EACH(&rec->views, struct view, v) {
		if (!is_running(v) || !v->t->follows_writer || v->t->replacement || *v->t->move)
			continue;
		if (!orch_task_current(rec->orch, rec->svc, v->t))
			continue;

		/* A copy that its node has not listed yet may be written too. */
		const struct md_volume_copy *here = md_volume_copy_on(folder, v->t->node.s);
		if (!here || !here->reported || here->written || ID_EQ(here->node, written->node))
			continue;

		int64_t due = v->t->status.timestamp + START_NS;
		if (rec->orch->now < due) {
			wake_at(rec, due);
			continue;
		}

		if (budget_defers(rec->orch, rec->svc->meta.id))
			return;
		view_edit(rec, v)->replacement = MD_REPLACEMENT_MOVE;
		orch_dirty(rec->orch, rec->svc->meta.id);
	}
}

void together_follow_writer(struct reconcile *rec)
{
	const struct store_tx *tx = rec->orch->tx;
	if (md_service_runs_alone(&rec->svc->spec))
		return;

	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	volume_add_slot_folders(tx, rec->svc, 1, &uses);
	replicas_settle(tx, rec->svc, &uses);

	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		if (!use->together || use->affinity != MD_AFFINITY_REQUIRED)
			continue;

		const struct md_volume *folder = volume_get(tx, use->name);
		const struct md_volume_copy *written = replicas_written_copy(rec->orch->s, rec->svc, folder);
		if (written && takes_replicas(rec, written->node.s))
			move_to(rec, folder, written);
	}
}
