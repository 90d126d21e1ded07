/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/folders/search.h"

#include "base/core/mem.h"
#include "base/text/path.h"
#include "control/features/volumes/copies/advice.h"
#include "control/features/volumes/copies/replicas.h"
#include "control/manager/scheduler/scheduler.h"

bool search_are_nested(const struct md_volume *a, const struct md_volume *b)
{
	if (!a->path || !b->path || a->unwritten || b->unwritten || streq(a->path, b->path))
		return false;
	return path_below(a->path, b->path) || path_below(b->path, a->path);
}

bool search_is_better(const struct wire_path *a, const struct wire_path *b)
{
	if (!a || (!a->has_files && !a->moved_from))
		return false;
	if (!b || (!b->has_files && !b->moved_from))
		return true;
	if (!a->moved_from != !b->moved_from)
		return a->moved_from;
	return a->same_as.n && !b->same_as.n;
}

bool search_have_same_files(const struct wire_path *a, const struct wire_path *b)
{
	if (a->digest && b->digest)
		return a->digest == b->digest;
	return a->size == b->size;
}

bool search_asks(const struct md_node *n, const struct md_task *t)
{
	return n->status.state == MD_NODE_READY && sched_node_matches(&t->spec, n);
}

/* Returns the node's answer for the folder, or for one around it or inside it that is looked for too. */
static const struct wire_path *answer_of(const struct folder_search *x, const struct md_volume *v,
                                         const struct md_node *n)
{
	const struct wire_volumes *disk = map_get(x->disks, n->meta.id);
	const struct wire_path *best = wire_path_at(disk, v->path);
	if (!best || search_is_better(best, NULL))
		return best;

	for (size_t i = 0; i < disk->paths.n && i < WIRE_PATHS_MAX; i++) {
		const struct wire_path *other = &disk->paths.v[i];
		bool is_around = other->path && path_below(v->path, other->path);
		if (is_around && search_is_better(other, best))
			best = other;
	}
	return best;
}

/* Returns the node of a folder around v or inside it that binds a service, or NULL. */
static const struct md_node *node_of_nested(const struct store_tx *tx, const struct md_volume *v,
                                            const struct md_task *t)
{
	CLEAN_VEC struct store_objects volumes = { 0 };
	store_tx_list(tx, STORE_VOLUME, &volumes);

	for (size_t i = 0; i < volumes.len; i++) {
		const struct md_volume *other = volumes.data[i];
		const struct md_volume_copy *c = search_are_nested(v, other) ? md_volume_current(other) : NULL;
		if (!c || c->shared || !c->services.n)
			continue;

		const struct md_node *n = claim_node(tx, c->node.s);
		if (n && sched_node_matches(&t->spec, n))
			return n;
	}
	return NULL;
}

/* Returns false while a node has not answered. */
static bool find_best(struct folder_search *x, const struct md_volume *v, const struct md_task *t,
                      const struct wire_path **best)
{
	STORE_EACH(store_tx_base(x->tx), STORE_NODE, struct md_node, n) {
		if (!search_asks(n, t))
			continue;

		const struct wire_path *answer = answer_of(x, v, n);
		if (!answer) {
			x->awaited = n;
			x->path = v->path;
			return false;
		}
		if (search_is_better(answer, *best))
			*best = answer;
	}
	return true;
}

static void note_rivals(struct folder_search *x, const struct md_volume *v, const struct md_task *t,
                        const struct wire_path *best)
{
	CLEAN_VEC struct advice_holders holders = { 0 };
	STORE_EACH(store_tx_base(x->tx), STORE_NODE, struct md_node, n) {
		const struct wire_path *answer = search_asks(n, t) ? answer_of(x, v, n) : NULL;
		if (answer && !search_is_better(best, answer))
			vec_push(&holders, ((struct advice_holder){ n->meta.id, answer->size, answer->modified_at }));
	}

	if (!x->why.text.len)
		x->why = advice_several(x->tx, v, t->service_name, &holders);
}

/*
 * Returns the only node with the best answer. If several have the same files, it returns NULL, and the others are avoided.
 * If their files differ, the task waits.
 */
static const struct md_node *choose_holder(struct folder_search *x, const struct md_volume *v, const struct md_task *t,
                                           const struct wire_path *best, const struct md_node *nested)
{
	CLEAN_STRS struct str_list others = { 0 };
	const struct md_node *holder = NULL;
	size_t holders = 0;
	bool differ = false;

	STORE_EACH(store_tx_base(x->tx), STORE_NODE, struct md_node, n) {
		const struct wire_path *answer = search_asks(n, t) ? answer_of(x, v, n) : NULL;
		bool is_wanted = streq(n->meta.id, x->bound_to) || (nested && streq(n->meta.id, nested->meta.id));
		if (is_wanted && !best->moved_from && search_is_better(answer, NULL))
			return n;

		if (answer && !search_is_better(best, answer)) {
			holder = n;
			holders++;
			differ |= !search_have_same_files(best, answer);
		} else if (search_asks(n, t)) {
			strs_add(&others, n->meta.id);
		}
	}
	if (holders == 1 || best->moved_from)
		return holder;

	if (differ)
		note_rivals(x, v, t, best);
	strs_add_all(&x->avoid, &others);
	return NULL;
}

/* A node rejects a task whose source it lacks, so it is avoided if another one has said that it has the path. */
static void avoid_absent(struct folder_search *x, const char *path, const struct md_task *t)
{
	CLEAN_STRS struct str_list lacking = { 0 };
	bool is_somewhere = false;

	STORE_EACH(store_tx_base(x->tx), STORE_NODE, struct md_node, n) {
		const struct wire_path *answer =
			search_asks(n, t) ? wire_path_at(map_get(x->disks, n->meta.id), path) : NULL;
		if (answer && answer->absent)
			strs_add(&lacking, n->meta.id);
		is_somewhere |= answer && !answer->absent;
	}
	if (is_somewhere)
		strs_add_all(&x->avoid, &lacking);
}

/* Replicas spread over a folder with files, such as code. Returns false unless several nodes have it. */
static bool add_each_copy(struct folder_search *x, const struct md_volume_use *use, const struct md_task *t)
{
	CLEAN_VEC struct VEC(const struct md_node *) nodes = { 0 };
	STORE_EACH(store_tx_base(x->tx), STORE_NODE, struct md_node, n) {
		const struct wire_path *answer = wire_path_at(map_get(x->disks, n->meta.id), use->path);
		if (search_asks(n, t) && answer && !answer->absent)
			vec_push(&nodes, n);
	}
	if (nodes.len < 2)
		return false;

	for (size_t i = 0; i < nodes.len; i++)
		volume_add_folder(x->tx, use, nodes.data[i]);
	return true;
}

static void search_folder(struct folder_search *x, const struct volume_claim *c, const struct md_volume_use *use)
{
	const struct claimed_volume cv = { x->tx, c, use->name, volume_get(x->tx, use->name) };
	if (!use->creates)
		avoid_absent(x, use->path, c->task);
	if (use->affinity != MD_AFFINITY_REQUIRED)
		return;
	if (md_volume_reported(cv.v) || (cv.v && cv.v->forgotten) || claim_home(&cv))
		return;

	/* The stored folder is the question (../moves/orders.c). */
	if (!cv.v || !cv.v->path)
		str_set(&volume_edit(x->tx, use->name)->path, use->path);

	const struct md_volume *v = volume_get(x->tx, use->name);
	const struct wire_path *best = NULL;
	if (!find_best(x, v, c->task, &best))
		return;

	if (use->together && best && !best->moved_from && add_each_copy(x, use, c->task))
		return;

	const struct md_node *node = node_of_nested(x->tx, v, c->task);
	if (best)
		node = choose_holder(x, v, c->task, best, node);
	if (node && !md_volume_copy_on(v, node->meta.id))
		volume_add_folder(x->tx, use, node);
}

void search_folders(struct folder_search *x, const struct volume_claim *c)
{
	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	volume_add_task_folders(x->tx, c->service, c->task, &uses);
	replicas_settle(x->tx, c->service, &uses);
	LIST_EACH(&uses.use, const struct md_volume_use, use)
		search_folder(x, c, use);
}
