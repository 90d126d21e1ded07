/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Version 0.1.0 took quotes and a comment as part of a value, so a node that has run with such a line has its data
 * under that name: below the working directory, which is / under systemd, if it begins with a quote.
 */
#include <stdio.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "base/os/fs.h"
#include "base/os/log.h"
#include "control/meshd/config/options.h"
#include "control/migrate/disk.h"

/* Does a state directory hold more than a start leaves in it? */
static bool has_data(const char *dir)
{
	static const char *const parts[] = { "swarm", "volumes", "tasks" };
	bool found = false;
	for (size_t i = 0; i < ARRAY_SIZE(parts) && !found; i++) {
		CLEAN_FREE char *path = xasprintf("%s/%s", dir, parts[i]);
		CLEAN_DIR DIR *d = opendir(path);
		found = !d && access(path, F_OK) == 0;
		for (const struct dirent *e; d && !found && (e = readdir(d));)
			found = e->d_name[0] != '.';
	}
	return found;
}

int migrate_state_name(struct options *o, struct mesh_err *err)
{
	static char dir[PATH_MAX + 1]; /* The options borrow it. */
	const char *verbatim = o->verbatim_state;
	if (!*verbatim || streq(verbatim, o->state))
		return 0;

	snprintf(dir, sizeof(dir), "%s", verbatim);
	if (!has_data(dir) && *verbatim != '/')
		snprintf(dir, sizeof(dir), "/%s", verbatim);
	if (!has_data(dir))
		return 0;
	if (has_data(o->state))
		return mesh_fail(
			err, MESH_E_USAGE,
			"%s: state is '%s', but an earlier version read this line as '%s', and both hold a node's "
			"data: move away the one that is not wanted",
			o->config, o->state, dir);

	log_warn("the state stays where an earlier version put it, which took quotes and comments as part of the name "
	         "used='%s' configured='%s' mend=drain the node with --force, stop meshd, and move the first to the "
	         "second",
	         dir, o->state);
	o->state = dir;
	return 0;
}
