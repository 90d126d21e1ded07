/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/logs/access.h"

#include <sys/utsname.h>

#include "base/os/clock.h"
#include "base/os/fs.h"
#include "base/os/log.h"
#include "control/agent/logs/folders.h"
#include "control/agent/logs/sender.h"
#include "control/helpers/shared/logw.h"

#define NAME "mesh-door"
#define WAITING_MAX (16u << 20) /* bytes that wait for the disk */

struct access_log {
	struct agent *a;
	struct md_driver *driver; /* NULL: there is no log */
	bool known;               /* driver has been given */
	bool closed, warned;
	char id[65];
	char *file;
	struct buf waiting;
	/* The thread has these while writing is not empty. */
	struct buf writing;
	struct logw_conf conf;
	struct logw_loss loss;
	struct work w;
};

static void flush(struct access_log *l);

static void write_run(struct work *w)
{
	struct access_log *l = CONTAINER_OF(w, struct access_log, w);
	CLEAN_FREE struct logw *out = xrealloc(NULL, sizeof(*out));
	logw_open(out, &l->conf);
	out->loss = l->loss;
	logw_put(out, 0, (const char *)l->writing.data, l->writing.len, clock_wall_ns());
	logw_flush(out);
	l->conf.next = out->c.next;
	l->loss = out->loss;
	if (out->fd >= 0)
		close(out->fd);
}

static void on_written(struct work *w, int status)
{
	struct access_log *l = CONTAINER_OF(w, struct access_log, w);
	if (status)
		log_warn("lines of the access log are dropped reason=\"%s\"", mesh_code_text(status));
	buf_fini(&l->writing);
	flush(l);
}

/* Frees a closed log that has nothing left to write. */
static void flush(struct access_log *l)
{
	if (l->writing.len)
		return;
	if (l->waiting.len && l->file) {
		l->writing = l->waiting;
		l->waiting = (struct buf){ 0 };
		work_group_start(&l->a->work, &l->w, WORK_DISK, write_run, on_written);
		return;
	}
	buf_fini(&l->waiting);
	if (!l->closed)
		return;
	if (*l->id)
		log_folder_ended(l->a, l->id);
	sch_free(&md_driver_schema, l->driver);
	free(l->file);
	free(l);
}

/* The path of json-file never changes. A sender cannot change its options, so other options get another folder. */
static void choose_id(struct access_log *l)
{
	CLEAN_BUF struct buf b = { 0 };
	sch_encode(&md_driver_schema, l->driver, &b);
	snprintf(l->id, sizeof(l->id), LOG_ACCESS_ID "%032x",
	         md_log_sends(md_log_kind_of(l->driver)) ? hash32(b.data, b.len) | 1 : 0);
}

static int begin(struct access_log *l, struct mesh_err *err)
{
	SCH_LOCAL(md_driver, tagged);
	struct utsname machine;
	uname(&machine);
	choose_id(l);
	const struct md_log_source source = { .id = l->id,
		                              .name = NAME,
		                              .image = "haproxy",
		                              .image_id = "",
		                              .command = "haproxy",
		                              .hostname = machine.nodename,
		                              .created_ns = clock_wall_ns(),
		                              .labels = &(struct str_map){ 0 },
		                              .env = &(struct str_list){ 0 } };
	CLEAN_FREE char *dir = log_folder_path(l->a, l->id);
	l->file = log_folder_file(l->a, l->id, l->driver);
	if (!l->file)
		return mesh_fail(err, MESH_E_INVALID, "this version lacks its driver");
	l->conf = (struct logw_conf){ .json = l->file, .no_task = true };
	l->conf.max = (long)md_log_limits(l->driver, &l->conf.files);
	int rc = fs_make_dirs(dir, 0710, err);
	if (rc)
		return rc;
	/* fail2ban does not start while a jail's file is missing. */
	rc = access(l->file, F_OK) ? fs_write(l->file, "", 0, 0640, FS_CACHED, err) : 0;
	if (rc)
		return rc;
	if (!md_log_sends(md_log_kind_of(l->driver)))
		return log_folder_describe(l->a, &source, l->file, err);
	l->conf.next = sender_next_number(l->file);
	sch_copy(&md_driver_schema, &tagged, l->driver);
	if (!smap_get(&tagged.options, "tag"))
		smap_set(&tagged.options, "tag", NAME);
	return log_folder_send(l->a, &tagged, &source, err);
}

/* After a failure, the next call tries again. */
static void follow(struct access_log *l, const struct md_driver *driver)
{
	struct mesh_err err = { 0 };
	bool same = driver && l->driver ? sch_equal(&md_driver_schema, driver, l->driver) : driver == l->driver;
	if (same && l->known)
		return;
	sch_free(&md_driver_schema, l->driver);
	l->driver = driver ? sch_dup(&md_driver_schema, driver) : NULL;
	l->id[0] = '\0';
	free(TAKE(l->file));
	l->known = !driver || !begin(l, &err);
	if (!l->known && !same)
		log_error("there is no access log reason=\"%s\"", err.msg);
	log_folders_sweep_access(l->a, l->id);
}

void access_log_write(struct access_log *l, const struct md_driver *driver, const struct buf *lines)
{
	bool full = l->waiting.len > WAITING_MAX;
	if (!l->writing.len)
		follow(l, driver);
	if (full && !l->warned)
		log_warn("lines of the access log are dropped reason=\"the disk is too slow\"");
	l->warned = full;
	if (!full && lines->len)
		buf_put(&l->waiting, lines->data, lines->len);
	flush(l);
}

struct access_log *access_log_open(struct agent *a)
{
	struct access_log *l = XNEW(struct access_log);
	l->a = a;
	return l;
}

void access_log_close(struct access_log *l)
{
	l->closed = true;
	flush(l);
}

void access_log_remove(struct agent *a)
{
	log_folders_sweep_access(a, NULL);
}
