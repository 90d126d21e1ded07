/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/reboots/node/libraries.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "base/os/fs.h"
#include "control/agent/procfs.h"

#define DELETED " (deleted)"
#define MAPS_MAX (16u << 20)
#define CHILDREN_MAX 4096

static bool has_suffix(const char *text, const char *suffix)
{
	return strlen(text) >= strlen(suffix) && streq(text + strlen(text) - strlen(suffix), suffix);
}

/* Returns the path of the deleted library whose code the line maps, or NULL. A line is "ADDRESSES PERMISSIONS ... PATH". */
static char *deleted_library(const char *line)
{
	const char *permissions = strchr(line, ' ');
	const char *path = strchr(line, '/');
	if (!permissions || !path || !starts_with(permissions, " r-x") || !has_suffix(path, DELETED))
		return NULL;

	CLEAN_FREE char *file = xstrndup(path, strlen(path) - strlen(DELETED));
	const char *name = strrchr(file, '/') + 1;
	bool is_library = has_suffix(name, ".so") || strstr(name, ".so.");
	return is_library && !starts_with(file, "/memfd:") ? TAKE(file) : NULL;
}

static void add(const char *path, const char *program, struct libraries *out)
{
	CLEAN_FREE char *name = xasprintf("%.100s in %s", strrchr(path, '/') + 1, program);
	if (out->names.n < LIBRARIES_MAX && !strs_has(&out->names, name))
		strs_add(&out->names, name);

	/* A package keeps the time of modification of its build. */
	struct stat st;
	if (stat(path, &st))
		return;
	int64_t installed = st.st_ctim.tv_sec * NS_PER_SEC;
	if (!out->since || installed < out->since)
		out->since = installed;
}

void libraries_parse(const char *maps, const char *program, struct libraries *out)
{
	CLEAN_FREE char *text = xstrdup(maps);
	char *rest = NULL;
	for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
		CLEAN_FREE char *path = deleted_library(line);
		if (path)
			add(path, program, out);
	}
}

static void read_process(long pid, const char *program, struct libraries *out)
{
	CLEAN_FREE char *path = xasprintf("/proc/%ld/maps", pid);
	CLEAN_BUF struct buf maps = { 0 };
	if (!fs_read(path, MAPS_MAX, &maps, NULL))
		libraries_parse(buf_str(&maps), program, out);
}

/* The other helpers that live long are static programs, or copies of the daemon that end with it. */
void libraries_find(pid_t supervisor, struct libraries *out)
{
	read_process(getpid(), "meshd", out);
	if (!supervisor)
		return;

	char children[CHILDREN_MAX];
	proc_text(children, sizeof(children), "/proc/%d/task/%d/children", supervisor, supervisor);
	char *at = children;
	for (long pid = strtol(at, &at, 10); pid > 0; pid = strtol(at, &at, 10))
		read_process(pid, "haproxy", out);
}
