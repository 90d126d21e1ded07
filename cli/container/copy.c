/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl cp: copies files into and out of containers. tar creates and unpacks the archives. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text/base64.h"
#include "base/core/buf.h"
#include "base/os/io.h"
#include "cli/container/targets.h"
#include "cli/core/api.h"
#include "cli/commands.h"
#include "cli/core/show.h"
#include "cli/core/tar.h"

struct place {
	char *container; /* NULL: this machine */
	char *path;
	bool exists, directory;
};

static void place_clear(struct place *p)
{
	free(p->container);
	free(p->path);
}

/* Parses "CONTAINER:PATH". A path that begins with "/" or "." is on this machine, even if it contains a colon. */
static struct place place_read(const char *text)
{
	const char *colon = strchr(text, ':');
	if (!colon || *text == '/' || *text == '.')
		return (struct place){ .path = xstrdup(text) };
	return (struct place){ .container = xstrndup(text, (size_t)(colon - text)), .path = xstrdup(colon + 1) };
}

/* The last part of a path. "." means everything below it. */
static char *base_name(const char *path)
{
	size_t n = strlen(path);
	while (n > 1 && path[n - 1] == '/')
		n--;
	const char *slash = memrchr(path, '/', n);
	return !slash || n == 1 ? xstrndup(path, n) : xstrndup(slash + 1, (size_t)(path + n - slash - 1));
}

static char *parent_of(const char *path)
{
	size_t n = strlen(path);
	while (n > 1 && path[n - 1] == '/')
		n--;
	const char *slash = memrchr(path, '/', n);
	return !slash ? xstrdup(".") : slash == path ? xstrdup("/") : xstrndup(path, (size_t)(slash - path));
}

/* ---- what exists at the two places ---- */

static json_t *path_stat(const struct str_map *headers)
{
	const char *said = "";
	for (size_t i = 0; i < headers->n; i++)
		if (!strcasecmp(headers->v[i].key, "X-Docker-Container-Path-Stat"))
			said = headers->v[i].value;
	struct buf text = { 0 };
	base64_decode_lenient(said, &text);
	json_t *st = json_loads(buf_str(&text), 0, NULL);
	buf_fini(&text);
	return st;
}

/* Does the container exist? A missing path and a missing container both get a 404 without a text, so ask for "/". */
static int has_root(struct cli *c, const char *container, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(container);
	CLEAN_FREE char *url = xasprintf("/containers/%s/archive?path=/", name);
	struct http_request req = { .method = "HEAD", .path = url };
	json_t *none = NULL;
	int rc = api_call(c, &req, &none, err);
	json_decref(none);
	return rc == MESH_E_NOT_FOUND
	               ? mesh_fail(err, rc, "Error response from daemon: No such container: %s", container)
	               : rc;
}

/* The answer to HEAD has no text, so this asks for one. Without a text, the first error stays. */
static int explain_unavailable(struct cli *c, const char *name, struct mesh_err *err)
{
	JSON_CLEAN info = NULL;
	struct mesh_err said = { 0 };

	if (api_get(c, &info, &said, "/containers/%s/json", name) == API_UNAVAILABLE && err)
		*err = said;
	return API_UNAVAILABLE;
}

/* The same request with GET is refused with a text. */
static int explain_refusal(struct cli *c, const char *url, struct mesh_err *err)
{
	struct http_request req = { .method = "GET", .path = url };
	struct mesh_err said = { 0 };

	if (api_stream(c, &req, &said) == MESH_E_FORBIDDEN && err)
		*err = said;
	return MESH_E_FORBIDDEN;
}

static int look_inside(struct cli *c, struct place *p, bool follow, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(p->container);
	for (int links = 0; links < 2; links++) {
		CLEAN_FREE char *path = url_dup(p->path);
		CLEAN_FREE char *url = xasprintf("/containers/%s/archive?path=%s", name, path);
		struct str_map headers = { 0 };
		struct http_request req = { .method = "HEAD", .path = url, .answer = &headers };
		json_t *none = NULL;
		int rc = api_call(c, &req, &none, err);
		json_decref(none);
		JSON_CLEAN st = path_stat(&headers);
		smap_clear(&headers);
		if (rc == MESH_E_NOT_FOUND) {
			p->exists = false;
			return has_root(c, p->container, err);
		}
		if (rc == API_UNAVAILABLE)
			return explain_unavailable(c, name, err);
		if (rc == MESH_E_FORBIDDEN)
			return explain_refusal(c, url, err);
		if (rc)
			return rc;
		p->exists = true;
		p->directory = ji(st, "mode") & (int64_t)1 << 31;
		if (!follow || !*js(st, "linkTarget"))
			return 0;
		free(p->path);
		p->path = xstrdup(js(st, "linkTarget"));
	}
	return 0;
}

static int look_here(struct place *p, struct mesh_err *err)
{
	struct stat st;
	p->exists = !stat(p->path, &st) || !lstat(p->path, &st);
	p->directory = p->exists && S_ISDIR(st.st_mode);
	return p->exists || errno == ENOENT ? 0 : mesh_fail(err, -errno, "%s", p->path);
}

static int look(struct cli *c, struct place *p, bool follow, struct mesh_err *err)
{
	return p->container ? look_inside(c, p, follow, err) : look_here(p, err);
}

/* ---- the target's directory and name ---- */

/*
 * Finds the directory and the name that the copy gets. If the target is an existing directory, the copy goes into it,
 * else the target is its new name. *name ".": the contents of from go into *dir.
 */
static int plan(const struct place *from, const struct place *to, char **dir, char **name, struct mesh_err *err)
{
	CLEAN_FREE char *base = base_name(from->path);
	size_t n = strlen(to->path);
	*dir = *name = NULL;
	if (!from->exists)
		return mesh_fail(err, MESH_E_NOT_FOUND, "%s%s%s: no such file or directory",
		                 from->container ? from->container : "", from->container ? ":" : "", from->path);
	if (to->exists && to->directory) {
		*dir = xstrdup(to->path);
		*name = xstrdup(!strcmp(base, "..") || !strcmp(base, "/") ? "." : base);
		return 0;
	}
	if (to->exists && from->directory)
		return mesh_fail(err, MESH_E_INVALID, "cannot copy the directory %s over the file %s", from->path,
		                 to->path);
	if (!to->exists && !from->directory && n && to->path[n - 1] == '/')
		return mesh_fail(err, MESH_E_NOT_FOUND, "%s: no such directory", to->path);
	*dir = parent_of(to->path);
	*name = base_name(to->path);
	return 0;
}

/* tar's option that replaces the first part of each name, from, by to. Targets of symbolic links stay. */
static char *renaming(const char *from, const char *to)
{
	struct buf b = { 0 };
	buf_puts(&b, "--transform=s/^");
	for (const char *p = from; *p; p++)
		buf_printf(&b, "%s%c", strchr("\\.[]*^$/", *p) ? "\\" : "", *p);
	buf_puts(&b, "/");
	for (const char *p = to; *p; p++)
		buf_printf(&b, "%s%c", strchr("\\&/", *p) ? "\\" : "", *p);
	buf_puts(&b, "/rSh");
	return buf_take_str(&b);
}

/* ---- from a container ---- */

static int pour(struct cli *c, int fd, struct mesh_err *err)
{
	struct buf b = { 0 };
	int rc;
	while ((rc = http_read(c->http, &b, err)) > 0) {
		if ((rc = write_all(fd, b.data, b.len))) {
			buf_fini(&b);
			return mesh_fail(err, rc, "writing");
		}
		buf_clear(&b);
	}
	buf_fini(&b);
	return rc;
}

static int ask_archive(struct cli *c, const struct place *from, struct mesh_err *err)
{
	CLEAN_FREE char *container = url_dup(from->container);
	CLEAN_FREE char *path = url_dup(from->path);
	CLEAN_FREE char *url = xasprintf("/containers/%s/archive?path=%s", container, path);
	struct http_request req = { .method = "GET", .path = url };
	return api_stream(c, &req, err);
}

static int copy_out(struct cli *c, struct place *from, struct place *to, struct mesh_err *err)
{
	char *dir = NULL, *name = NULL;
	int fd = -1, rc = look(c, from, flag_bool(c, "follow-link"), err);
	if (!rc && strcmp(to->path, "-"))
		rc = look(c, to, false, err);
	if (!rc && !strcmp(to->path, "-")) {
		rc = ask_archive(c, from, err);
		return rc ? rc : pour(c, 1, err);
	}
	if (!rc)
		rc = plan(from, to, &dir, &name, err);
	if (!rc)
		rc = ask_archive(c, from, err);
	if (!rc) {
		CLEAN_FREE char *base = base_name(from->path);
		CLEAN_FREE char *rename = renaming(strcmp(base, "/") ? base : "", strcmp(base, "/") ? name : "./");
		const char *argv[] = {
			"tar", "-x", "-p", "-P",   "-f",
			"-",   "-C", dir,  rename, flag_bool(c, "archive") ? "--same-owner" : "--no-same-owner",
			NULL
		};
		pid_t pid = tar_start(argv, true, &fd, err);
		rc = pid < 0 ? pid : pour(c, fd, err);
		if (pid > 0) {
			close(fd);
			int ended = tar_wait(pid, rc ? NULL : err);
			rc = rc ? rc : ended;
		}
	}
	free(dir);
	free(name);
	return rc;
}

/* ---- into a container ---- */

static int send_archive(struct cli *c, const struct place *to, const char *dir, int fd, struct mesh_err *err)
{
	CLEAN_FREE char *container = url_dup(to->container);
	CLEAN_FREE char *path = url_dup(dir);
	CLEAN_FREE char *url = xasprintf("/containers/%s/archive?path=%s&noOverwriteDirNonDir=true%s", container, path,
	                                 flag_bool(c, "archive") ? "&copyUIDGID=true" : "");
	struct http_request req = { .method = "PUT", .path = url, .type = "application/x-tar", .body_fd = fd };
	json_t *none = NULL;
	int rc = api_call(c, &req, &none, err);
	json_decref(none);
	return rc;
}

static int copy_in(struct cli *c, struct place *from, struct place *to, struct mesh_err *err)
{
	char *dir = NULL, *name = NULL;
	int rc = look(c, to, true, err);
	if (!rc && !strcmp(from->path, "-")) {
		if (!to->exists || !to->directory)
			return mesh_fail(err, MESH_E_INVALID, "destination \"%s:%s\" must be a directory",
			                 to->container, to->path);
		int in = dup(0); /* body_fd 0 means "none" */
		rc = in < 0 ? mesh_fail(err, -errno, "standard input") : send_archive(c, to, to->path, in, err);
		close(in);
		return rc;
	}
	if (!rc)
		rc = look(c, from, false, err);
	if (!rc)
		rc = plan(from, to, &dir, &name, err);
	if (!rc) {
		int fd = -1;
		char *real = flag_bool(c, "follow-link") ? realpath(from->path, NULL) : NULL;
		const char *source = real ? real : from->path;
		CLEAN_FREE char *base = base_name(source);
		CLEAN_FREE char *parent = parent_of(source);
		CLEAN_FREE char *rename = renaming(strcmp(base, "/") ? base : "", strcmp(base, "/") ? name : "./");
		const char *argv[] = { "tar", "-c", "-P", "--numeric-owner", "-f", "-", "-C", parent, rename,
			               "--",  base, NULL };
		pid_t pid = tar_start(argv, false, &fd, err);
		rc = pid < 0 ? pid : send_archive(c, to, dir, fd, err);
		if (pid > 0) {
			close(fd);
			int ended = tar_wait(pid, rc ? NULL : err);
			rc = rc ? rc : ended;
		}
		free(real);
	}
	free(dir);
	free(name);
	return rc;
}

/* ---- services and stacks ---- */

static int refuse_several(const char *name, const json_t *tasks, struct mesh_err *err)
{
	constexpr size_t named_max = 8;
	CLEAN_BUF struct buf names = { 0 };
	size_t n = json_array_size(tasks);

	for (size_t i = 0; i < n && i < named_max; i++)
		buf_printf(&names, "%s%s", i ? ", " : "", js(json_array_get(tasks, i), "Name"));
	return mesh_fail(err, MESH_E_CONFLICT, "%s has %zu tasks, so nothing was copied. Name one of them: %s%s", name,
	                 n, buf_str(&names), n > named_max ? ", ..." : "");
}

/* Any replica may be read. To write only one of them would make them differ. */
static int choose_task(struct cli *c, struct place *p, bool reads, struct mesh_err *err)
{
	JSON_CLEAN tasks = NULL;
	struct target target;
	int rc = target_find(c, p->container, &target, err);
	if (rc || (!target.is_service && !target.is_stack))
		return rc;

	rc = target_containers(c, p->container, target, &tasks, err);
	if (rc)
		return rc;

	size_t n = json_array_size(tasks);
	const json_t *first = json_array_get(tasks, 0);
	if (!n)
		return mesh_fail(err, MESH_E_CONFLICT, "%s has no running task. To see why: meshctl why %s",
		                 p->container, p->container);
	if (n > 1 && (!reads || target.is_stack))
		return refuse_several(p->container, tasks, err);
	if (n > 1)
		fprintf(stderr, "Using %s, one of %zu tasks.\n", js(first, "Name"), n);

	str_set(&p->container, js(first, "ID"));
	return 0;
}

static int copy(struct cli *c, struct place *from, struct place *to, struct mesh_err *err)
{
	bool reads = from->container;
	int rc = choose_task(c, reads ? from : to, reads, err);
	if (rc)
		return rc;
	return reads ? copy_out(c, from, to, err) : copy_in(c, from, to, err);
}

static int run_cp(struct cli *c, struct mesh_err *err)
{
	struct place from = place_read(c->args[0]), to = place_read(c->args[1]);
	int rc;
	if (from.container && to.container)
		rc = mesh_fail(err, MESH_E_USAGE, "copying between containers is not supported");
	else if (!from.container && !to.container)
		rc = mesh_fail(err, MESH_E_USAGE, "must specify at least one container source");
	else if (!*from.path || !*to.path)
		rc = mesh_fail(err, MESH_E_USAGE, "the path in a container must not be empty");
	else
		rc = copy(c, &from, &to, err);
	place_clear(&from);
	place_clear(&to);
	return rc;
}

static const struct flag cp_flags[] = {
	{ "archive", 'a', F_BOOL, NULL, NULL, "Archive mode (copy all uid/gid information)" },
	{ "follow-link", 'L', F_BOOL, NULL, NULL, "Always follow symbol link in SRC_PATH" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Accepted without effect: there is no progress output" },
};

const struct command cmd_cp = {
	.name = "cp",
	.usage = "CONTAINER:SRC_PATH DEST_PATH|-\n\tmeshctl cp [OPTIONS] SRC_PATH|- CONTAINER:DEST_PATH",
	.summary = "Copy files between a container and this machine",
	.more = "A manager also finds tasks of other nodes, by the name or id that service ps prints.\n"
		"A service or a stack stands for its only running task. Of several replicas, the first is read.\n"
		"\"-\" stands for a tar archive on standard output or input.",
	FLAGS(cp_flags),
	.run = run_cp,
	.min = 2,
	.max = 2,
	.comp = "container",
	.example = "  meshctl cp web.1:/var/log/app.log .\n"
		   "  meshctl cp dump.sql db.1:/tmp/",
};
