/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/programs.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>

#include "base/core/mem.h"
#include "base/text/path.h"
#include "base/text/text.h"
#include "control/agent/oci/user.h"

#define USUAL_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
#define SHEBANG_MAX 256  /* the kernel reads no more of a script */
#define DIRS_MAX 64      /* of PATH */
#define ENTRIES_MAX 8192 /* of all directories together */

struct search {
	const char *name;
	char *best;
	unsigned distance, entries;
};

static void search_in(struct search *s, const char *root, const char *dir)
{
	int fd = oci_open_in_root(root, dir, O_RDONLY | O_DIRECTORY);
	DIR *d = fd < 0 ? NULL : fdopendir(fd);
	for (const struct dirent *e; d && s->entries++ < ENTRIES_MAX && (e = readdir(d));) {
		unsigned distance = text_distance(s->name, e->d_name);
		if (e->d_type == DT_DIR || distance >= s->distance || (distance && !text_is_typo(s->name, e->d_name)))
			continue;
		str_set(&s->best, e->d_name);
		s->distance = distance;
	}
	if (d)
		closedir(d);
	else if (fd >= 0)
		close(fd);
}

static const char *path_of(const struct str_list *env, const char *otherwise)
{
	for (size_t i = env->n; i-- > 0;)
		if (starts_with(env->v[i], "PATH="))
			return env->v[i] + 5;
	return otherwise;
}

char *program_similar(const struct md_container_spec *c, const struct image *im, bool started)
{
	const struct str_list *words = !c                                    ? NULL
	                               : c->command.n                        ? &c->command
	                               : im->config.entrypoint.n && !started ? NULL
	                                                                     : &c->args;
	const char *root = words && words->n ? image_rootfs(im, NULL) : NULL;
	if (!root)
		return NULL;
	const char *program = words->v[0], *slash = strrchr(program, '/');
	CLEAN_FREE char *dir = xstrndup(program, slash ? (size_t)(slash + 1 - program) : 0);
	struct search s = { .name = slash ? slash + 1 : program, .distance = 3 };
	if (slash)
		search_in(&s, root, dir);
	for (const char *p = slash ? "" : path_of(&c->env, path_of(&im->config.env, USUAL_PATH));
	     *p && s.entries++ < ENTRIES_MAX; p += *p == ':') {
		CLEAN_FREE char *one = xstrndup(p, strcspn(p, ":"));
		search_in(&s, root, one);
		p += strlen(one);
	}
	CLEAN_FREE char *best = s.best;
	return best && s.distance ? xasprintf("%s%s", dir, best) : NULL;
}

int program_has_files(const struct image *im, const char *path)
{
	const char *root = image_rootfs(im, NULL);
	if (!root)
		return -EIO;
	CLEAN_CLOSE int at = oci_open_in_root(root, path, O_PATH);
	if (at < 0)
		return errno == ENOENT ? 0 : -errno;
	CLEAN_CLOSE int fd = openat(at, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *d = fd < 0 ? NULL : fdopendir(fd);
	if (!d)
		return errno == ENOTDIR ? 1 : -errno;
	(void)TAKE_FD(fd); /* d owns it */

	bool found = false;
	for (const struct dirent *e; !found && (e = readdir(d));)
		found = !streq(e->d_name, ".") && !streq(e->d_name, "..");
	closedir(d);
	return found;
}

char *program_find(const struct md_container_spec *c, const struct image *im, const char *name)
{
	const char *workdir = c->dir && *c->dir ? c->dir : im->config.dir ?: "";
	const char *dirs = *name == '/'        ? ""
	                   : strchr(name, '/') ? workdir
	                                       : path_of(&c->env, path_of(&im->config.env, USUAL_PATH));
	for (unsigned i = 0; dirs && i < DIRS_MAX; i++) {
		size_t n = strcspn(dirs, ":");
		CLEAN_FREE char *path = xasprintf("/%.*s/%s", (int)n, dirs, name);
		if (program_has_files(im, path) > 0)
			return path_clean(path);
		dirs = dirs[n] ? dirs + n + 1 : NULL;
	}
	return NULL;
}

char *program_missing_interpreter(const struct image *im, const char *path)
{
	const char *root = image_rootfs(im, NULL);
	char text[SHEBANG_MAX + 1] = { 0 };
	CLEAN_CLOSE int fd = root ? oci_open_file_in_root(root, path) : -1;
	if (fd < 0 || read(fd, text, SHEBANG_MAX) < 0 || !starts_with(text, "#!"))
		return NULL;
	const char *word = text + 2 + strspn(text + 2, " \t");
	CLEAN_FREE char *interpreter = xstrndup(word, strcspn(word, " \t\n"));
	return *word == '/' && program_has_files(im, interpreter) == 0 ? TAKE(interpreter) : NULL;
}
