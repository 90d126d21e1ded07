/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/external.h"

#include <ctype.h>
#include <string.h>

#include "base/core/mem.h"
#include "base/text/text.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/node.h"

#define SIMILAR_MAX 5
#define TYPOS_MAX 2
#define PART_MIN 3 /* A shorter name is part of too many others. */

/* Clients give an external volume of a stack options without labels, and all its other volumes the stack's label. */
static bool is_external(const struct str_map *service_labels, const struct md_mount *m)
{
	if (!md_mount_is_named(m) || strstr(m->source, "{{") || !smap_get(service_labels, MD_LABEL_STACK))
		return false;
	return m->volume && !m->volume->driver && !m->volume->labels.n;
}

/* Have all nodes that are up listed their volumes, and none this one? */
static bool is_nowhere(const struct store *s, const struct md_volume *v)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (!n->volumes_known && n->status.state == MD_NODE_READY)
			return false;
	return !md_volume_reported(v) && !(v && v->forgotten);
}

/* Returns the name without case and punctuation. The caller frees it. */
static char *letters_of(const char *name)
{
	struct buf b = { 0 };
	for (const char *p = name; *p; p++)
		if (isalnum((unsigned char)*p))
			buf_put_u8(&b, (uint8_t)tolower((unsigned char)*p));
	return buf_take_str(&b);
}

/* Compose and stacks put the project's name before that of a volume. */
static bool is_similar(const char *name, const char *other)
{
	CLEAN_FREE char *a = letters_of(name);
	CLEAN_FREE char *b = letters_of(other);
	if (strlen(a) < PART_MIN || strlen(b) < PART_MIN)
		return streq(a, b);
	return strstr(a, b) || strstr(b, a) || text_distance(a, b) <= TYPOS_MAX;
}

void external_put_similar(struct buf *b, const struct store *s, const char *name)
{
	size_t found = 0;
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_current(v) ?: v->copies.v;
		if (v->path || !v->copies.n || c->anonymous || streq(v->name, name) || !is_similar(name, v->name))
			continue;
		if (found++ < SIMILAR_MAX)
			buf_printf(b, "%s%s on %s", found > 1 ? ", " : "", v->name, c->hostname);
	}
}

void external_warn(const struct store *s, const struct md_service_spec *spec, struct str_list *warnings)
{
	if (!spec->task.container)
		return;

	LIST_EACH(&spec->task.container->mounts, const struct md_mount, m) {
		if (!is_external(&spec->labels, m))
			continue;

		const struct md_volume *v = store_by_name(s, STORE_VOLUME, m->source);
		bool was_made = v && v->made_empty;
		if (!was_made && !is_nowhere(s, v))
			continue;

		CLEAN_BUF struct buf similar = { 0 };
		external_put_similar(&similar, s, m->source);
		strs_addf(warnings, "volume %.200s is external, but %s. %s%s", m->source,
		          was_made ? "no node had it, so it was made empty"
		                   : "no node has it, so a task gets an empty one",
		          similar.len ? "Similar volumes: " : "Check its name with meshctl volume ls",
		          buf_str(&similar));
	}
}

void external_note(struct store_tx *tx, const struct md_task *t)
{
	const struct store *s = store_tx_base(tx);
	const struct md_node *n = store_tx_get(tx, STORE_NODE, t->node.s);
	if (!n || !t->spec.container || md_labels_replaceable(&t->service_labels))
		return;

	LIST_EACH(&t->spec.container->mounts, const struct md_mount, m) {
		if (!is_external(&t->service_labels, m))
			continue;

		const struct md_volume *known = volume_get(tx, m->source);
		if ((known && known->made_empty) || !is_nowhere(s, known))
			continue;

		struct md_volume *v = volume_edit(tx, m->source);
		v->made_empty = true;
		(void)volume_copy_add(v, n);
	}
}
