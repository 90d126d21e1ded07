/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/ship/local.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "base/core/mem.h"
#include "base/text/path.h"
#include "cli/core/api.h"
#include "cli/core/program.h"

#define NAMED_MAX 20 /* of the files that are left out */

/* The top of the work tree that has the folder, or NULL. git's answer would not tell "none" from a refusal. */
static char *work_tree(const char *folder)
{
	CLEAN_FREE char *top = xstrdup(folder);

	for (char *slash; (slash = strrchr(top, '/')); *slash = '\0') {
		CLEAN_FREE char *mark = xasprintf("%s/.git", top);
		if (!access(mark, F_OK))
			return xstrdup(top);
	}
	return NULL;
}

/* Adds what git tracks at and below path, with the folders above each file, as pack_source.only has them. */
static int list_tracked(const char *top, const char *path, struct map *out, struct mesh_err *err)
{
	const char *rest = path_below(path, top);
	const char *argv[] = { "git",
		               "-C",
		               top,
		               "-c",
		               "core.fsmonitor=",
		               "--literal-pathspecs",
		               "ls-files",
		               "-z",
		               "--recurse-submodules",
		               "--",
		               path,
		               NULL };
	CLEAN_BUF struct buf names = { 0 };

	if (rest && program_run(argv, &(struct buf){ 0 }, false, &names, NULL))
		return mesh_fail(err, MESH_E_RUNTIME,
		                 "git cannot list the files of %.200s: check that \"git ls-files\" works there", top);
	for (size_t at = 0; at < names.len; at += strlen(buf_str(&names) + at) + 1) {
		CLEAN_FREE char *name = xasprintf("/%s", buf_str(&names) + at);
		for (char *slash; path_below(name, rest) && (slash = strrchr(name, '/')); *slash = '\0')
			map_put(out, name + strlen(rest), out);
	}
	return 0;
}

int local_ship(void *arg, const char *stack, const char *path, bool writable, json_t **out, struct mesh_err *err)
{
	struct local_files *l = arg;
	CLEAN_FREE char *real = realpath(path, NULL);
	CLEAN_MAP struct map tracked = { 0 };

	*out = json_object();
	if (!real)
		return errno == ENOENT ? 0 : mesh_fail(err, -errno, "%.300s", path);
	CLEAN_FREE char *top = work_tree(l->folder);
	int rc = top ? list_tracked(top, real, &tracked, err) : 0;
	if (!rc && (top ? tracked.count > 0 : !writable)) { /* without git, nothing else tells files from data */
		CLEAN_CLOSE int fd = open(real, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
		const struct pack_source from = { stack, path, fd, top ? &tracked : NULL };
		rc = fd >= 0          ? pack_add(&l->pack, &from, *out, err)
		     : errno == ENXIO ? 0
		                      : mesh_fail(err, -errno, "%.300s", path);
	}
	if (rc == MESH_E_INVALID && err) /* The files are too many for a release. */
		snprintf(err->msg + strlen(err->msg), sizeof(err->msg) - strlen(err->msg),
		         ". Or deploy with --with-files=false, to nodes that have the files");
	if (!rc && !jo(*out, "Parts") && !jo(*out, "Warning"))
		jset(*out, "Warning",
		     json_sprintf("%s is not sent, as %s: the node must have that path", path,
		                  top        ? "git has no files there"
		                  : writable ? "it is not in git and its mount lacks :ro"
		                             : "it has no files"));
	return rc;
}

void local_name_untracked(const struct local_files *l, struct str_list *warnings)
{
	const struct str_list *paths = &l->pack.left_out;

	for (size_t i = 0; i < paths->n && i < NAMED_MAX; i++)
		strs_addf(warnings, "%s is not sent, as git does not track it. To send it: git add -f", paths->v[i]);
	if (paths->n > NAMED_MAX)
		strs_addf(warnings, "%zu more files are not sent. To list them: git ls-files --others",
		          paths->n - NAMED_MAX);
}

/* Outside git, a folder that tasks may write is taken for data. */
static bool is_project_file(const char *top, const json_t *mount)
{
	CLEAN_FREE char *real = realpath(js(mount, "Source"), NULL);
	CLEAN_MAP struct map tracked = { 0 };
	struct stat st;

	if (!real || stat(real, &st) || jb(mount, "BindOptions.CreateMountpoint"))
		return false;
	if (!top)
		return S_ISREG(st.st_mode) || (S_ISDIR(st.st_mode) && jb(mount, "ReadOnly"));
	if (list_tracked(top, real, &tracked, NULL))
		return false;
	return tracked.count > 0;
}

void local_advise(const struct local_files *l, const json_t *plan)
{
	CLEAN_FREE char *top = work_tree(l->folder);
	CLEAN_STRS struct str_list paths = { 0 };

	EACH(service, jo(plan, "services"))
		EACH(mount, jo(service, "body.TaskTemplate.ContainerSpec.Mounts")) {
			const char *source = js(mount, "Source");
			bool is_inside = streq(js(mount, "Type"), "bind") && path_below(source, top ?: l->folder);
			if (is_inside && !strs_has(&paths, source) && is_project_file(top, mount))
				strs_add(&paths, source);
		}
	if (!paths.n)
		return;

	CLEAN_FREE char *more =
		paths.n > 1 ? xasprintf(" and %zu more of the project's paths", paths.n - 1) : xstrdup("");
	fprintf(stderr,
	        "note: each node that runs a task must have %s%s. To send such files with the release, add "
	        "--with-files\n",
	        paths.v[0], more);
}
