/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Removes the old copies of volumes from all nodes. */
#include "base/core/mem.h"
#include "control/features/volumes/api/handlers.h"
#include "control/features/volumes/moves/orders.h"

#define NODES_MS 10000

/* Writes the volumes whose copy on the node a prune could have removed. */
static void write_left(struct jw *w, const struct store *s, const struct md_node *n)
{
	const struct evidence stored = { .s = s };

	jw_kopen(w, "Left", '[');
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v)
		if (move_copy_spare(&stored, v, md_volume_copy_on(v, n->meta.id), PRUNE_ALSO_REPLACED))
			jw_str(w, v->name);
	jw_close(w, ']');
}

static void write_node(struct jw *w, const struct store *s, const struct md_node *n, const struct map *records,
                       const struct map *errors)
{
	const char *error = api_collect_error(records, errors, n->meta.id);

	jw_open(w, '{');
	jw_kstr(w, "ID", n->meta.id);
	jw_kstr(w, "Hostname", n->description.hostname);
	if (error) {
		jw_kstr(w, "Error", error);
		write_left(w, s, n);
	} else {
		jw_kraw(w, "Pruned", map_get(records, n->meta.id));
	}
	jw_close(w, '}');
}

static void write_nodes(struct jw *w, const struct store *s, const struct map *records, const struct map *errors)
{
	jw_open(w, '{');
	jw_kopen(w, "Nodes", '[');
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		write_node(w, s, n, records, errors);
	jw_close(w, ']');
	jw_close(w, '}');
}

static void add_copies(struct str_list *args, const struct evidence *e, const struct md_volume *v,
                       enum prune_scope scope)
{
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (move_copy_spare(e, v, c, scope) && store_get(e->s, STORE_NODE, c->node.s))
			strs_addf(args, "@%s %s %lld %llu", c->node.s, v->name, (long long)c->created_at,
			          (unsigned long long)c->generation);
}

static void prune(struct req *r, const struct store *s, const struct map *records)
{
	CLEAN_STRS struct str_list names = { 0 };
	req_query_all(r, "name", &names);

	CLEAN_STRS struct str_list args = { 0 };
	struct map disks = { 0 };
	const struct evidence fresh = { .s = s, .disks = &disks };
	api_disks_init(&disks, records);
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v) {
		if (!names.n)
			add_copies(&args, &fresh, v, PRUNE_REDUNDANT);
		else if (strs_has(&names, v->name))
			add_copies(&args, &fresh, v, PRUNE_ALSO_REPLACED);
	}
	api_disks_fini(&disks);

	api_collect_for(r, NODES_MS, "prune-volumes", &args, write_nodes);
}

/* All nodes look at their disks first, because a copy in use may just have gone missing. */
void api_mesh_volume_prune(struct req *r)
{
	CLEAN_STRS struct str_list names = { 0 };
	req_query_all(r, "name", &names);
	for (size_t i = 0; i < names.n; i++)
		if (!store_by_name(r->store, STORE_VOLUME, names.v[i])) {
			req_error(r, 404, "volume %.200s not found", names.v[i]);
			return;
		}

	api_collect_then(r, NODES_MS / 2, WIRE_VOLUMES_CALL, &(struct str_list){ 0 }, prune);
}
