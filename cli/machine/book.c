/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/book.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>

#include "base/os/fs.h"
#include "base/core/map.h"
#include "cli/core/api.h"

#define BOOK_MAX (4u << 20)

char *book_path(const char *name)
{
	const char *config = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");

	if (config && *config)
		return xasprintf("%s/mesh/%s", config, name);
	return xasprintf("%s/.config/mesh/%s", home && *home ? home : "/root", name);
}

int book_read(json_t **out, struct mesh_err *err)
{
	CLEAN_FREE char *path = book_path("machines.json");
	struct buf text = { 0 };
	json_error_t je;
	int rc = fs_read(path, BOOK_MAX, &text, err);

	if (rc == -ENOENT) {
		*out = json_array();
		return 0;
	}
	JSON_CLEAN all = rc ? NULL : json_loadb((char *)text.data, text.len, 0, &je);
	buf_fini(&text);
	if (rc)
		return rc;
	if (!json_is_array(jo(all, "Machines")))
		return mesh_fail(err, MESH_E_CORRUPT,
		                 "%s is no list of machines; remove it, then `meshctl machine add` again", path);
	*out = json_incref(jo(all, "Machines"));
	return 0;
}

/* Providers reuse addresses, so a created machine is never told by its target. */
static bool same(const json_t *a, const json_t *b)
{
	if (*js(a, "Token") && *js(b, "Token"))
		return streq(js(a, "Token"), js(b, "Token"));
	return (*js(a, "NodeID") && streq(js(a, "NodeID"), js(b, "NodeID"))) ||
	       (!*js(a, "Token") && !*js(b, "Token") && streq(js(a, "Target"), js(b, "Target")));
}

/* Removes the machines that are the same as old, and adds fresh, which may be NULL and inherits their other fields. */
static int change(const json_t *old, json_t *fresh, struct mesh_err *err)
{
	CLEAN_FREE char *dir = book_path("");
	CLEAN_FREE char *path = book_path("machines.json");
	CLEAN_FREE char *lock_path = book_path("lock");
	JSON_CLEAN list = NULL;
	int rc = fs_make_dirs(dir, 0700, err);

	if (rc)
		return rc;
	CLEAN_CLOSE int lock = open(lock_path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (lock < 0 || flock(lock, LOCK_EX))
		return mesh_fail(err, -errno, "cannot lock %s", lock_path);
	rc = book_read(&list, err);
	if (rc)
		return rc;
	for (size_t i = json_array_size(list); i > 0; i--)
		if (same(json_array_get(list, i - 1), old)) {
			json_object_update_missing(fresh, json_array_get(list, i - 1));
			json_array_remove(list, i - 1);
		}
	if (fresh)
		json_array_append(list, fresh);
	JSON_CLEAN all = json_pack("{s:O}", "Machines", list);
	CLEAN_FREE char *text = json_dumps(all, JSON_INDENT(2));
	return fs_write(path, text, strlen(text), 0600, FS_SYNC, err);
}

int book_put(const json_t *machine, struct mesh_err *err)
{
	JSON_CLEAN fresh = json_deep_copy(machine);

	json_object_del(fresh, "Seen");
	return change(machine, fresh, err);
}

int book_forget(const char *node, struct mesh_err *err)
{
	JSON_CLEAN old = json_pack("{s:s,s:s}", "NodeID", node, "Target", "-");

	return change(old, NULL, err);
}

int book_remove(const json_t *machine, struct mesh_err *err)
{
	return change(machine, NULL, err);
}

const json_t *book_find(const json_t *machines, const char *word)
{
	const json_t *found = NULL, *m;
	size_t i, n = 0;

	json_array_foreach((json_t *)machines, i, m) {
		const char *target = js(m, "Target"), *at = strrchr(target, '@');
		if (strcmp(word, js(m, "Name")) && strcmp(word, js(m, "NodeID")) && strcmp(word, target) &&
		    strcmp(word, js(m, "ID")) && strcmp(word, at ? at + 1 : target))
			continue;
		found = m;
		n++;
	}
	return n == 1 && *word ? found : NULL;
}

void book_share(struct remote *r)
{
	struct mesh_err ignored;
	struct buf key = { 0 };

	if (!*r->target || remote_is_local(r))
		return;
	buf_puts(&key, r->target);
	for (size_t i = 0; i < r->options.n; i++)
		buf_printf(&key, "\n%s", r->options.v[i]);
	/* The path of a socket has at most 107 bytes, and ssh adds 17. It also reads spaces, quotes and % in it. */
	CLEAN_FREE char *name = xasprintf("ssh-%08x-%d", hash32(key.data, key.len), (int)getpid());
	CLEAN_FREE char *dir = book_path("");
	char *path = book_path(name);
	buf_fini(&key);
	if (strlen(path) < 90 && !strpbrk(path, " %\"'\\") && !fs_make_dirs(dir, 0700, &ignored))
		r->socket = TAKE(path);
	free(path);
}

void book_remote(const json_t *machine, bool single, struct remote *out)
{
	*out = (struct remote){ .target = xstrdup(js(machine, "Target")) };
	EACH(o, jo(machine, "Options"))
		strs_add(&out->options, json_string_value(o) ?: "");
	if (!single)
		book_share(out);
}
