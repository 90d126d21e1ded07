/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/external.h"

#include <ctype.h>
#include <string.h>

#include "base/core/mem.h"
#include "base/text/text.h"
#include "control/model/labels/labels.h"

#define SIMILAR_MAX 5
#define TYPOS_MAX 2
#define PART_MIN 3 /* A shorter name is part of too many others. */

/* Clients give an external volume of a stack options without labels, and all its other volumes the stack's label. */
static bool is_external(const struct str_map *service_labels, const struct md_mount *m)
{
	if (strstr(m->source, "{{") || !smap_get(service_labels, MD_LABEL_STACK))
		return false;
	return m->volume && !m->volume->driver && !m->volume->labels.n;
}

/* Managers track no name with slashes, which only a plugin's volume can have. v may be NULL. */
static bool is_nowhere(const struct str_map *service_labels, const struct md_mount *m, const struct md_volume *v)
{
	if (!is_external(service_labels, m) || strchr(m->source, '/') || md_labels_replaceable(service_labels))
		return false;
	return !v || (!v->copies.n && !v->forgotten);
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

/* It adds nothing if no volume has a similar name. */
static void put_similar(struct buf *b, const struct store *s, const char *name)
{
	size_t found = 0;
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_current(v) ?: v->copies.v;
		if (v->path || !v->copies.n || c->anonymous || streq(v->name, name) || !is_similar(name, v->name))
			continue;
		if (found++ < SIMILAR_MAX)
			buf_printf(b, "%s%s on %s", found > 1 ? ", " : ". Similar volumes: ", v->name, c->hostname);
	}
}

static struct volume_wait why_nowhere(const struct store *s, const char *name)
{
	struct volume_wait w = { 0 };
	buf_printf(&w.text, MD_VOLUME_WAITS " %.200s, which is external, and which no node has", name);
	put_similar(&w.text, s, name);

	buf_puts(volume_wait_advice(&w),
	         "go on with its data: correct the name in the stack file, or restore the volume");
	buf_printf(volume_wait_advice(&w), "start empty: meshctl volume create %.200s", name);
	return w;
}

void external_warn(const struct store *s, const struct md_service_spec *spec, struct str_list *warnings)
{
	if (!spec->task.container)
		return;

	LIST_EACH(&spec->task.container->mounts, const struct md_mount, m) {
		if (!md_mount_is_named(m) || !is_nowhere(&spec->labels, m, store_by_name(s, STORE_VOLUME, m->source)))
			continue;

		struct volume_wait w = why_nowhere(s, m->source);
		strs_addf(warnings, "each task %s", buf_str(&w.text));
		buf_fini(&w.text);
	}
}

struct volume_wait external_why(const struct store_tx *tx, const struct md_task *t)
{
	if (t->spec.container)
		LIST_EACH(&t->spec.container->mounts, const struct md_mount, m)
			if (md_mount_is_named(m) && is_nowhere(&t->service_labels, m, volume_get(tx, m->source)))
				return why_nowhere(store_tx_base(tx), m->source);
	return (struct volume_wait){ 0 };
}
