/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/checkout/repository.h"

#include <ctype.h>
#include <errno.h>

#include "base/core/mem.h"
#include "base/text/base64.h"
#include "base/text/path.h"
#include "cli/core/api.h"
#include "cli/stack/checkout/beneath.h"

#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-/"

const char *repository_path(const struct repository *r, const char *path)
{
	const char *rest = path_below(path, r->root);

	if (!rest)
		return path;
	rest += strspn(rest, "/");
	return *rest ? rest : ".";
}

/* An existing secret may have other contents, so the advice names a new one. */
static char *unused_secret_name(const struct repository *r, const char *wish)
{
	JSON_CLEAN secrets = NULL;
	char *name = xstrdup(wish);

	if (api_get(r->cli, &secrets, NULL, "/secrets"))
		return name;
	for (unsigned n = 2; list_find(secrets, "Spec.Name", name); n++) {
		free(name);
		name = xasprintf("%.58s-%u", wish, n);
	}
	return name;
}

/* The commands that take a file from a secret. A path that a shell would read differently is left to the user. */
static char *secret_commands(const struct repository *r, const char *path)
{
	const char *file = path[strspn(path, PLAIN)] || *path == '-' || strlen(path) > 100 ? "FILE" : path;
	CLEAN_BUF struct buf name = { 0 };

	/* With a hyphen, it is not the name of one of the stack's own secrets. */
	buf_puts(&name, r->stack);
	for (const char *c = file; *c && name.len < 63; c++) {
		if (isalnum((unsigned char)*c) && (c == file || !isalnum((unsigned char)c[-1])))
			buf_puts(&name, "-");
		if (isalnum((unsigned char)*c))
			buf_put(&name, c, 1);
	}
	CLEAN_FREE char *unused = unused_secret_name(r, buf_str(&name));
	return xasprintf("meshctl secret create %1$s %2$s && meshctl stack follow --file-secret %2$s=%1$s %3$s", unused,
	                 file, r->stack);
}

int repository_read(void *arg, const char *path, size_t max, struct buf *out, struct mesh_err *err)
{
	struct repository *r = arg;
	CLEAN_FREE char *clean = path_clean(repository_path(r, path));
	const char *coded = json_string_value(json_object_get(r->contents, clean));

	if (coded) { /* a secret is smaller than any max */
		strs_add_once(&r->used, clean);
		base64_decode_lenient(coded, out);
		return 0;
	}
	int rc = beneath_read(r->checkout, repository_path(r, path), max, out, err);
	if (rc != -ENOENT || !err)
		return rc;
	CLEAN_FREE char *commands = secret_commands(r, clean);
	*err = (struct mesh_err){ .code = rc }; /* mesh_fail would add the text of ENOENT to the commands */
	snprintf(err->msg, sizeof(err->msg), "%.100s is not in the repository. Commit it, or keep it in a secret: %s",
	         clean, commands);
	return rc;
}

static void add_secrets(struct repository *r, const char *path, json_t *answer)
{
	const char *file;
	json_t *name;

	jset(answer, "Secrets", json_object());
	json_object_foreach((json_t *)r->secrets, file, name) {
		CLEAN_FREE char *whole = xasprintf("%s/%s", r->root, file);
		if (!path_below(whole, path))
			continue;
		strs_add_once(&r->used, file);
		json_object_set(jo(answer, "Secrets"), path_below(whole, path), name);
	}
}

int repository_ship(void *arg, const char *stack, const char *path, bool, json_t **out, struct mesh_err *err)
{
	struct repository *r = arg;
	CLEAN_FREE char *clean = path_clean(path);
	const char *inside = repository_path(r, clean);
	struct mesh_err why = { 0 };

	*out = json_object();
	add_secrets(r, clean, *out);
	if (json_object_get(r->secrets, inside))
		return 0;
	CLEAN_CLOSE int fd = beneath_open(r->checkout, inside, &why);
	if (fd >= 0)
		return pack_add(&r->pack, &(struct pack_source){ stack, inside, fd }, *out, err);
	if (fd != -ENOENT)
		return mesh_fail(err, MESH_E_INVALID, "%s", why.msg);
	CLEAN_FREE char *commands = secret_commands(r, inside);
	if (!json_object_size(jo(*out, "Secrets")))
		jset(*out, "Warning",
		     json_sprintf("%s is not in the repository, so it counts as a folder for data. If it is a file: %s",
		                  inside, commands));
	return 0;
}

void repository_warn_of_unused(const struct repository *r, struct str_list *warnings)
{
	const char *file;
	json_t *name;

	json_object_foreach((json_t *)r->secrets, file, name)
		if (!strs_has(&r->used, file))
			strs_addf(warnings,
			          "nothing reads or mounts --file-secret %s=%s. If it has variables for the stack "
			          "file, add --env-file %s, and repeat any other --env-file",
			          file, js(name, ""), file);
}

/* The loader asks only for what was not shipped. Whether a node has it, the leader cannot know. */
bool repository_lacks(void *, const char *)
{
	return true;
}
