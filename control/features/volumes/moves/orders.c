/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/moves/orders.h"

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "control/features/volumes/copies/generations.h"
#include "control/features/volumes/moves/fences.h"
#include "control/features/volumes/moves/group.h"
#include "control/features/volumes/moves/standby.h"
#include "control/model/objects/service.h"

static struct wire_moves *list_of(struct map *orders, const char *node)
{
	struct wire_moves *l = map_get(orders, node);
	if (!l) {
		l = sch_new(&wire_moves_schema);
		map_put(orders, node, l);
	}
	return l;
}

static void add_order(struct wire_moves *l, const struct store *s, const struct md_move *m, const struct md_node *from,
                      const struct md_node *to)
{
	struct wire_move o = { .volumes = m->volumes,
		               .from = m->from,
		               .to = m->to,
		               .from_addr = from->status.addr,
		               .to_addr = to->status.addr,
		               .pass = m->pass,
		               .last = m->state == MD_MOVE_FINISHING };
	mesh_id_set(o.id, m->meta.id);
	o.counted = o.last;

	struct wire_move *made = LIST_ADD(&l->moves);
	sch_copy(&wire_move_schema, made, &o);

	for (size_t i = 0; i < m->volumes.n; i++) {
		const char *name = m->volumes.v[i];
		const struct md_volume *v = store_by_name(s, STORE_VOLUME, name);
		const struct md_volume_copy *c = md_volume_copy_on(v, m->from.s);
		if (v && v->path)
			smap_set(&made->paths, name, v->path);
		if (c)
			volume_stamp_add(&made->sent, s, name, c);
		/* The received copy is stamped as old, so that no task uses it before the move has ended. */
		volume_stamp_add(&made->received, s, name,
		                 &(struct md_volume_copy){ .generation = m->generation, .role = COPY_MOVED });
	}
}

/* Is it an old copy with data, while the copy in use is not known to be well? Removing it may then lose the last one. */
static bool may_be_last(const struct store *s, const struct md_volume *v, const struct md_volume_copy *c)
{
	if (c->empty || c->missing)
		return false;
	return loss_of_copy(&(struct evidence){ s }, v, c) == COPY_UNPROVEN && !move_of(s, v->name);
}

/* A plain prune takes what nobody needs, and of needed volumes what a move has left. What a user has given up stays. */
static bool is_kept(const struct store *s, const struct md_volume *v, const struct md_volume_copy *c)
{
	const struct evidence stored = { .s = s };
	bool given_up = c->role == COPY_GIVEN_UP && !c->empty;
	if (c->refresh_ns || c->role == COPY_DIVERGED || given_up || generations_awaited(s, v, NULL))
		return true;
	/* Until an anonymous volume has a generation, its node would delete it with its task. */
	if (c->anonymous && !c->on_disk && v->users.n)
		return true;

	if (c->role == COPY_STANDBY && !c->empty && loss_of_copy(&stored, v, c) != COPY_REDUNDANT)
		return true;
	if (c->role != COPY_STANDBY && may_be_last(s, v, c))
		return true;

	return !move_copy_spare(&stored, v, c, PRUNE_REDUNDANT) && volume_needed(s, v->name, c);
}

/* Returns the order that the standbys of one group share, and adds it if the list lacks it. */
static struct wire_move *standby_order(struct wire_moves *l, const struct md_volume_copy *source,
                                       const struct md_volume_copy *standby)
{
	char id[MESH_ID_LEN + 1];
	standby_order_id(source, standby, id);
	LIST_EACH(&l->moves, struct wire_move, listed)
		if (streq(listed->id, id))
			return listed;

	struct wire_move *o = LIST_ADD(&l->moves);
	*o = (struct wire_move){
		.from = source->node,
		.to = standby->node,
		.pass = 1,
		.every_ns = standby->refresh_ns,
		.counted = true,
	};
	mesh_id_set(o->id, id);
	return o;
}

static void add_standby(struct map *orders, const struct store *s, const struct md_volume *v,
                        const struct md_volume_copy *c)
{
	const struct md_volume_copy *source = md_volume_current(v);
	if (!source || source->created_at != c->created_at)
		return;

	const struct md_move *m = move_of(s, v->name);
	if ((m && md_move_holds(m)) || c->takeover || generations_awaited(s, v, NULL))
		return;

	const char *nodes[] = { source->node.s, c->node.s };
	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++) {
		struct wire_move *o = standby_order(list_of(orders, nodes[i]), source, c);
		strs_add(&o->volumes, v->name);
		volume_stamp_add(&o->sent, s, v->name, source);
		volume_stamp_add(&o->received, s, v->name, c);
	}
}

static void keep(struct map *orders, const char *node, const char *volume)
{
	struct wire_moves *l = list_of(orders, node);
	strs_add_once(&l->kept, volume);
}

/* A node deletes the tasks that a restored leader does not know before it has reported their anonymous volumes. */
static void keep_unreported(struct map *orders, const struct store *s, const struct md_volume *v)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (!n->volumes_known)
			keep(orders, n->meta.id, v->name);
}

/* Only a task brings the generation of a takeover (failover.h). */
static void add_stamp(struct map *orders, const struct store *s, const struct md_volume *v,
                      const struct md_volume_copy *c)
{
	struct md_volume_copy stamped = *c;
	if (c->takeover == MD_TAKEOVER_ASKED)
		stamped.generation--;
	else if (c->takeover != MD_TAKEOVER_NONE)
		return;

	if (c->on_disk < stamped.generation && c->reported && (!c->unseen || v->chosen))
		volume_stamp_add(&list_of(orders, c->node.s)->stamps, s, v->name, &stamped);
}

/*
 * The description of a missing folder may be on a disk that comes late, and a new one would outdate it. So the folder
 * waits for that disk, or for the owner's choice.
 */
static bool needs_description(const struct md_volume_copy *c)
{
	return !c->reported || c->unseen;
}

static void add_copy(struct map *orders, const struct store *s, const struct md_volume *v,
                     const struct md_volume_copy *c)
{
	if (is_kept(s, v, c))
		strs_add(&list_of(orders, c->node.s)->kept, v->name);
	if (c->role != COPY_CURRENT)
		strs_add(&list_of(orders, c->node.s)->old, v->name);
	if (may_be_last(s, v, c))
		strs_add(&list_of(orders, c->node.s)->last, v->name);

	if (v->path && c->role == COPY_CURRENT && needs_description(c))
		strs_add(&list_of(orders, c->node.s)->folders, v->path);

	add_stamp(orders, s, v, c);
	if (c->anonymous && c->services.n)
		keep_unreported(orders, s, v);
	if (c->refresh_ns)
		add_standby(orders, s, v, c);
}

/* Before a task gets a new folder, each node says what it has at the path (../folders/search.h). */
static void add_looks(struct map *orders, const struct store *s, const struct md_volume *v)
{
	if (!v->path || v->forgotten || md_volume_reported(v))
		return;

	STORE_EACH(s, STORE_NODE, struct md_node, n)
		strs_add(&list_of(orders, n->meta.id)->looks, v->path);
}

static void add_move(struct map *orders, const struct store *s, const struct md_move *m)
{
	const struct md_node *from = store_get(s, STORE_NODE, m->from.s);
	const struct md_node *to = store_get(s, STORE_NODE, m->to.s);
	if (!md_move_open(m) || !from || !to)
		return;

	for (size_t i = 0; i < m->volumes.n; i++) {
		keep(orders, m->from.s, m->volumes.v[i]);
		keep(orders, m->to.s, m->volumes.v[i]);
	}

	if (m->pass) {
		add_order(list_of(orders, m->from.s), s, m, from, to);
		add_order(list_of(orders, m->to.s), s, m, from, to);
	}
}

void move_orders_init(struct map *out, const struct store *s)
{
	*out = (struct map){ 0 };

	STORE_EACH(s, STORE_VOLUME, struct md_volume, v) {
		LIST_EACH(&v->copies, const struct md_volume_copy, c)
			add_copy(out, s, v, c);
		add_looks(out, s, v);
	}

	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n->fence.generation)
			fence_order_of(s, n, &list_of(out, n->meta.id)->fence);

	STORE_EACH(s, STORE_MOVE, struct md_move, m)
		add_move(out, s, m);
}

static bool has_volumes(const struct md_service *s)
{
	return md_spec_has_volumes(&s->spec.task) || s->slot_volumes.n;
}

static bool node_change_matters(const struct md_node *was, const struct md_node *is)
{
	if (!was || !is)
		return true;

	bool addr_changed =
		!streq(was->status.addr, is->status.addr) || !streq(md_node_data_path(was), md_node_data_path(is));
	bool fence_changed = was->fence.generation != is->fence.generation || was->fence.armed != is->fence.armed ||
	                     was->fence.frozen != is->fence.frozen;
	bool state_changed = was->status.state != is->status.state || was->volumes_known != is->volumes_known;
	return addr_changed || fence_changed || state_changed;
}

bool move_orders_affected(const struct store_event *ev)
{
	switch (ev->object) {
	case STORE_NODE:
		return node_change_matters(ev->old, ev->new);
	case STORE_SERVICE:
		return ev->kind != STORE_UPDATED || has_volumes(ev->old) || has_volumes(ev->new);
	case STORE_MOVE:
	case STORE_VOLUME:
		return true;
	default:
		return false;
	}
}

bool move_copy_spare(const struct evidence *e, const struct md_volume *v, const struct md_volume_copy *c,
                     enum prune_scope scope)
{
	if (!c || c->role == COPY_STANDBY || folder_is_name(v->name)) /* No prune deletes the files of a folder. */
		return false;

	enum copy_verdict verdict = loss_of_copy(e, v, c);
	return verdict == COPY_REDUNDANT || (scope == PRUNE_ALSO_REPLACED && verdict == COPY_REPLACED);
}
