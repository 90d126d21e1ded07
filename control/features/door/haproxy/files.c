/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/files.h"

#include <dirent.h>
#include <errno.h>

#include "base/os/fs.h"
#include "control/features/door/haproxy/config.h"
#include "control/features/door/haproxy/layout.h"
#include "control/features/door/haproxy/options.h"
#include "control/features/door/haproxy/plan.h"
#include "control/features/door/haproxy/script.h"

/* HAProxy reads the files by their group, which they get from the directory. */
#define FILE_MODE 0640
#define DIR_MODE 02750

struct writing {
	struct door_files *files;
	struct mesh_err *err;
	int rc;
	bool changed;
};

static void write_marked(struct writing *x, const char *name, const struct buf *text, const char *mark)
{
	if (x->rc || streq(map_get(&x->files->marks, name), mark))
		return;
	CLEAN_FREE char *path = xasprintf("%s/%s", x->files->dir, name);
	x->changed = true;
	x->rc = fs_write(path, text->len ? text->data : (const void *)"", text->len, FILE_MODE, FS_CACHED, x->err);
	if (!x->rc && chmod(path, FILE_MODE)) /* the umask may have taken the group's right */
		x->rc = mesh_fail(x->err, -errno, "chmod %s", path);
	free(x->rc ? map_del(&x->files->marks, name) : map_put(&x->files->marks, name, xstrdup(mark)));
}

/* Frees text. */
static void write_made(struct writing *x, const char *name, struct buf *text)
{
	char mark[DOOR_MARK_MAX];
	door_mark(text->data, text->len, mark);
	write_marked(x, name, text, mark);
	buf_fini(text);
}

static void remove_other_certs(struct door_files *f, const char *dir, const struct door_want *w)
{
	CLEAN_DIR DIR *d = opendir(dir);
	for (const struct dirent *e; d && (e = readdir(d));) {
		CLEAN_FREE char *name = xasprintf(DOOR_CERTS_DIR "/%s", e->d_name);
		if (e->d_name[0] == '.' || map_has(&w->certs, name) || map_has(&w->roots, name))
			continue;
		(void)unlinkat(dirfd(d), e->d_name, 0); /* the next change of certificates tries again */
		free(map_del(&f->marks, name));
	}
}

/* A file comes before those that name it, and the marks come last, for a process that starts meanwhile. */
int door_files_write(struct door_files *f, const struct door_want *w, unsigned cpus, char config[DOOR_MARK_MAX],
                     bool *changed, struct mesh_err *err)
{
	struct writing x = { .files = f, .err = err };
	struct buf list = { 0 }, marks = { 0 }, text = { 0 };
	CLEAN_FREE char *certs = xasprintf("%s/" DOOR_CERTS_DIR, f->dir);
	if (!f->marks.count && ((mkdir(certs, DIR_MODE) && errno != EEXIST) || chmod(certs, DIR_MODE)))
		return mesh_fail(err, -errno, "create %s", certs);

	MAP_FOREACH(&w->certs, e) {
		const struct door_pem *c = e->value;
		write_marked(&x, c->file, &c->pem.text, c->pem.mark);
		buf_printf(&list, "%s %s\n", c->file, c->names);
		buf_printf(&marks, "%s %s\n", c->file, c->pem.mark);
	}
	MAP_FOREACH(&w->roots, e) {
		buf_puts(&text, e->value);
		write_made(&x, e->key, &text);
	}
	write_made(&x, DOOR_CERTS_FILE, &list);
	if (x.changed && !x.rc)
		remove_other_certs(f, certs, w);

	char script[DOOR_MARK_MAX];
	door_script(&text);
	door_mark(text.data, text.len, script);
	write_marked(&x, DOOR_SCRIPT_FILE, &text, script);
	buf_clear(&text);

	char options[DOOR_MARK_MAX] = "";
	if (w->options) {
		door_options_script(&text);
		door_mark(text.data, text.len, options);
		write_marked(&x, DOOR_OPTIONS_FILE, &text, options);
		buf_clear(&text);
	}

	door_config_head(w, cpus, &text);
	buf_printf(&text, "\n# " DOOR_SCRIPT_FILE " %s%s\n", script, options); /* another script needs a new process */
	door_mark(text.data, text.len, config);
	door_config_backends(w, &text);
	write_marked(&x, DOOR_BANS_FILE, &w->bans.text, w->bans.mark);
	write_marked(&x, DOOR_ROUTES_FILE, &w->routes.text, w->routes.mark);
	write_made(&x, DOOR_CONFIG_FILE, &text);
	buf_printf(&marks, DOOR_MARK_CONFIG " %s\n" DOOR_ROUTES_FILE " %s\n" DOOR_BANS_FILE " %s\n", config,
	           w->routes.mark, w->bans.mark);
	write_made(&x, DOOR_MARKS_FILE, &marks);
	*changed = x.changed;
	return x.rc;
}

bool door_files_exist(const struct door_files *f)
{
	CLEAN_FREE char *path = xasprintf("%s/" DOOR_MARKS_FILE, f->dir);
	return access(path, F_OK) == 0;
}

void door_files_forget(struct door_files *f)
{
	map_free_values(&f->marks);
	f->marks = (struct map){ 0 };
}
