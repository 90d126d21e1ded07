/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/volume/on_node.h"

#include <stdio.h>

#include "base/spec/folders.h"
#include "cli/core/show.h"
#include "cli/core/units.h"

json_t *volumes_on_node(struct cli *c, const char *node)
{
	JSON_CLEAN answer = NULL;
	struct mesh_err ignored = { 0 };
	json_t *copies = json_object();

	if (api_get(c, &answer, &ignored, "/_mesh/volumes") < 0)
		return copies;
	EACH(volume, jo(answer, "Volumes"))
		EACH(copy, jo(volume, "Copies"))
			if (streq(js(copy, "NodeID"), node))
				json_object_set(copies, js(volume, "Name"), copy);
	return copies;
}

char *volume_url_name(const char *word)
{
	CLEAN_FREE char *name = folder_name_or_word(word);

	return url_dup(name);
}

int volume_error_by_path(int rc, const char *word, struct mesh_err *err)
{
	if (rc >= 0 || *word != '/')
		return rc;

	CLEAN_FREE char *name = folder_name(word);
	CLEAN_BUF struct buf text = { 0 };
	const char *rest = err->msg;
	for (const char *at; (at = strstr(rest, name)); rest = at + strlen(name))
		buf_printf(&text, "%.*s%s", (int)(at - rest), rest, word);
	buf_puts(&text, rest);

	snprintf(err->msg, sizeof(err->msg), "%s", buf_str(&text));
	return rc;
}

json_t *volume_copies(struct cli *c, const char *word)
{
	CLEAN_FREE char *name = folder_name_or_word(word);
	JSON_CLEAN answer = NULL;
	struct mesh_err ignored = { 0 };

	if (api_get(c, &answer, &ignored, "/_mesh/volumes") < 0)
		return NULL;
	EACH(volume, jo(answer, "Volumes"))
		if (streq(js(volume, "Name"), name))
			return json_incref(jo(volume, "Copies"));
	return NULL;
}

static void put_users(struct buf *out, const char *kind, const json_t *names)
{
	json_t *name;
	size_t i;

	json_array_foreach(names, i, name) {
		if (!i)
			buf_printf(out, ", used by %s%s ", kind, json_array_size(names) > 1 ? "s" : "");
		buf_printf(out, "%s%s", i ? ", " : "", json_is_string(name) ? json_string_value(name) : "");
	}
}

static void volume_describe(const char *name, int64_t size, const json_t *copy, struct buf *out)
{
	char text[32] = "size not known";

	if (size >= 0)
		format_size((double)size, 3, text, sizeof(text));
	buf_printf(out, "  volume %s: %s", name, text);
	if (streq(js(copy, "State"), "old"))
		buf_puts(out, ", an old copy");
	if (streq(js(copy, "State"), "standby"))
		buf_puts(out, ", a standby");
	put_users(out, "service", jo(copy, "Services"));
	put_users(out, "container", jo(copy, "Containers"));
	buf_puts(out, "\n");
}

json_t *losses_of_nodes(struct cli *c, const struct str_list *nodes)
{
	CLEAN_BUF struct buf query = { 0 };
	JSON_CLEAN answer = NULL;
	struct mesh_err ignored = { 0 };
	json_t *node;
	size_t i;

	for (i = 0; i < nodes->n; i++) {
		CLEAN_FREE char *id = url_dup(nodes->v[i]);
		buf_printf(&query, "%cnode=%s", i ? '&' : '?', id);
	}
	if (api_get(c, &answer, &ignored, "/_mesh/data%s", buf_str(&query)))
		return NULL;

	json_t *all = json_object();
	json_array_foreach(jo(answer, "Nodes"), i, node)
		json_object_set(all, js(node, "ID"), node);
	return all;
}

bool losses_describe(const json_t *data, const json_t *copies, struct buf *out)
{
	const json_t *item;
	bool moves = false;
	size_t i;

	json_array_foreach(data, i, item) {
		const char *type = js(item, "Type"), *name = js(item, "Name");
		if (streq(type, "volume") || streq(type, "task volume"))
			volume_describe(name, ji(item, "Size"), json_object_get(copies, name), out);
		else if (streq(type, "bind"))
			buf_printf(out, "  bind mount %s: %s\n", name, js(item, "Reason"));
		else if (*name)
			buf_printf(out, "  %s %s%s\n", type, name, streq(type, "image") ? ": in no registry" : "");
		moves |= jb(item, "Moves");
	}
	return moves;
}

void losses_warn_of_removal(struct cli *c, const char *node, const char *name)
{
	CLEAN_STRS struct str_list ids = { 0 };
	struct buf lines = { 0 };

	strs_add(&ids, node);
	JSON_CLEAN all = losses_of_nodes(c, &ids);
	JSON_CLEAN copies = all ? volumes_on_node(c, node) : NULL;
	bool bound = losses_describe(jo(json_object_get(all, node), "Data"), copies, &lines);

	if (lines.len)
		fprintf(stderr,
		        "WARNING: without node %s the cluster loses this data, whose files stay on the machine:\n%s",
		        name, buf_str(&lines));
	if (bound)
		fputs("Services wait for their volumes. While a node is in the cluster and answers, a drain moves "
		      "them; "
		      "`meshctl volume forget NAME` lets a service start empty.\n",
		      stderr);
	buf_fini(&lines);
}
