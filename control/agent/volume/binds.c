/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/binds.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "base/core/map.h"
#include "base/core/mem.h"
#include "base/text/path.h"
#include "control/agent/volume/folder.h"
#include "control/blocking/remote.h"
#include "control/model/labels/one_off.h"
#include "control/model/volumes/volumes.h"

#define ABSENT_MAX 32 /* sources that are remembered while they are gone, because their disk may come back */

static void note(const char *state_dir, const char *service, const char *source)
{
	CLEAN_FREE char *dir = xasprintf("%s/binds", state_dir), *text = xasprintf("%s:%s", service, source);
	CLEAN_FREE char *link = xasprintf("%s/%016llx", dir, (unsigned long long)hash64(text, strlen(text)));

	(void)mkdir(dir, 0700); /* the link fails without it */
	if (symlink(text, link) && errno != EEXIST)
		log_warn("cannot remember a bind mount source=%s reason=\"%s\"", source, strerror(errno));
}

void binds_note(const char *state_dir, const struct md_task *t)
{
	if (!t->spec.container || md_labels_replaceable(&t->service_labels))
		return;

	const char *service = smap_get(&t->service_labels, MD_ONE_OFF_ORIGIN) ?: t->service_name;
	LIST_EACH(&t->spec.container->mounts, const struct md_mount, m)
		if (md_mount_leaves_files(m))
			note(state_dir, service && !md_task_standalone(t) ? service : "", m->source);
}

/* Reads a note into text, which then has the name of the service. Returns the source, or NULL if it is no note. */
static char *read_note(DIR *dir, const char *name, char text[PATH_MAX])
{
	ssize_t n = readlinkat(dirfd(dir), name, text, PATH_MAX - 1);
	text[MAX(n, 0)] = '\0';

	char *colon = strchr(text, ':');
	if (!colon)
		return NULL;
	*colon = '\0';
	return colon + 1;
}

int64_t binds_first_use(const char *state_dir, const char *source)
{
	CLEAN_FREE char *path = xasprintf("%s/binds", state_dir);
	CLEAN_DIR DIR *dir = opendir(path);
	int64_t first = INT64_MAX;

	for (const struct dirent *e; dir && (e = readdir(dir));) {
		char service[PATH_MAX];
		const char *noted = read_note(dir, e->d_name, service);
		struct stat st;
		if (noted && *service && path_same(noted, source) &&
		    !fstatat(dirfd(dir), e->d_name, &st, AT_SYMLINK_NOFOLLOW))
			first = MIN(first, folder_time(st.st_mtim));
	}
	return first;
}

/* ---- the list ---- */

enum source { SOURCE_ABSENT, SOURCE_EMPTY, SOURCE_FILES };

/* A share is not touched, because it may not answer. Local files may be beside it. */
static enum source look_at(const char *path)
{
	struct stat st;

	if (remote_path(getpid(), "", path) || remote_link(path))
		return SOURCE_FILES;
	if (stat(path, &st))
		return errno == ENOENT ? SOURCE_ABSENT : SOURCE_FILES;
	if (S_ISDIR(st.st_mode))
		return folder_is_empty(path) ? SOURCE_EMPTY : SOURCE_FILES;
	return S_ISREG(st.st_mode) && st.st_size ? SOURCE_FILES : SOURCE_EMPTY;
}

bool binds_list(const char *state_dir, struct wire_volumes *out)
{
	CLEAN_FREE char *path = xasprintf("%s/binds", state_dir);
	DIR *dir = opendir(path);
	size_t listed = 0, absent = 0;

	if (!dir)
		return errno == ENOENT;
	for (const struct dirent *e; listed <= WIRE_DATA_MAX && (e = readdir(dir));) {
		char text[PATH_MAX];
		const char *source = read_note(dir, e->d_name, text);
		if (!source)
			continue;

		enum source has = look_at(source);
		if (has == SOURCE_ABSENT && ++absent > ABSENT_MAX)
			(void)unlinkat(dirfd(dir), e->d_name, 0); /* else the next listing does it */
		if (has != SOURCE_FILES)
			continue;
		bool named = ++listed <= WIRE_DATA_MAX && *text;
		*LIST_ADD(&out->data) =
			(struct wire_data){ WIRE_BIND, xstrdup(source), .service = xstrdup(named ? text : NULL) };
	}
	closedir(dir);
	return true;
}
