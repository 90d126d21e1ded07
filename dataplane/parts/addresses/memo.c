/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/addresses/memo.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

void memo_load(const char *dir, const char *file, struct memo *out)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, file);
	FILE *f = fopen(path, "re");
	if (!f)
		return;
	for (struct memo_entry e = { 0 }; fscanf(f, "%63s %10u", e.name, &e.value) == 2;)
		vec_push(out, e);
	fclose(f);
}

int memo_save(const char *dir, const char *file, const struct memo *m)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, file);
	CLEAN_FREE char *next = xasprintf("%s.new", path);
	if (!m->len)
		return unlink(path) && errno != ENOENT ? -errno : 0;
	FILE *f = fopen(next, "we");
	if (!f)
		return -errno;
	for (size_t i = 0; i < m->len; i++)
		fprintf(f, "%s %u\n", m->data[i].name, m->data[i].value);
	return fclose(f) || rename(next, path) ? -errno : 0;
}

const struct memo_entry *memo_get(const struct memo *m, const char *name)
{
	for (size_t i = 0; i < m->len; i++)
		if (strcmp(m->data[i].name, name) == 0)
			return &m->data[i];
	return NULL;
}

void memo_add(struct memo *m, const char *name, uint32_t value)
{
	struct memo_entry e = { .value = value };
	snprintf(e.name, sizeof(e.name), "%s", name);
	vec_push(m, e);
}
