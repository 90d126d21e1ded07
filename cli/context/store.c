/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/context/store.h"

#include <errno.h>
#include <glob.h>

#include "base/os/fs.h"
#include "base/core/sha256.h"
#include "cli/core/docker_config.h"
#include "cli/core/show.h"
#include "cli/core/tls.h"

#define FILE_MAX_BYTES (1u << 20)
#define LOCAL_SOCKET "/run/mesh/mesh.sock"
#define LOCAL_STATE "/var/lib/mesh/format"
#define CHOSEN "contexts/meshctl"

const char *const context_files[CONTEXT_FILES] = { "ca.pem", "cert.pem", "key.pem" };

static const char *variable(const char *name)
{
	const char *value = getenv(name);

	return value && *value ? value : NULL;
}

static const char *default_host(void)
{
	return variable("MESH_HOST") ?: variable("DOCKER_HOST") ?: "unix://" LOCAL_SOCKET;
}

static json_t *default_meta(void)
{
	return json_pack("{s:s,s:{},s:{s:{s:o?,s:b}}}", "Name", CONTEXT_DEFAULT, "Metadata", "Endpoints", "docker",
	                 "Host", json_string(default_host()), "SkipTLSVerify", 0);
}

void context_fini(struct context *x)
{
	json_decref(TAKE(x->meta));
	for (size_t i = 0; i < CONTEXT_FILES; i++) {
		mesh_wipe(x->files[i].data, x->files[i].len);
		buf_fini(&x->files[i]);
	}
}

char *context_dir(const char *name, const char *part)
{
	char digest[72];

	sha256_text(name, strlen(name), digest);
	CLEAN_FREE char *below = xasprintf("contexts/%s/%s", part, digest + strlen("sha256:"));
	return docker_config_path(below);
}

static char *files_dir(const char *name)
{
	CLEAN_FREE char *dir = context_dir(name, "tls");

	return xasprintf("%s/docker", dir);
}

static int read_meta(const char *path, json_t **out, struct mesh_err *err)
{
	struct buf text = { 0 };
	int rc = fs_read(path, FILE_MAX_BYTES, &text, err);

	*out = rc ? NULL : json_loads(buf_str(&text), 0, NULL);
	buf_fini(&text);
	if (rc || *js(*out, "Name"))
		return rc;
	json_decref(TAKE(*out));
	return mesh_fail(err, MESH_E_CORRUPT, "%s does not describe a context", path);
}

static int read_files(const char *dir, struct context *x, struct mesh_err *err)
{
	for (size_t i = 0; i < CONTEXT_FILES; i++) {
		CLEAN_FREE char *path = xasprintf("%s/%s", dir, context_files[i]);
		int rc = fs_read(path, FILE_MAX_BYTES, &x->files[i], err);
		if (rc && rc != -ENOENT)
			return rc;
	}
	return 0;
}

int context_read(const char *name, struct context *out, struct mesh_err *err)
{
	CLEAN_FREE char *dir = context_dir(name, "meta"), *path = xasprintf("%s/meta.json", dir);
	CLEAN_FREE char *files = streq(name, CONTEXT_DEFAULT) ? tls_default_dir() : files_dir(name);

	if (streq(name, CONTEXT_DEFAULT)) {
		out->meta = default_meta();
		return variable("DOCKER_TLS_VERIFY") ? read_files(files, out, err) : 0;
	}
	int rc = read_meta(path, &out->meta, err);
	if (rc == -ENOENT)
		return mesh_fail(err, MESH_E_NOT_FOUND, "there is no context \"%s\": see 'meshctl context ls'", name);
	return rc ? rc : read_files(files, out, err);
}

static int write_file(const char *dir, const char *name, const struct buf *text, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, name);

	if (!text->len)
		return unlink(path) && errno != ENOENT ? mesh_fail(err, -errno, "%s", path) : 0;
	int rc = fs_make_dirs(dir, 0700, err);
	return rc ? rc : fs_write(path, text->data, text->len, 0600, FS_SYNC, err);
}

int context_write(const struct context *x, struct mesh_err *err)
{
	const char *name = js(x->meta, "Name");
	CLEAN_FREE char *top = docker_config_path(""), *dir = context_dir(name, "meta"), *files = files_dir(name);
	struct buf text = { 0 };
	int rc = fs_make_dirs(top, 0700, err);

	for (size_t i = 0; i < CONTEXT_FILES && !rc; i++)
		rc = write_file(files, context_files[i], &x->files[i], err);
	json_put(&text, x->meta, 0, false, false);
	if (!rc)
		rc = write_file(dir, "meta.json", &text, err);
	buf_fini(&text);
	return rc;
}

int context_remove(const char *name, struct mesh_err *err)
{
	CLEAN_FREE char *meta = context_dir(name, "meta"), *tls = context_dir(name, "tls");

	if (access(meta, F_OK))
		return mesh_fail(err, MESH_E_NOT_FOUND, "there is no context \"%s\"", name);
	fs_remove_tree(tls);
	fs_remove_tree(meta);
	return access(meta, F_OK) && access(tls, F_OK)
	               ? 0
	               : mesh_fail(err, MESH_E_RUNTIME, "cannot remove all of %s and %s", meta, tls);
}

json_t *context_list(void)
{
	CLEAN_FREE char *pattern = docker_config_path("contexts/meta/*/meta.json");
	json_t *all = json_array(), *meta;
	glob_t found = { 0 };

	(void)glob(pattern, 0, NULL, &found); /* without a match, found stays empty */
	for (size_t i = 0; i < found.gl_pathc; i++) {
		struct mesh_err why = { 0 };
		if (read_meta(found.gl_pathv[i], &meta, &why) == 0)
			json_array_append_new(all, meta);
		else
			fprintf(stderr, "WARNING: %s\n", why.msg);
	}
	globfree(&found);
	sort_rows(all, "Name");
	json_array_insert_new(all, 0, default_meta());
	return all;
}

const char *context_overridden(void)
{
	static const char *const names[] = { "MESH_HOST", "DOCKER_HOST", "DOCKER_CONTEXT" };

	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		if (variable(names[i]))
			return names[i];
	return NULL;
}

int context_note_choice(const char *name, struct mesh_err *err)
{
	CLEAN_FREE char *path = docker_config_path(CHOSEN);

	if (streq(name, CONTEXT_DEFAULT))
		return unlink(path) && errno != ENOENT ? mesh_fail(err, -errno, "%s", path) : 0;
	return fs_write(path, name, strlen(name), 0644, FS_CACHED, err);
}

/* On a node, docker's client may have been sent to another engine, which must not get this cluster's commands. */
static bool is_followed(const char *name)
{
	CLEAN_FREE char *path = docker_config_path(CHOSEN);
	struct buf chosen = { 0 };
	bool ours = !fs_read(path, FILE_MAX_BYTES, &chosen, NULL) && streq(buf_str(&chosen), name);

	buf_fini(&chosen);
	return ours || (access(LOCAL_SOCKET, F_OK) && access(LOCAL_STATE, F_OK));
}

char *context_current(const struct cli *c)
{
	const char *by = context_overridden();

	if (c->context)
		return xstrdup(c->context);
	if (by)
		return xstrdup(streq(by, "DOCKER_CONTEXT") ? variable(by) : CONTEXT_DEFAULT);
	JSON_CLEAN config = docker_config_read();
	const char *name = js(config, "currentContext");
	return xstrdup(*name && is_followed(name) ? name : CONTEXT_DEFAULT);
}

int context_apply(struct cli *c, struct mesh_err *err)
{
	if (c->host)
		return c->context ? mesh_fail(err, MESH_E_USAGE, "--host and --context exclude each other") : 0;
	CLEAN_FREE char *name = context_current(c), *files = files_dir(name);
	struct context x = { 0 };

	if (streq(name, CONTEXT_DEFAULT)) {
		c->host = xstrdup(default_host());
		return 0;
	}
	int rc = context_read(name, &x, err);
	if (!rc && !*js(x.meta, CONTEXT_HOST))
		rc = mesh_fail(err, MESH_E_INVALID, "the context \"%s\" names no daemon", name);
	bool verify = !jb(x.meta, CONTEXT_SKIP_VERIFY);
	/* No other daemon may get the commands that are meant for a context that cannot be read. */
	c->host = rc ? xasprintf("context:%s", name) : xstrdup(js(x.meta, CONTEXT_HOST));
	tls_use(x.files[0].len || x.files[1].len || !verify ? files : NULL, verify);
	context_fini(&x);
	return rc;
}
