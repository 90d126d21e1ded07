/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/logs/folders.h"

#include <dirent.h>
#include <errno.h>
#include <sys/eventfd.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/text/prom.h"
#include "control/agent/core/work.h"
#include "control/agent/logs/sender.h"
#include "control/agent/logs/status.h"
#include "control/helpers/shim/shim.h"
#include "base/os/fs.h"

#define GIVE_UP_NS (10 * NS_PER_SEC)
#define POLL_MS 250 /* when there is no inotify watch left */
#define CACHE "container-cached.log"

struct log_folders {
	int stop_fd;
	bool closing;
	struct map sending; /* container id -> struct sending */
	struct sender_counts counts[MD_LOG_KIND_MAX];
};

struct sending {
	struct agent *a;
	char id[65];
	struct sender *sender;
	enum sender_phase phase;
	bool again; /* another run has begun since the thread was told to finish */
	struct work w;
	uv_fs_event_t watch;
	uv_timer_t poll;
	unsigned handles;
};

char *log_folder_path(const struct agent *a, const char *container_id)
{
	return xasprintf("%s/containers/%s", a->state_dir, container_id);
}

char *log_folder_file(const struct agent *a, const char *container_id, const struct md_driver *d)
{
	enum md_log_kind kind = md_log_kind_of(d);
	CLEAN_FREE char *dir = log_folder_path(a, container_id);
	return kind == MD_LOG_JSON_FILE ? xasprintf("%s/%s-json.log", dir, container_id)
	       : md_log_sends(kind)     ? xasprintf("%s/" CACHE, dir)
	                                : NULL;
}

/* Adds members to an object that is still open. */
static void put_open_object(struct buf *out, struct str_map *members)
{
	message_put_object(out, members);
	out->len--;
	smap_clear(members);
}

/* Docker's file has much more. The variables stay out, since they often hold passwords. */
int log_folder_describe(const struct agent *a, const struct md_log_source *s, const char *file, struct mesh_err *err)
{
	char created[CLOCK_TEXT_MAX];
	CLEAN_FREE char *dir = log_folder_path(a, s->id), *path = xasprintf("%s/config.v2.json", dir);
	CLEAN_FREE char *name = xasprintf("/%s", s->name);
	struct str_map m = { 0 };
	CLEAN_BUF struct buf b = { 0 };
	smap_set(&m, "ID", s->id);
	smap_set(&m, "Name", name);
	smap_set(&m, "Created", clock_format(s->created_ns, created));
	smap_set(&m, "Image", s->image_id);
	smap_set(&m, "LogPath", file);
	put_open_object(&b, &m);
	buf_puts(&b, ",\"Config\":");
	smap_set(&m, "Image", s->image);
	put_open_object(&b, &m);
	buf_puts(&b, ",\"Labels\":");
	message_put_object(&b, s->labels);
	buf_puts(&b, "}}\n");
	return fs_write(path, b.data, b.len, 0600, FS_CACHED, err);
}

/* ---- removal ---- */

struct removal {
	struct work w;
	char *dir;
};

static void removal_run(struct work *w)
{
	fs_remove_tree(CONTAINER_OF(w, struct removal, w)->dir);
}

static void removal_done(struct work *w, int status)
{
	CLEAN_FREE struct removal *r = CONTAINER_OF(w, struct removal, w);
	(void)status; /* the next daemon deletes what is left */
	free(r->dir);
}

static void remove_folder(struct agent *a, const char *id)
{
	struct removal *r = XNEW(struct removal);
	*r = (struct removal){ .dir = log_folder_path(a, id) };
	work_group_start(&a->work, &r->w, WORK_DISK, removal_run, removal_done);
}

static bool has_task(const struct agent *a, const char *id)
{
	MAP_FOREACH(&a->tasks, e)
		if (streq(((const struct atask *)e->value)->rec.container_id, id))
			return true;
	return false;
}

static void set_phase(struct sending *s, enum sender_phase phase)
{
	s->again |= phase == SENDER_FOLLOW && s->phase != SENDER_FOLLOW;
	s->phase = phase;
	sender_set_phase(s->sender, phase);
}

void log_folder_remove(struct agent *a, const char *container_id)
{
	if (!container_id || has_task(a, container_id))
		return;
	struct sending *s = map_get(&a->log_folders->sending, container_id);
	if (s)
		set_phase(s, SENDER_REMOVED);
	else
		remove_folder(a, container_id);
}

void log_folders_sweep(struct agent *a)
{
	CLEAN_FREE char *all = log_folder_path(a, "");
	CLEAN_DIR DIR *d = opendir(all);
	for (const struct dirent *e; d && (e = readdir(d));) {
		if (strlen(e->d_name) != 64 || starts_with(e->d_name, LOG_ACCESS_ID) || has_task(a, e->d_name))
			continue;
		CLEAN_FREE char *cache = xasprintf("%s%s/" CACHE, all, e->d_name);
		uint64_t unsent = sender_unsent(cache);
		if (unsent)
			log_warn("lines of a log were dropped before they could be sent container=%.12s lines=%llu",
			         e->d_name, (unsigned long long)unsent);
		remove_folder(a, e->d_name);
	}
}

void log_folders_sweep_access(struct agent *a, const char *keep)
{
	CLEAN_FREE char *all = log_folder_path(a, "");
	CLEAN_DIR DIR *d = opendir(all);
	for (const struct dirent *e; d && (e = readdir(d));)
		if (starts_with(e->d_name, LOG_ACCESS_ID) && !streq(e->d_name, keep))
			log_folder_remove(a, e->d_name);
}

/* ---- senders ---- */

static void on_closed(uv_handle_t *h)
{
	struct sending *s = h->data;
	struct agent *a = s->a;
	if (--s->handles)
		return;
	free(s);
	agent_unpend(a);
}

static void free_if_closed(struct agent *a)
{
	struct log_folders *f = a->log_folders;
	if (!f->closing || f->sending.count)
		return;
	close(f->stop_fd);
	map_fini(&f->sending);
	free(TAKE(a->log_folders));
}

static void sending_close(struct sending *s)
{
	map_del(&s->a->log_folders->sending, s->id);
	sender_free(s->sender);
	uv_close((uv_handle_t *)&s->watch, on_closed);
	uv_close((uv_handle_t *)&s->poll, on_closed);
	free_if_closed(s->a);
}

static void sending_run(struct work *w)
{
	sender_run(CONTAINER_OF(w, struct sending, w)->sender);
}

static void on_ended(struct work *w, int status)
{
	struct sending *s = CONTAINER_OF(w, struct sending, w);
	if (s->again && !s->a->closing) {
		s->again = false;
		work_group_start(&s->a->work, w, WORK_STREAM, sending_run, on_ended);
		return;
	}
	if (status)
		log_error("a log is not sent container=%.12s reason=\"%s\"", s->id, mesh_code_text(status));
	if (s->phase == SENDER_REMOVED)
		remove_folder(s->a, s->id);
	sending_close(s);
}

static void on_change(uv_fs_event_t *w, const char *, int, int)
{
	sender_wake(((struct sending *)w->data)->sender);
}

static void on_poll(uv_timer_t *t)
{
	sender_wake(((struct sending *)t->data)->sender);
}

static void sending_open(struct sending *s)
{
	struct agent *a = s->a;
	CLEAN_FREE char *dir = log_folder_path(a, s->id);
	uv_fs_event_init(a->loop, &s->watch);
	uv_timer_init(a->loop, &s->poll);
	s->watch.data = s->poll.data = s;
	s->handles = 2;
	a->pending++;
	map_put(&a->log_folders->sending, s->id, s);
	if (uv_fs_event_start(&s->watch, on_change, dir, 0))
		uv_timer_start(&s->poll, on_poll, POLL_MS, POLL_MS);
}

int log_folder_send(struct agent *a, const struct md_driver *d, const struct md_log_source *source,
                    struct mesh_err *err)
{
	struct log_folders *f = a->log_folders;
	struct sending *s = a->closing ? NULL : map_get(&f->sending, source->id);
	if (s)
		set_phase(s, SENDER_FOLLOW);
	if (s || a->closing)
		return 0;
	CLEAN_FREE char *file = log_folder_file(a, source->id, d);
	s = XNEW(struct sending);
	s->a = a;
	memcpy(s->id, source->id, 64);
	const struct sender_conf c = { .file = file,
		                       .driver = d,
		                       .source = source,
		                       .counts = &f->counts[md_log_kind_of(d)],
		                       .stop_fd = f->stop_fd,
		                       .give_up_ns = GIVE_UP_NS };
	int rc = sender_new(&c, &s->sender, err);
	if (rc) {
		free(s);
		return rc;
	}
	sending_open(s);
	work_group_start(&a->work, &s->w, WORK_STREAM, sending_run, on_ended);
	return 0;
}

void log_folder_ended(struct agent *a, const char *container_id)
{
	struct sending *s = container_id && !a->closing ? map_get(&a->log_folders->sending, container_id) : NULL;
	if (s && s->phase == SENDER_FOLLOW)
		set_phase(s, SENDER_FINISH);
}

int log_folders_open(struct agent *a, struct mesh_err *err)
{
	int fd = eventfd(0, EFD_CLOEXEC);
	if (fd < 0)
		return mesh_fail(err, -errno, "eventfd");
	a->log_folders = XNEW(struct log_folders);
	a->log_folders->stop_fd = fd;
	return 0;
}

void log_folders_close(struct agent *a)
{
	if (!a->log_folders)
		return;
	a->log_folders->closing = true;
	(void)eventfd_write(a->log_folders->stop_fd, 1);
	free_if_closed(a);
}

/* ---- for the operator ---- */

/* The shim of an earlier release writes text records whatever the driver is. */
char *agent_log_path(struct agent *a, const struct agent_container *c)
{
	enum md_log_kind kind = md_log_kind_of(c->task->spec.log_driver);
	if (kind != MD_LOG_JSON_FILE && kind != MD_LOG_LOCAL)
		return xstrdup("");
	CLEAN_FREE char *text = xasprintf("%s/" LOGW_PATH, c->log_path);
	CLEAN_FREE char *json = log_folder_file(a, c->id, c->task->spec.log_driver);
	return json && (!access(json, F_OK) || access(text, F_OK)) ? TAKE(json) : TAKE(text);
}

char *agent_log_trouble(struct agent *a, const char *container_id)
{
	const struct sending *s = a->log_folders ? map_get(&a->log_folders->sending, container_id) : NULL;
	return s ? sender_trouble(s->sender) : NULL;
}

void agent_logs_prom(struct agent *a, struct buf *out)
{
	static const char *const families[][3] = {
		{ "mesh_log_lines_sent_total", "counter", "Lines that log drivers have sent." },
		{ "mesh_log_lines_dropped_total", "counter",
		  "Lines that were gone before a log driver could send them." },
		{ "mesh_log_containers_waiting", "gauge",
		  "Containers whose lines wait for a receiver that takes nothing." },
	};
	for (size_t i = 0; a->log_folders && i < ARRAY_SIZE(families); i++) {
		prom_family(out, families[i][0], families[i][1], families[i][2]);
		for (enum md_log_kind k = 0; k < MD_LOG_KIND_MAX; k++) {
			const struct sender_counts *c = &a->log_folders->counts[k];
			const uint64_t values[] = { c->sent, c->dropped, c->failing };
			if (md_log_sends(k))
				prom_u64(out, families[i][0], values[i], "driver", md_log_names[k], PROM_END);
		}
	}
}
