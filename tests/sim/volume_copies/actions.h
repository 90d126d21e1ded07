/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what users and machines do to the copies of a volume. */
#pragma once

#include "control/features/pools/keep.h"
#include "control/features/volumes/moves/drain.h"
#include "control/manager/swarm/recovery.h"
#include "tests/support/move_steps.h"

static void set_state(struct moves *x, int k, int state)
{
	EDIT_NODE(x, k, n->status.state = state);
	x->nodes[k].fresh = true;
}

static void remove_service(struct moves *x, const char *name)
{
	struct store_tx *tx = store_tx_new(x->w.s, x->w.now);
	store_tx_delete(tx, STORE_SERVICE, world_service(&x->w, name)->meta.id);
	assert_int_equal(world_commit(&x->w, tx), 0);
}

static void power_off(struct moves *x, int k)
{
	struct move_node *n = &x->nodes[k];
	n->off = true;
	n->running.len = n->passes.len = 0;
	for (int i = 0; i < NODES; i++)
		VEC_EACH(&x->nodes[i].passes, struct pass, p)
			if (p->from == n)
				memset(p->read, 0, sizeof(p->read));
	sch_clear(&wire_fence_schema, &n->fence.order);
	n->fence = (struct fence_state){ 0 };
}

static void lose_machine(struct moves *x, int k)
{
	power_off(x, k);
	set_state(x, k, MD_NODE_DOWN);
}

/* The node's tasks go on, and clients reach them. */
static void cut_off(struct moves *x, int k, int side)
{
	x->nodes[k].side = side;
	set_state(x, k, MD_NODE_DOWN);
}

static void bring_back(struct moves *x, int k)
{
	struct move_node *n = &x->nodes[k];
	n->cut = n->slow = n->off = false;
	n->side = 0;
	set_state(x, k, MD_NODE_READY);
}

/* The machine boots, with or without the disk of its volumes. A volume that was made meanwhile hides the former one. */
static void boot(struct moves *x, int k, bool with_disk)
{
	struct move_node *n = &x->nodes[k];
	power_off(x, k);
	n->off = false;
	n->fresh = true;
	for (int v = 0; v < VOLUMES; v++) {
		struct copy *from = with_disk ? &n->unmounted[v] : &n->disk[v],
			    *to = with_disk ? &n->disk[v] : &n->unmounted[v];
		if (to->has || !from->has)
			continue;
		*to = *from;
		*from = (struct copy){ 0 };
		n->known[v] = true;
	}
}

/* What a provider keeps of a machine's disk. */
struct image {
	struct copy disk[VOLUMES];
	bool known[VOLUMES];
};

static void image_fini(struct image *im)
{
	for (int v = 0; v < VOLUMES; v++)
		sch_clear(&md_stamp_schema, &im->disk[v].stamp);
}

static void copy_disk(struct copy *to, const struct copy *from)
{
	for (int v = 0; v < VOLUMES; v++) {
		sch_clear(&md_stamp_schema, &to[v].stamp);
		to[v] = from[v];
		sch_copy(&md_stamp_schema, &to[v].stamp, &from[v].stamp);
	}
}

static void take_image(struct image *im, const struct move_node *n)
{
	copy_disk(im->disk, n->disk);
	memcpy(im->known, n->known, sizeof(im->known));
}

static void set_back(struct moves *x, int k, const struct image *im)
{
	boot(x, k, true);
	copy_disk(x->nodes[k].disk, im->disk);
	memcpy(x->nodes[k].known, im->known, sizeof(im->known));
}

static void trace(void *x, const struct store_event *ev)
{
	const struct md_volume *v = ((struct moves *)x)->traces && ev->object == STORE_VOLUME ? ev->new : NULL;
	for (size_t i = 0; v && i < v->copies.n; i++) {
		const struct md_volume_copy *c = &v->copies.v[i], *was = md_volume_copy_on(ev->old, c->node.s);
		if (!was || was->generation != c->generation || was->missing != c->missing ||
		    was->on_disk != c->on_disk || was->takeover != c->takeover)
			dump_copy(v->name, c);
	}
}

static void back_up(const struct moves *x, struct buf *saved)
{
	saved->len = 0;
	store_snapshot_encode(x->w.s, saved);
}

static void restore(struct moves *x, const struct buf *saved)
{
	struct store *s = store_new(), *lost = x->w.s;
	standby_ages_fini(&x->ages);
	store_watch(s, count_ages, x);
	assert_int_equal(store_snapshot_decode(s, saved->data, saved->len, NULL), 0);
	struct store_tx *tx = store_tx_new(s, x->w.now);
	alone_begin(tx, &(struct alone){ x->nodes[0].id, 1, "172.31.0.1:2377" }, &x->w.rng);
	STORE_EACH(lost, STORE_NODE, struct md_node, n)
		((struct md_node *)store_tx_edit(tx, STORE_NODE, n->meta.id))->status.state = n->status.state;
	x->w.s = s;
	store_watch(s, trace, x);
	assert_int_equal(world_commit(&x->w, tx), 0);
	new_leader(x);
	store_free(lost);
	for (int v = 0; v < VOLUMES; v++)
		history_restore(&x->heads[v]);
}

static const struct md_volume *stored(const struct moves *x, int v)
{
	return store_by_name(x->w.s, STORE_VOLUME, volume_names[v]);
}

static void sync_node(struct moves *x, int k)
{
	list_volumes(x, &x->nodes[k]);
	settle(x);
}

/* volume prune --all */
static void prune(struct moves *x, int k)
{
	struct move_node *n = &x->nodes[k];
	if (!is_reachable(x, n))
		return;
	sync_node(x, k);
	for (int v = 0; v < VOLUMES; v++)
		if (n->disk[v].has && !is_written(n, v) && !streq(told_about(x, k, volume_names[v]), "kept"))
			replace_copy(x, n, v, (struct copy){ 0 }, false);
	sync_node(x, k);
}

/* volume prune --old [VOLUME]. It must never take what the next task has to find, and without a name no write at all. */
static void prune_old_copies(struct moves *x, int v, enum prune_scope scope)
{
	for (int k = 0; k < NODES; k++) {
		struct move_node *n = &x->nodes[k];
		const struct md_volume_copy *c = md_volume_copy_on(stored(x, v), n->id);
		if (!is_reachable(x, n) || !move_copy_spare(&(struct evidence){ x->w.s }, stored(x, v), c, scope) ||
		    is_written(n, v) ||
		    md_copy_prunable(found_on(n, v),
		                     &(struct md_stamp){ .id = c->created_at, .generation = c->generation }, NULL))
			continue;
		bool last = x->heads[v].len == 1 && x->heads[v].data[0].write == n->disk[v].has;
		replace_copy(x, n, v, (struct copy){ 0 }, scope == PRUNE_ALSO_REPLACED && !last);
	}
}

static void prune_old(struct moves *x, int v)
{
	prune_old_copies(x, v, PRUNE_REDUNDANT);
	prune_old_copies(x, v, PRUNE_ALSO_REPLACED);
}

static size_t given_back; /* copies with files */

/* A pool shrinks: the machine goes with its disk if it has nothing to lose. An empty one then joins in its place. */
static bool give_back(struct moves *x, int k)
{
	struct move_node *n = &x->nodes[k];
	if (!is_reachable(x, n))
		return false;
	sync_node(x, k);
	const struct md_node *node = store_get(x->w.s, STORE_NODE, n->id);
	CLEAN_FREE char *why =
		keep_for_loss(&(struct evidence){ x->w.s, volumes_disks(x->w.b) }, node, DESPITE_NOTHING);
	for (int v = 0; v < VOLUMES; v++)
		if (why || is_written(n, v))
			return false;

	for (int v = 0; v < VOLUMES; v++)
		if (n->disk[v].has) {
			given_back += n->disk[v].has > EMPTY;
			replace_copy(x, n, v, (struct copy){ 0 }, false);
		}
	sync_node(x, k);
	return true;
}

static void move(struct moves *x, const char *volume, int node)
{
	assert_int_equal(request(x, volume, node, NULL), 0);
	run_until(x, MD_MOVE_DONE);
}

static bool waits(const struct moves *x, const char *service, const char *text)
{
	const char *why = newest(&x->w, service)->status.err;
	return why && strstr(why, text);
}

static int standby_on(struct moves *x, int v)
{
	const struct md_volume_copy *c = md_volume_standby(stored(x, v));
	return c ? (int)(node_by_id(x, c->node.s) - x->nodes) : -1;
}
