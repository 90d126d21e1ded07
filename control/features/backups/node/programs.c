/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a manager checks on its own machine. */
#include <unistd.h>

#include "control/effects/node.h"
#include "control/features/backups/runs.h"

static void *open_part(const struct node_env *env)
{
	return (void *)(uintptr_t)env;
}

/* restic's sandbox has these folders in its PATH. */
static bool has_program(const char *name)
{
	static const char *const folders[] = { "/usr/local/bin", "/usr/bin", "/bin" };

	for (size_t i = 0; i < ARRAY_SIZE(folders); i++) {
		CLEAN_FREE char *path = xasprintf("%s/%s", folders[i], name);
		if (!access(path, X_OK))
			return true;
	}
	return false;
}

static void check_program(const char *name, struct findings *out)
{
	if (!has_program(name))
		finding_mend(finding_add(out, FINDING_WARNING, FOUND_BACKUP, NULL, NULL,
		                         "this manager lacks %s, so backups fail while it leads", name),
		             "apt install %s", name);
}

static void check(void *self, struct findings *out)
{
	const struct node_env *env = self;
	struct mux *mux;
	const struct store *s = env->manager(env->arg, &mux);
	const struct md_backup *b = s ? backup_get(s) : NULL;
	if (!b)
		return;

	check_program("restic", out);
	if (starts_with(b->spec.repository, "rclone:"))
		check_program("rclone", out);
}

const struct node_hooks backups_node = { .open = open_part, .check = check };
