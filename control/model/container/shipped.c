/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/container/shipped.h"

#include "base/core/mem.h"

static const char *source_at(const struct md_container_spec *c, const char *target)
{
	LIST_EACH(&c->mounts, const struct md_mount, m)
		if (m->type == MD_MOUNT_BIND && streq(m->target, target))
			return m->source;
	return NULL;
}

/* A container without configs can have the label from an image that was committed. */
bool md_shipped_at(const struct md_container_spec *c, size_t n, struct md_shipped *out)
{
	for (size_t i = 0; c && c->configs.n && i < c->labels.n; i++) {
		const struct str_pair *l = &c->labels.v[i];
		if (!starts_with(l->key, SHIPPED_LABEL "/") || n--)
			continue;

		const char *target = l->key + strlen(SHIPPED_LABEL);
		bool is_file = starts_with(l->value, "file ");
		bool into_folder = is_file || starts_with(l->value, "folder ");
		*out = (struct md_shipped){
			.target = target,
			.read_only = !into_folder && !starts_with(l->value, "rw "),
			.parts = strchrnul(l->value ?: "", ' '),
			.folder = into_folder ? source_at(c, target) : NULL,
			.is_file = is_file,
		};
		return true;
	}
	return false;
}

bool md_shipped_fills(const struct md_container_spec *c, const struct md_mount *m)
{
	struct md_shipped one;
	for (size_t n = 0; md_shipped_at(c, n, &one); n++)
		if (one.folder && streq(one.target, m->target))
			return true;
	return false;
}

bool md_shipped_is_part(const struct md_container_spec *c, const struct md_config_ref *r)
{
	CLEAN_FREE char *word = xasprintf(" %s ", r->file && r->file->name ? r->file->name : "");
	struct md_shipped one;
	for (size_t n = 0; md_shipped_at(c, n, &one); n++) {
		CLEAN_FREE char *words = xasprintf("%s ", one.parts);
		if (strstr(words, word))
			return true;
	}
	return false;
}
