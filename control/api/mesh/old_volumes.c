/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Removes the old copies of volumes from all nodes. */
#include "base/mem.h"
#include "control/api/mesh/handlers.h"
#include "control/features/volumes/moves/orders.h"

#define NODES_MS 10000

static bool can_check(const struct store *s, const struct md_node *n)
{
	return n && n->description.level >= MD_STAMPS_LEVEL && store_level(s) >= MD_STAMPS_LEVEL;
}

static void write_node(struct jw *w, const struct store *s, const struct md_node *n, const struct map *records,
                       const struct map *errors)
{
	const char *error = can_check(s, n) ? api_collect_error(records, errors, n->meta.id)
	                                    : "copies can be checked once that node and all managers are upgraded";
	jw_open(w, '{');
	jw_kstr(w, "ID", n->meta.id);
	jw_kstr(w, "Hostname", n->description.hostname);
	if (error) {
		jw_kstr(w, "Error", error);
		jw_kopen(w, "Left", '[');
		STORE_EACH(s, STORE_VOLUME, struct md_volume, v)
			if (move_copy_spare(s, v, md_volume_copy_on(v, n->meta.id)))
				jw_str(w, v->name);
		jw_close(w, ']');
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

/* A copy that may have writes which nobody has given up goes only by its name. */
static void add_copies(struct str_list *args, const struct store *s, const struct md_volume *v, bool named)
{
	LIST_EACH(&v->copies, const struct md_volume_copy, c) {
		CLEAN_FREE char *arg = xasprintf("@%s %s %lld %llu", c->node.s, v->name, (long long)c->created_at,
		                                 (unsigned long long)c->generation);
		if (move_copy_spare(s, v, c) && (named || !c->diverged) &&
		    can_check(s, store_get(s, STORE_NODE, c->node.s)))
			strs_add(args, arg);
	}
}

void api_mesh_volume_prune(struct req *r)
{
	CLEAN_STRS struct str_list names = { 0 }, args = { 0 };
	const char *unknown = NULL;
	req_query_all(r, "name", &names);
	for (size_t i = 0; i < names.n; i++)
		unknown = store_by_name(r->store, STORE_VOLUME, names.v[i]) ? unknown : names.v[i];
	STORE_EACH(r->store, STORE_VOLUME, struct md_volume, v)
		if (!names.n || strs_has(&names, v->name))
			add_copies(&args, r->store, v, names.n);
	if (unknown)
		req_error(r, 404, "volume %.200s not found", unknown);
	else
		api_collect_for(r, NODES_MS, "prune-volumes", &args, write_nodes);
}
