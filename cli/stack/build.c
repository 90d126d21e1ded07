/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * stack deploy --build: sends the contexts of the plan's images to the daemon, which builds them. The other nodes fetch
 * the images from there.
 */
#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/fs.h"
#include "base/text.h"
#include "cli/container/image.h"
#include "cli/core/registry.h"
#include "cli/stack/stack.h"
#include "cli/core/tar.h"

#define OWN_FILE ".dockerfile.mesh" /* name in the archive of a Dockerfile that is not in the context */

struct context {
	const char *dir;
	char *file; /* path of the Dockerfile in the archive */
	char *tmp;  /* directory with files that the archive gets besides; NULL: none */
	struct str_list excludes;
};

/* ---- .dockerignore --------------------------------------------------------------------------------- */

/* Does the pattern leave out a file that the daemon needs? any: it may begin in each directory. */
static bool needed(const struct context *x, const char *pattern, bool any)
{
	const char *const files[] = { x->file, ".dockerignore", OWN_FILE };

	for (size_t i = 0; i < ARRAY_SIZE(files); i++)
		for (const char *f = files[i]; f; f = any && strchr(f, '/') ? strchr(f, '/') + 1 : NULL)
			if (!fnmatch(pattern, f, FNM_PATHNAME | FNM_LEADING_DIR))
				return true;
	return false;
}

static void exclude(struct context *x, const char *pattern)
{
	bool any = !strncmp(pattern, "**/", 3);

	pattern += any ? 3 : 0;
	pattern += strspn(pattern, "/");
	if (!*pattern || !strcmp(pattern, ".") || strstr(pattern, "**") || strstr(pattern, "..") ||
	    needed(x, pattern, any))
		return;
	CLEAN_FREE char *arg = xasprintf("--exclude=%s%s", any ? "" : "./", pattern);
	strs_add(&x->excludes, any ? "--no-anchored" : "--anchored");
	strs_add(&x->excludes, arg);
}

/*
 * The daemon applies .dockerignore. Leaving out here what it ignores anyway only saves the transfer, so patterns that
 * tar understands otherwise are skipped, and so are those before an exception ("!").
 */
static void read_ignored(struct context *x, const char *text)
{
	const char *last = text;

	for (const char *l = text; l; l = strchr(l, '\n') ? strchr(l, '\n') + 1 : NULL)
		if (l[strspn(l, " \t")] == '!')
			last = l + strcspn(l, "\n");
	CLEAN_FREE char *copy = xstrdup(last);
	char *save = NULL;
	for (char *l = strtok_r(copy, "\r\n", &save); l; l = strtok_r(NULL, "\r\n", &save)) {
		if (*l == '#')
			continue;
		l += strspn(l, " \t");
		for (size_t n = strlen(l); n && strchr(" \t/", l[n - 1]); n--)
			l[n - 1] = 0;
		exclude(x, !strncmp(l, "./", 2) ? l + 2 : l);
	}
}

/* ---- the context ----------------------------------------------------------------------------------- */

/* Puts a Dockerfile that is not in the context into the archive, where .dockerignore hides it from COPY. */
static int add_file(struct context *x, const char *text, size_t len, const struct buf *ignored, struct mesh_err *err)
{
	const char *tmp = getenv("TMPDIR");
	struct buf ignore = { 0 };

	x->tmp = xasprintf("%s/meshctl-XXXXXX", tmp && *tmp ? tmp : "/tmp");
	if (!mkdtemp(x->tmp)) {
		int rc = mesh_fail(err, -errno, "%s", x->tmp);
		free(x->tmp);
		x->tmp = NULL;
		return rc;
	}
	CLEAN_FREE char *file = xasprintf("%s/" OWN_FILE, x->tmp), *list = xasprintf("%s/.dockerignore", x->tmp);
	buf_put(&ignore, ignored->data, ignored->len);
	buf_puts(&ignore, "\n" OWN_FILE "\n");
	if (!ignored->len)
		buf_puts(&ignore, ".dockerignore\n");
	int rc = fs_write(file, text, len, 0600, FS_CACHED, err);
	if (!rc)
		rc = fs_write(list, ignore.data, ignore.len, 0600, FS_CACHED, err);
	buf_fini(&ignore);
	x->file = xstrdup(OWN_FILE);
	return rc;
}

/* Finds the Dockerfile: in the file's text, in the context, or elsewhere. */
static int find_file(struct context *x, const json_t *build, const struct buf *ignored, struct mesh_err *err)
{
	const char *text = js(build, "dockerfile_inline"),
		   *name = *js(build, "dockerfile") ? js(build, "dockerfile") : "Dockerfile";
	CLEAN_FREE char *path = *name == '/' ? xstrdup(name) : xasprintf("%s/%s", x->dir, name);
	char *real = NULL, *dir = NULL;
	struct buf b = { 0 };
	int rc = 0;

	if (*text)
		return add_file(x, text, strlen(text), ignored, err);
	real = realpath(path, NULL);
	dir = realpath(x->dir, NULL);
	size_t n = dir ? strlen(dir) : 0;
	if (!real || !dir)
		rc = mesh_fail(err, -errno, "%.300s", dir ? path : x->dir);
	else if (!strncmp(real, dir, n) && real[n] == '/')
		x->file = xstrdup(real + n + 1);
	else if ((rc = fs_read(real, 1 << 20, &b, err)) == 0)
		rc = add_file(x, (const char *)b.data, b.len, ignored, err);
	buf_fini(&b);
	free(real);
	free(dir);
	return rc;
}

static int context_open(struct context *x, const json_t *build, struct mesh_err *err)
{
	struct buf ignored = { 0 };
	struct stat st;

	x->dir = js(build, "context");
	if (*x->dir != '/')
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "the context %.200s is an address: fetch it, and name its directory in the file",
		                 x->dir);
	if (*js(build, "dockerfile") && *js(build, "dockerfile_inline"))
		return mesh_fail(err, MESH_E_INVALID, "build has both dockerfile and dockerfile_inline");
	if (stat(x->dir, &st))
		return mesh_fail(err, -errno, "%.300s", x->dir);
	if (!S_ISDIR(st.st_mode))
		return mesh_fail(err, MESH_E_INVALID, "%.300s: not a directory", x->dir);
	CLEAN_FREE char *list = xasprintf("%s/.dockerignore", x->dir);
	int rc = fs_read(list, 1 << 20, &ignored, err);
	rc = rc == -ENOENT ? 0 : rc;
	if (!rc)
		rc = text_plain_bytes(&ignored, list, err);
	if (!rc)
		rc = find_file(x, build, &ignored, err);
	if (!rc)
		read_ignored(x, buf_str(&ignored));
	buf_fini(&ignored);
	return rc;
}

static void context_close(struct context *x)
{
	if (x->tmp)
		fs_remove_tree(x->tmp);
	free(x->tmp);
	free(x->file);
	strs_clear(&x->excludes);
}

/* ---- the request ----------------------------------------------------------------------------------- */

static void add_query(struct buf *url, const char *key, const char *value)
{
	buf_printf(url, "&%s=", key);
	url_escape(url, value);
}

static void add_list(struct buf *url, const char *key, const json_t *list)
{
	json_t *v;
	size_t i;

	json_array_foreach((json_t *)list, i, v)
		add_query(url, key, json_string_value(v) ?: "");
}

static char *build_url(const json_t *build, const struct context *x, bool quiet)
{
	static const char *const texts[][2] = { { "target", "target" },
		                                { "network", "networkmode" },
		                                { "platform", "platform" } },
				 *const objects[][2] = { { "args", "buildargs" },
		                                         { "labels", "labels" },
		                                         { "cache_from", "cachefrom" } };
	struct buf url = { 0 };
	char size[32];

	buf_printf(&url, "/build?q=%d&rm=1", quiet);
	if (jb(build, "no_cache"))
		buf_puts(&url, "&nocache=1");
	if (jb(build, "pull"))
		buf_puts(&url, "&pull=1");
	add_query(&url, "t", js(build, "image"));
	add_list(&url, "t", jo(build, "tags"));
	add_list(&url, "extrahosts", jo(build, "extra_hosts"));
	add_query(&url, "dockerfile", x->file);
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		if (*js(build, texts[i][0]))
			add_query(&url, texts[i][1], js(build, texts[i][0]));
	for (size_t i = 0; i < ARRAY_SIZE(objects); i++) {
		CLEAN_FREE char *text = jo(build, objects[i][0]) ? json_line(jo(build, objects[i][0])) : NULL;
		if (text)
			add_query(&url, objects[i][1], text);
	}
	snprintf(size, sizeof(size), "%lld", (long long)ji(build, "shm_size"));
	if (ji(build, "shm_size"))
		add_query(&url, "shmsize", size);
	return buf_take_str(&url);
}

static int send_context(struct cli *c, const json_t *build, const struct context *x, struct mesh_err *err)
{
	const char *argv[2 * 1024 + 32] = { "tar",
		                            "-c",
		                            "-f",
		                            "-",
		                            "--owner=0",
		                            "--group=0",
		                            "--numeric-owner",
		                            "--wildcards",
		                            "--no-wildcards-match-slash" };
	size_t n = 9, most = x->excludes.n < 2 * 1024 ? x->excludes.n : 2 * 1024;
	bool quiet = flag_bool(c, "quiet");
	CLEAN_FREE char *url = build_url(build, x, quiet);
	int fd = -1;

	for (size_t i = 0; i < most; i++)
		argv[n++] = x->excludes.v[i];
	argv[n++] = "-C";
	argv[n++] = x->dir;
	argv[n++] = ".";
	if (x->tmp) {
		/* Of two files with one name the later one counts. */
		argv[n++] = "-C";
		argv[n++] = x->tmp;
		argv[n++] = ".dockerignore";
		argv[n++] = OWN_FILE;
	}
	pid_t pid = tar_start(argv, false, &fd, err);
	if (pid < 0)
		return pid;
	CLEAN_FREE char *auth = registry_config(), *headers = xasprintf("X-Registry-Config: %s\r\n", auth);
	struct http_request req = {
		.method = "POST", .path = url, .type = "application/x-tar", .body_fd = fd, .headers = headers
	};
	int rc = image_messages(c, &req, quiet, err);
	close(fd);
	int ended = tar_wait(pid, rc ? NULL : err);
	return rc ? rc : ended;
}

static int build_one(struct cli *c, const json_t *build, struct mesh_err *err)
{
	struct context x = { 0 };
	int rc = context_open(&x, build, err);

	if (!rc) {
		printf("Building image %s\n", js(build, "image"));
		fflush(stdout);
		rc = send_context(c, build, &x, err);
	}
	context_close(&x);
	return rc < 0 ? mesh_wrap(err, rc, "cannot build image %s", js(build, "image")) : 0;
}

static int not_built(const json_t *one, const char *place, struct mesh_err *err)
{
	if (jb(one, "build.only"))
		return mesh_fail(err, MESH_E_INVALID,
		                 "%s: service %s has no image, only build: deploy the stack with --build", place,
		                 js(one, "key"));
	fprintf(stderr, "warning: %s: services.%s.build is ignored without --build\n", place, js(one, "key"));
	return 0;
}

int stack_build(struct cli *c, json_t *plan, struct mesh_err *err)
{
	json_t *one, *before;
	size_t i, k;
	int rc = 0;

	json_array_foreach(jo(plan, "services"), i, one) {
		const json_t *build = jo(one, "build");
		CLEAN_FREE char *key = xasprintf("services.%s", js(one, "key"));
		const char *place = json_string_value(json_object_get(jo(plan, "places"), key)) ?: "";
		bool done = !build || rc;
		for (k = 0; k < i && !done; k++) { /* services may share an image */
			before = json_array_get(jo(plan, "services"), k);
			done = json_equal(jo(before, "build"), build);
		}
		if (!done && !flag_bool(c, "build"))
			rc = not_built(one, place, err);
		else if (!done && (rc = build_one(c, build, err)))
			rc = mesh_wrap(err, rc, "%s: %s", place, key);
	}
	return rc;
}
