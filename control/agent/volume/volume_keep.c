/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the leader has said about this node's volumes. The names that services need are also in a file, one on each line,
 * so that a daemon that starts without a manager knows them.
 */
#include "base/os/fs.h"
#include "base/os/log.h"
#include "control/agent/core/agent_state.h"
#include "control/agent/volume/volume_disk.h"
#include "control/agent/volume/volume_keep.h"

#define FILE_MAX (4u << 20)

static char *kept_path(const struct agent *a)
{
	return xasprintf("%s/.kept", a->volumes_dir);
}

void volumes_keep_open(struct agent *a)
{
	CLEAN_FREE char *path = kept_path(a);
	struct buf b = { 0 };
	if (fs_read(path, FILE_MAX, &b, NULL))
		b.len = 0; /* the leader says it again */
	CLEAN_FREE char *text = buf_take_str(&b);
	for (char *rest = text, *line; (line = strsep(&rest, "\n"));)
		if (volume_name_ok(line))
			strs_add(&a->kept_volumes, line);
}

static void set_names(struct str_list *to, const struct str_list *names)
{
	strs_clear(to);
	for (size_t i = 0; names && i < names->n; i++)
		if (volume_name_ok(names->v[i]))
			strs_add(to, names->v[i]);
}

static char *as_text(const struct str_list *names)
{
	struct buf b = { 0 };
	for (size_t i = 0; i < names->n; i++)
		buf_printf(&b, "%s\n", names->v[i]);
	return buf_take_str(&b);
}

void agent_volumes_keep(struct agent *a, const struct wire_moves *said)
{
	CLEAN_FREE char *before = as_text(&a->kept_volumes), *path = kept_path(a);
	struct mesh_err err = { 0 };
	set_names(&a->kept_volumes, said ? &said->kept : NULL);
	set_names(&a->old_volumes, said ? &said->old : NULL);
	set_names(&a->last_volumes, said ? &said->last : NULL);
	strs_clear(&a->new_folders);
	if (said)
		strs_add_all(&a->new_folders, &said->folders);
	CLEAN_FREE char *text = as_text(&a->kept_volumes);
	if (!streq(before, text) && fs_write(path, text, strlen(text), 0600, FS_CACHED, &err))
		log_warn("cannot store which volumes services need reason=\"%s\"", err.msg);
}

bool agent_volume_old(const struct agent *a, const char *name)
{
	return strs_has(&a->old_volumes, name);
}

bool agent_volume_last(const struct agent *a, const char *name)
{
	return strs_has(&a->last_volumes, name);
}
