/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/moves/orders.h"

#include "base/mem.h"
#include "control/features/volumes/moves/group.h"

static struct wire_moves *list_of(struct map *orders, const char *node)
{
	struct wire_moves *l = map_get(orders, node);
	if (!l) {
		l = sch_new(&wire_moves_schema);
		map_put(orders, node, l);
	}
	return l;
}

static void add_order(struct wire_moves *l, const struct md_move *m, const struct md_node *from,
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
	sch_copy(&wire_move_schema, LIST_ADD(&l->moves), &o);
}

/* A copy stays bound to a service that was removed, but then a prune may take it. */
static bool is_needed(const struct store *s, const char *volume, const struct md_volume_copy *c)
{
	for (size_t i = 0; i < c->services.n; i++)
		if (store_by_name(s, STORE_SERVICE, c->services.v[i]))
			return true;
	const struct md_node *node = store_get(s, STORE_NODE, c->node.s);
	if (c->old || !node)
		return false;
	STORE_EACH(s, STORE_SERVICE, struct md_service, service)
		if (md_service_names_volume(service, node, volume))
			return true;
	return false;
}

static void keep(struct map *orders, const char *node, const char *volume)
{
	struct wire_moves *l = list_of(orders, node);
	strs_add_once(&l->kept, volume);
}

void move_orders_init(struct map *out, const struct store *s)
{
	*out = (struct map){ 0 };
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v)
		LIST_EACH(&v->copies, const struct md_volume_copy, c) {
			if (is_needed(s, v->name, c))
				strs_add(&list_of(out, c->node.s)->kept, v->name);
			else if (c->old)
				strs_add(&list_of(out, c->node.s)->old, v->name);
		}
	STORE_EACH(s, STORE_MOVE, struct md_move, m) {
		const struct md_node *from = store_get(s, STORE_NODE, m->from.s),
				     *to = store_get(s, STORE_NODE, m->to.s);
		if (!md_move_open(m) || !from || !to)
			continue;
		for (size_t i = 0; i < m->volumes.n; i++) {
			keep(out, m->from.s, m->volumes.v[i]);
			keep(out, m->to.s, m->volumes.v[i]);
		}
		if (!m->pass)
			continue;
		add_order(list_of(out, m->from.s), m, from, to);
		add_order(list_of(out, m->to.s), m, from, to);
	}
}

void move_orders_fini(struct map *orders)
{
	MAP_FOREACH(orders, e)
		sch_free(&wire_moves_schema, e->value);
	map_fini(orders);
}

static bool has_volumes(const struct md_service *s)
{
	return md_spec_has_volumes(&s->spec.task);
}

bool move_orders_affected(const struct store_event *ev)
{
	const struct md_node *was = ev->old, *is = ev->new;
	if (ev->object == STORE_NODE)
		return !was || !is || !streq(was->status.addr, is->status.addr) ||
		       was->description.level != is->description.level;
	if (ev->object == STORE_SERVICE)
		return ev->kind != STORE_UPDATED || has_volumes(ev->old) || has_volumes(ev->new);
	return ev->object == STORE_MOVE || ev->object == STORE_VOLUME;
}

bool move_copy_spare(const struct store *s, const struct md_volume *v, const struct md_volume_copy *c)
{
	const struct md_volume_copy *used = c && c->old ? md_volume_current(v) : NULL;
	const struct md_node *n = used ? store_get(s, STORE_NODE, used->node.s) : NULL;
	return n && n->status.state == MD_NODE_READY && used->reported && !move_of(s, v->name, NULL);
}
