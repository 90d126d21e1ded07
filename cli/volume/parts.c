/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/volume/parts.h"

#include <strings.h>

#include "base/core/mem.h"
#include "cli/volume/on_node.h"

const char *header_get(const struct str_map *headers, const char *key)
{
	for (size_t i = 0; i < headers->n; i++)
		if (!strcasecmp(headers->v[i].key, key))
			return headers->v[i].value;
	return "";
}

char *part_url(const struct part *p, const char *verb, const char *query)
{
	CLEAN_FREE char *name = volume_url_name(p->volume);
	CLEAN_FREE char *node = url_dup(p->node);
	CLEAN_FREE char *folder = url_dup(p->folder);

	return xasprintf("/_mesh/volumes/%s/%s?node=%s&folder=%s&%s", name, verb, node, folder, query);
}

struct part *parts_add(struct parts *l, const char *volume, const char *node, const char *folder)
{
	struct part *p = LIST_ADD(l);

	*p = (struct part){ xstrdup(volume), xstrdup(node), .folder = xstrdup(folder) };
	return p;
}

int parts_of_folders(const json_t *folders, struct parts *out, struct mesh_err *err)
{
	EACH(item, folders) {
		const char *folder = json_is_string(item) ? json_string_value(item) : "", *at = strchr(folder, '@');
		CLEAN_FREE char *volume = xstrndup(folder, strcspn(folder, "@"));
		if (!*volume || strchr(folder, '/'))
			return mesh_fail(err, MESH_E_INVALID,
			                 "the archive's folder %s is not named after a volume: use --folder", folder);
		parts_add(out, volume, at ? at + 1 : "", folder);
	}
	return out->n ? 0
	              : mesh_fail(
				err, MESH_E_INVALID,
				"the archive does not have a folder for each volume: name a volume in place of --all");
}

/* ---- where they are restored ---- */

/* ref: an id or a host name. A machine that has joined again has its name twice. */
static const json_t *find_node(const json_t *nodes, const char *ref)
{
	const json_t *found = NULL, *n;
	size_t i;

	json_array_foreach(nodes, i, n)
		if ((streq(js(n, "ID"), ref) || streq(js(n, "Description.Hostname"), ref)) &&
		    !streq(js(found, "Status.State"), "ready"))
			found = n;
	return found;
}

static const json_t *copies_of(const json_t *list, const char *volume)
{
	const json_t *v;
	size_t i;

	json_array_foreach(jo(list, "Volumes"), i, v)
		if (streq(js(v, "Name"), volume))
			return jo(v, "Copies");
	return NULL;
}

/* --force replaces the files of the node that a folder names, and never those of another one. */
static bool can_stand_in(const struct parts *l, const struct part *p, const json_t *node, const json_t *copies)
{
	const json_t *copy;
	size_t i;

	LIST_EACH(l, const struct part, other)
		if (streq(other->volume, p->volume) && streq(other->node, js(node, "ID")))
			return false;
	json_array_foreach(copies, i, copy)
		if (streq(js(copy, "NodeID"), js(node, "ID")) && !jb(copy, "Empty"))
			return false;
	return streq(js(node, "Status.State"), "ready") && streq(js(node, "Spec.Availability"), "active");
}

static void replace_node(const struct parts *l, struct part *p, const json_t *nodes, const json_t *wish,
                         const json_t *copies)
{
	const json_t *chosen = wish && can_stand_in(l, p, wish, copies) ? wish : NULL, *n;
	size_t i;

	json_array_foreach(nodes, i, n)
		if (!chosen && can_stand_in(l, p, n, copies))
			chosen = n;
	p->homeless = !chosen;
	if (chosen)
		str_set(&p->node, js(chosen, "ID"));
}

static bool is_lost(const json_t *copies)
{
	const json_t *copy;
	size_t i;

	json_array_foreach(copies, i, copy)
		if (!streq(js(copy, "NodeState"), "removed") && !streq(js(copy, "State"), "old") &&
		    !streq(js(copy, "State"), "standby"))
			return false;
	return json_array_size(copies);
}

void parts_place(struct cli *c, struct parts *l, const char *node)
{
	JSON_CLEAN nodes = NULL;
	JSON_CLEAN list = NULL;
	struct mesh_err ignored = { 0 }; /* a daemon that is no manager refuses other nodes itself */
	bool is_manager = !api_get(c, &nodes, &ignored, "/nodes") && !api_get(c, &list, &ignored, "/_mesh/volumes");

	LIST_EACH(l, struct part, p)
		if (*p->node && find_node(nodes, p->node))
			str_set(&p->node, js(find_node(nodes, p->node), "ID"));
	LIST_EACH(l, struct part, p) {
		const json_t *copies = copies_of(list, p->volume);
		if (!*p->node) {
			str_set(&p->node, node);
			p->lost = !*node && is_lost(copies);
		} else if (is_manager && !find_node(nodes, p->node)) {
			replace_node(l, p, nodes, find_node(nodes, node), copies);
		}
	}
}

void parts_hang_up(struct parts *l)
{
	LIST_EACH(l, struct part, p) {
		http_free(TAKE(p->http));
		smap_clear(&p->headers);
	}
}

void parts_fini(struct parts *l)
{
	parts_hang_up(l);
	LIST_EACH(l, struct part, p) {
		free(p->volume);
		free(p->node);
		free(p->folder);
		free(p->hostname);
		free(p->stack);
		free(p->group);
		free(p->path);
		free(p->digest);
		free(p->modified_at);
		free(p->written_by);
		strs_clear(&p->members);
	}
	free(l->v);
}
