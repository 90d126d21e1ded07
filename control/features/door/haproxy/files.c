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

/* A writer keeps its first error in rc, and skips all files after it. */
struct writer {
	struct door_files *files;
	struct mesh_err *err;
	int rc;
	bool changed;
};

static int write_file(const char *dir, const char *name, const struct buf *text, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, name);
	const void *data = text->len ? text->data : (const void *)"";
	int rc = fs_write(path, data, text->len, FILE_MODE, FS_CACHED, err);
	if (rc)
		return rc;

	if (chmod(path, FILE_MODE)) /* The umask may have taken the group's right to read. */
		return mesh_fail(err, -errno, "chmod %s", path);
	return 0;
}

/* Writes a file, unless it was last written with this mark. */
static void write_marked(struct writer *wr, const char *name, const struct buf *text, const char *mark)
{
	struct map *marks = &wr->files->marks;
	if (wr->rc || streq(map_get(marks, name), mark))
		return;

	wr->changed = true;
	wr->rc = write_file(wr->files->dir, name, text, wr->err);
	if (wr->rc)
		free(map_del(marks, name));
	else
		free(map_put(marks, name, xstrdup(mark)));
}

static void write_text(struct writer *wr, const char *name, const struct buf *text)
{
	char mark[DOOR_MARK_MAX];
	door_mark(text->data, text->len, mark);
	write_marked(wr, name, text, mark);
}

static int make_certs_dir(const char *dir, struct mesh_err *err)
{
	if (mkdir(dir, DIR_MODE) && errno != EEXIST)
		return mesh_fail(err, -errno, "create %s", dir);
	if (chmod(dir, DIR_MODE))
		return mesh_fail(err, -errno, "create %s", dir);
	return 0;
}

static void remove_other_certs(struct door_files *f, const char *dir, const struct door_want *w)
{
	CLEAN_DIR DIR *d = opendir(dir);
	if (!d)
		return;

	for (const struct dirent *e = readdir(d); e; e = readdir(d)) {
		CLEAN_FREE char *name = xasprintf(DOOR_CERTS_DIR "/%s", e->d_name);
		if (e->d_name[0] == '.' || map_has(&w->certs, name) || map_has(&w->roots, name))
			continue;

		(void)unlinkat(dirfd(d), e->d_name, 0); /* The next change of certificates tries again. */
		free(map_del(&f->marks, name));
	}
}

static void write_certs(struct writer *wr, const struct door_want *w)
{
	CLEAN_BUF struct buf list = { 0 };
	MAP_FOREACH(&w->certs, e) {
		const struct door_pem *c = e->value;
		write_marked(wr, c->file, &c->pem.text, c->pem.mark);
		buf_printf(&list, "%s %s\n", c->file, c->names);
	}

	MAP_FOREACH(&w->roots, e) {
		CLEAN_BUF struct buf pem = { 0 };
		buf_puts(&pem, e->value);
		write_text(wr, e->key, &pem);
	}

	write_text(wr, DOOR_CERTS_FILE, &list);
}

static void write_script(struct writer *wr, const char *name, void (*generate)(struct buf *out),
                         char mark[DOOR_MARK_MAX])
{
	CLEAN_BUF struct buf text = { 0 };
	generate(&text);
	door_mark(text.data, text.len, mark);
	write_marked(wr, name, &text, mark);
}

/* Writes the configuration, and the scripts and maps that it names. config gets the mark of its head. */
static void write_config(struct writer *wr, const struct door_want *w, unsigned cpus, char config[DOOR_MARK_MAX])
{
	char script_mark[DOOR_MARK_MAX];
	char options_mark[DOOR_MARK_MAX] = "";
	write_script(wr, DOOR_SCRIPT_FILE, door_script, script_mark);
	if (w->options)
		write_script(wr, DOOR_OPTIONS_FILE, door_options_script, options_mark);

	/* The head has the marks of the scripts, because a changed script needs a new process. */
	CLEAN_BUF struct buf text = { 0 };
	door_config_head(w, cpus, &text);
	buf_printf(&text, "\n# " DOOR_SCRIPT_FILE " %s%s\n", script_mark, options_mark);
	door_mark(text.data, text.len, config);
	door_config_backends(w, &text);

	write_marked(wr, DOOR_BANS_FILE, &w->bans.text, w->bans.mark);
	write_marked(wr, DOOR_ROUTES_FILE, &w->routes.text, w->routes.mark);
	write_text(wr, DOOR_CONFIG_FILE, &text);
}

static void put_first_servers(struct buf *marks, const struct door_want *w)
{
	MAP_FOREACH(&w->backends, e) {
		const struct door_backend *b = e->value;
		VEC_EACH(&b->servers, const struct door_server, s)
			if (s->first)
				buf_printf(marks, "%s %s\n", b->name, s->name);
	}
}

static void write_marks(struct writer *wr, const struct door_want *w, const char *config)
{
	CLEAN_BUF struct buf marks = { 0 };
	MAP_FOREACH(&w->certs, e) {
		const struct door_pem *c = e->value;
		buf_printf(&marks, "%s %s\n", c->file, c->pem.mark);
	}
	buf_printf(&marks, DOOR_MARK_CONFIG " %s\n" DOOR_ROUTES_FILE " %s\n" DOOR_BANS_FILE " %s\n", config,
	           w->routes.mark, w->bans.mark);
	put_first_servers(&marks, w);

	write_text(wr, DOOR_MARKS_FILE, &marks);
}

/* A file comes before those that name it, and the marks come last, for a process that starts meanwhile. */
int door_files_write(struct door_files *f, const struct door_want *w, unsigned cpus, char config[DOOR_MARK_MAX],
                     bool *changed, struct mesh_err *err)
{
	CLEAN_FREE char *certs_dir = xasprintf("%s/" DOOR_CERTS_DIR, f->dir);
	if (!f->marks.count) {
		int rc = make_certs_dir(certs_dir, err);
		if (rc)
			return rc;
	}

	struct writer wr = { .files = f, .err = err };
	write_certs(&wr, w);
	if (wr.changed && !wr.rc)
		remove_other_certs(f, certs_dir, w);

	write_config(&wr, w, cpus, config);
	write_marks(&wr, w, config);

	*changed = wr.changed;
	return wr.rc;
}

bool door_files_exist(const struct door_files *f)
{
	CLEAN_FREE char *path = xasprintf("%s/" DOOR_MARKS_FILE, f->dir);
	return access(path, F_OK) == 0;
}

void door_files_forget(struct door_files *f)
{
	map_free_values(&f->marks);
}
