/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the image store's queue of jobs, and opening and closing the store. */
#include "control/image/images_int.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/fs.h"
#include "base/log.h"

#define MAX_PULLS 2

/* ---- jobs ---- */

static void start_more(struct images *im);

static void maybe_closed(struct images *im);

static void on_work(uv_work_t *req)
{
	struct image_work *w = CONTAINER_OF(req, struct image_work, req);
	w->run(w);
}

static void on_worked(uv_work_t *req, int status)
{
	struct image_work *w = CONTAINER_OF(req, struct image_work, req);
	struct images *im = w->im;
	(void)status; /* never cancelled */
	im->works--;
	w->done(w);
	maybe_closed(im);
}

void image_work_start(struct images *im, struct image_work *w)
{
	w->im = im;
	im->works++;
	(void)uv_queue_work(im->loop, &w->req, on_work, on_worked); /* fails only for a NULL callback */
}

struct discard {
	struct image_work w;
	char *dir;
};

static void discard_run(struct image_work *w)
{
	fs_remove_tree(CONTAINER_OF(w, struct discard, w)->dir);
}

static void on_discarded(struct image_work *w)
{
	struct discard *d = CONTAINER_OF(w, struct discard, w);
	struct mesh_err err = { 0 };
	if (w->im->unsaved && !w->im->works) {
		w->im->unsaved = false;
		if (image_index_save(w->im, &err))
			log_warn("the index of images is not written reason=\"%s\"", err.msg);
	}
	free(d->dir);
	free(d);
}

void image_discard(struct images *im, const char *dir)
{
	struct discard *d = XNEW(struct discard);
	d->w.run = discard_run;
	d->w.done = on_discarded;
	d->dir = xasprintf("%s/.tmp-gone-%u", im->dir, ++im->discards);
	if (rename(dir, d->dir)) {
		free(d->dir);
		d->dir = xstrdup(dir);
	}
	image_work_start(im, &d->w);
}

void job_reset(struct job *j)
{
	if (j->tmp)
		image_discard(j->im, j->tmp);
	str_set(&j->tmp, NULL);
	for (size_t i = 0; i < j->brought.len; i++) {
		free(j->brought.data[i].dir);
		strs_clear(&j->brought.data[i].tags);
	}
	vec_fini(&j->brought);
	for (size_t i = 0; i < j->needs.len; i++) {
		free(j->needs.data[i].hash);
		free(j->needs.data[i].member);
	}
	vec_fini(&j->needs);
	archive_clear(&j->box);
	image_parts_list_clear(&j->parts);
	buf_fini(&j->config);
	str_set(&j->digest, NULL);
	j->at = 0;
	j->failed = 0;
	j->why = (struct mesh_err){ 0 };
}

static void job_free(struct job *j)
{
	if (j->making)
		layer_remove(j->im, j->making);
	job_reset(j);
	strs_clear(&j->hold);
	free(j->parent);
	free(j->upper);
	strs_clear(&j->mounts);
	free(j->archive);
	free(j->new_config);
	free(j->author);
	free(j->comment);
	free(j->created_by);
	free(j->platform);
	free(j->ref);
	free(j->auth);
	free(j->path);
	free(j->src);
	free(j->vouched);
	strs_clear(&j->fetch.have);
	vec_fini(&j->waiters);
	free(j);
}

void job_end(struct job *j, int code, const struct image *image, const struct mesh_err *err)
{
	struct images *im = j->im;
	for (size_t i = 0; i < im->running.len; i++)
		if (im->running.data[i] == j) {
			vec_remove(&im->running, i);
			break;
		}
	for (size_t i = 0; i < j->waiters.len; i++)
		if (j->waiters.data[i].cb)
			j->waiters.data[i].cb(j->waiters.data[i].arg, code, image, err);
	if ((code && j->hold.n) || im->held)
		layers_trim(im);
	job_free(j);
	start_more(im);
	maybe_closed(im);
}

/* Replaces paths of temporary files in a message by "the archive". */
static void hide_paths(const struct job *j, char *text)
{
	static const char shown[] = "the archive";
	const char *const paths[] = { j->origin != IMAGES_FILE ? j->path : NULL, j->tmp };
	for (size_t i = 0; j->kind == JOB_LOAD && i < ARRAY_SIZE(paths); i++) {
		size_t n = paths[i] ? strlen(paths[i]) : 0;
		for (char *at = text; n > sizeof(shown) && (at = strstr(at, paths[i]));) {
			size_t path = n + strcspn(at + n, " :\"'\n"); /* including the path below it */
			memcpy(at, shown, sizeof(shown) - 1);
			memmove(at + sizeof(shown) - 1, at + path, strlen(at + path) + 1);
		}
	}
}

void job_fail(struct job *j, int code, const char *fmt, ...)
{
	struct mesh_err err = { 0 };
	va_list ap;
	va_start(ap, fmt);
	vsnprintf(err.msg, sizeof(err.msg), fmt, ap);
	va_end(ap);
	if (j->from == FROM_NODE && !j->im->closing && code != -ENOSPC) {
		node_failed(j, err.msg);
		return;
	}
	hide_paths(j, err.msg);
	err.code = code;
	if (j->fetching) {
		j->failed = code;
		j->why = err;
		return;
	}
	if (j->inspect_cb)
		j->inspect_cb(j->inspect_arg, code, NULL, &err);
	job_end(j, code, NULL, &err);
}

void job_say(struct job *j, const char *fmt, ...)
{
	char line[600];
	va_list ap;
	va_start(ap, fmt);
	vsnprintf(line, sizeof(line), fmt, ap);
	va_end(ap);
	hide_paths(j, line);
	for (size_t i = 0; i < j->waiters.len; i++)
		if (j->waiters.data[i].progress)
			j->waiters.data[i].progress(j->waiters.data[i].arg, line);
}

/* ---- queue ---- */

static void on_soon(uv_timer_t *t)
{
	struct images *im = CONTAINER_OF(t, struct images, soon);
	while (im->ready.len) {
		struct job *j = im->ready.data[0];
		vec_remove(&im->ready, 0);
		vec_push(&im->running, j);
		/* The image may have been removed since the call of images_pull. */
		const struct image *here = j->last ? images_find(im, j->ref) : NULL;
		if (here)
			job_end(j, 0, here, NULL);
		else if (j->last)
			job_fail(j, MESH_E_NOT_FOUND, "No such image: %s", j->ref);
		else
			job_fail(j, MESH_E_INVALID, "invalid reference format: '%s'", j->ref ? j->ref : "");
	}
	start_more(im);
	maybe_closed(im);
}

/* Questions for a digest do not count: they bypass the queue. */
static bool has_room(const struct images *im)
{
	size_t n = 0;
	for (size_t i = 0; i < im->running.len; i++)
		n += im->running.data[i]->kind != JOB_DIGEST;
	return n < MAX_PULLS;
}

static void start_more(struct images *im)
{
	while (!im->closing && has_room(im) && im->waiting.len) {
		struct job *j = im->waiting.data[0];
		vec_remove(&im->waiting, 0);
		vec_push(&im->running, j);
		if (!node_start(j))
			job_start(j);
	}
}

static struct job *job_new(struct images *im, enum job_kind kind, images_progress progress, images_cb cb, void *arg)
{
	struct job *j = XNEW(struct job);
	struct waiter w = { cb, progress, arg };
	j->im = im;
	j->kind = kind;
	vec_push(&j->waiters, w);
	return j;
}

static void enqueue(struct images *im, struct job *j, bool ready)
{
	if (ready)
		vec_push(&im->ready, j);
	else
		vec_push(&im->waiting, j);
	uv_timer_start(&im->soon, on_soon, 0, 0);
}

static bool is_pull(const struct job *j, const char *ref, const char *platform)
{
	return j->kind == JOB_PULL && streq(j->ref, ref) &&
	       streq(j->platform ? j->platform : "", platform ? platform : "");
}

static struct job *same_pull(struct images *im, const char *ref, const char *platform)
{
	for (size_t i = 0; i < im->running.len; i++)
		if (is_pull(im->running.data[i], ref, platform))
			return im->running.data[i];
	for (size_t i = 0; i < im->waiting.len; i++)
		if (is_pull(im->waiting.data[i], ref, platform))
			return im->waiting.data[i];
	return NULL;
}

void images_pull(struct images *im, const char *ref, const char *platform, const char *auth, bool policy_always,
                 images_progress progress, images_cb cb, void *arg)
{
	char name[512];
	struct job *j;
	const struct image *here = policy_always ? NULL : images_find(im, ref);
	if (here || image_ref_normalize(ref, name, NULL)) {
		j = job_new(im, JOB_PULL, progress, cb, arg);
		str_set(&j->ref, ref);
		j->last = (struct image *)(uintptr_t)here;
		enqueue(im, j, true);
		return;
	}
	platform = platform && *platform ? platform : NULL;
	j = same_pull(im, name, platform);
	if (j) {
		struct waiter w = { cb, progress, arg };
		vec_push(&j->waiters, w);
		return;
	}
	j = job_new(im, JOB_PULL, progress, cb, arg);
	str_set(&j->ref, name);
	str_set(&j->platform, platform);
	if (platform && image_platform_parse(platform, j->want, NULL))
		str_set(&j->platform, NULL); /* callers have checked it */
	str_set(&j->auth, auth);
	j->always = policy_always;
	enqueue(im, j, false);
}

void images_load(struct images *im, const char *path, enum images_origin origin, images_progress progress, images_cb cb,
                 void *arg)
{
	struct job *j = job_new(im, JOB_LOAD, progress, cb, arg);
	str_set(&j->path, path);
	j->origin = origin;
	enqueue(im, j, false);
}

void images_make(struct images *im, const struct images_new *n, images_cb cb, void *arg)
{
	struct job *j = job_new(im, JOB_MAKE, NULL, cb, arg);
	str_set(&j->parent, n->parent);
	str_set(&j->upper, n->upper);
	for (size_t i = 0; i < n->mounts.n; i++)
		strs_add(&j->mounts, n->mounts.v[i]);
	str_set(&j->archive, n->archive);
	str_set(&j->new_config, n->config);
	str_set(&j->author, n->author);
	str_set(&j->comment, n->comment);
	str_set(&j->created_by, n->created_by);
	str_set(&j->ref, n->name);
	if (n->platform && !image_platform_parse(n->platform, j->want, NULL)) /* callers have checked it */
		str_set(&j->platform, n->platform);
	enqueue(im, j, false);
}

void images_push(struct images *im, const char *ref, const char *auth, images_progress progress, images_cb cb,
                 void *arg)
{
	char name[512];
	struct job *j = job_new(im, JOB_PUSH, progress, cb, arg);
	bool bad = image_ref_normalize(ref, name, NULL) != 0;
	str_set(&j->ref, bad ? ref : name);
	str_set(&j->auth, auth);
	enqueue(im, j, bad);
}

void images_inspect_remote(struct images *im, const char *ref, const char *auth, images_inspect_cb cb, void *arg)
{
	char name[512];
	struct job *j = job_new(im, JOB_INSPECT, NULL, NULL, NULL);
	j->inspect_cb = cb;
	j->inspect_arg = arg;
	bool bad = image_ref_normalize(ref, name, NULL) != 0;
	str_set(&j->ref, bad ? ref : name);
	str_set(&j->auth, auth);
	enqueue(im, j, bad);
}

void job_ask_digest(struct images *im, const char *ref, const char *auth, images_inspect_cb cb, void *arg)
{
	struct job *j = job_new(im, JOB_DIGEST, NULL, NULL, NULL);
	j->inspect_cb = cb;
	j->inspect_arg = arg;
	str_set(&j->ref, ref);
	str_set(&j->auth, auth);
	vec_push(&im->running, j);
	if (im->closing)
		job_fail(j, MESH_E_CLOSED, "meshd is stopping");
	else
		job_start(j);
}

void images_login(struct images *im, const char *host, const char *json, images_progress accepted, images_cb cb,
                  void *arg)
{
	struct buf auth = { 0 };
	struct job *j = job_new(im, JOB_LOGIN, accepted, cb, arg);
	image_base64_encode(json, &auth);
	j->auth = buf_take_str(&auth);
	j->ref = xasprintf("%s/", host);
	enqueue(im, j, false);
}

/* ---- open and close ---- */

void images_set_use(struct images *im, images_use_fn use, void *arg)
{
	im->use = use;
	im->use_arg = arg;
}

static void store_free(struct images *im)
{
	for (size_t i = 0; i < im->all.len; i++)
		image_free(im->all.data[i]);
	for (size_t i = 0; i < im->layers.len; i++)
		layer_free(im->layers.data[i]);
	vec_fini(&im->all);
	vec_fini(&im->layers);
	vec_fini(&im->waiting);
	vec_fini(&im->running);
	vec_fini(&im->ready);
	vec_fini(&im->asking);
	free(im->dir);
	free(im->shim);
	free(im);
}

int images_open(uv_loop_t *loop, const char *dir, const char *shim, struct images **out, struct mesh_err *err)
{
	struct images *im = XNEW(struct images);
	im->loop = loop;
	im->dir = xstrdup(dir);
	im->shim = xstrdup(shim);
	/* Directory 0 stays empty: it is the lower directory of images without layers. */
	CLEAN_FREE char *empty = xasprintf("%s/layers/0", dir);
	int rc = fs_make_dirs(empty, 0755, err);
	if (!rc && chmod(dir, 0711))
		rc = mesh_fail(err, -errno, "cannot change '%s'", dir);
	if (!rc)
		rc = image_index_load(im, err);
	if (rc) {
		store_free(im);
		return rc;
	}
	image_sweep(im);
	uv_timer_init(loop, &im->soon);
	*out = im;
	return 0;
}

static void on_soon_closed(uv_handle_t *h)
{
	struct images *im = CONTAINER_OF(h, struct images, soon);
	void (*cb)(void *) = im->closed;
	void *arg = im->closed_arg;
	store_free(im);
	if (cb)
		cb(arg);
}

/* Frees the store when all work has ended. */
static void maybe_closed(struct images *im)
{
	if (im->gone && !im->running.len && !im->ready.len && !im->works && !im->builds &&
	    !uv_is_closing((uv_handle_t *)&im->soon))
		uv_close((uv_handle_t *)&im->soon, on_soon_closed);
}

void images_cancel(struct images *im)
{
	im->closing = true;
	while (im->waiting.len) {
		struct job *j = im->waiting.data[0];
		vec_remove(&im->waiting, 0);
		job_fail(j, MESH_E_CLOSED, "meshd is stopping");
	}
	child_kill_all(im->loop);
}

void images_close(struct images *im, void (*cb)(void *arg), void *arg)
{
	images_cancel(im);
	im->closed = cb;
	im->closed_arg = arg;
	im->gone = true;
	maybe_closed(im);
}
