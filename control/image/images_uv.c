/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the image store's queues of jobs, and opening and closing the store. */
#include "control/image/images_int.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/os/fs.h"
#include "base/os/io.h"
#include "base/os/log.h"

#define SLOW_MS 2000
#define LOOK_MS 250 /* between two looks at jobs that wait */

/*
 * A queue runs a few jobs at a time, so that a burst of them does not compete for the disk. Jobs that have run for
 * SLOW_MS make room for others, up to a limit.
 */
static const struct {
	size_t fast, all;
	const char *waits; /* line of progress for a job that meets the limit; may be NULL */
} queues[QUEUE_NONE] = {
	[QUEUE_DISK] = { 2, 4 },
	[QUEUE_PULLS] = { 3, 16, "Waiting for other pulls of this node" },
	[QUEUE_TASKS] = { 2, 16, "Waiting for other pulls of this node" },
	[QUEUE_PUSHES] = { 2, 8, "Waiting for other pushes of this node" },
	[QUEUE_QUESTIONS] = { 8, 32 },
};

static const struct mesh_err gone = { MESH_E_CLOSED, "it is not wanted any more" };

/* ---- jobs ---- */

static void start_more(struct images *im);

static void maybe_closed(struct images *im);

static void on_work_idle(struct work_group *g)
{
	maybe_closed(CONTAINER_OF(g, struct images, work));
}

struct discard {
	struct work w;
	char *dir;
};

static void discard_run(struct work *w)
{
	fs_remove_tree(CONTAINER_OF(w, struct discard, w)->dir);
}

static void on_discarded(struct work *w, int status)
{
	struct images *im = CONTAINER_OF(w->group, struct images, work);
	struct discard *d = CONTAINER_OF(w, struct discard, w);
	struct mesh_err err = { 0 };
	(void)status; /* image_sweep deletes what is left at the next start */
	if (im->unsaved && im->work.pending == 1) {
		im->unsaved = false;
		if (image_index_save(im, &err))
			log_warn("the index of images is not written reason=\"%s\"", err.msg);
	}
	free(d->dir);
	free(d);
}

void image_discard(struct images *im, const char *dir)
{
	struct discard *d = XNEW(struct discard);
	d->dir = xasprintf("%s/.tmp-gone-%u", im->dir, ++im->discards);
	if (rename(dir, d->dir))
		str_set(&d->dir, dir);
	work_group_start(&im->work, &d->w, WORK_DISK, discard_run, on_discarded);
}

void job_run(struct job *j, struct child_spec spec)
{
	spec.owner = j;
	struct child *c = child_run(j->im->loop, &spec);
	if (j->abandoned || j->im->closing)
		child_cancel(c);
}

void job_run_shim(struct job *j, const char *const *argv, child_done done, void *arg)
{
	job_run(j, (struct child_spec){ { j->im->shim, argv }, .on_done = done, .arg = arg });
}

void job_run_list(struct job *j, const char *program, const struct str_list *args, child_line line, child_done done)
{
	CLEAN_FREE const char **argv = xcalloc(args->n + 1, sizeof(*argv));
	memcpy(argv, args->v, args->n * sizeof(*argv));
	job_run(j, (struct child_spec){ { program, argv }, .on_line = line, .on_done = done, .arg = j });
}

static void job_free(struct job *j)
{
	if (j->type->fini)
		j->type->fini(j);
	if (j->tmp)
		image_discard(j->im, j->tmp);
	free_secret(j->auth);
	free(j->tmp);
	free(j->ref);
	strs_clear(&j->hold);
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

void job_fail_as(struct job *j, enum cause cause, int code, const char *fmt, ...)
{
	struct mesh_err err = { .code = code, .cause = code == -ENOSPC ? CAUSE_DISK_FULL : cause };
	FORMAT_ARGS(err.msg, fmt);
	if (j->im->closing)
		err = (struct mesh_err){ MESH_E_CLOSED, "meshd is stopping" };
	else if (j->abandoned)
		err = gone;
	if (!j->type->failing || !j->type->failing(j, &err))
		job_end(j, err.code, NULL, &err);
}

#define LINE_TEXT_MAX 2000

void job_say_as(struct job *j, struct images_line line, const char *fmt, ...)
{
	char text[LINE_TEXT_MAX];
	FORMAT_ARGS(text, fmt);
	line.text = text;

	for (size_t i = 0; i < j->waiters.len; i++)
		if (j->waiters.data[i].progress)
			j->waiters.data[i].progress(j->waiters.data[i].arg, &line);
}

void job_say(struct job *j, const char *fmt, ...)
{
	char text[LINE_TEXT_MAX];
	FORMAT_ARGS(text, fmt);
	job_say_as(j, (struct images_line){ IMAGES_LINE_STEP }, "%s", text);
}

bool job_step_ok(struct job *j, int code, struct buf *errout, const char *what)
{
	if (!code)
		return true;
	const char *text = child_complaint(errout);
	if (code < 0)
		job_fail(j, MESH_E_RUNTIME, "%s", text);
	else if (strcasestr(text, "no space left on device"))
		job_fail(j, -ENOSPC, NO_SPACE, j->im->dir);
	else
		job_fail(j, MESH_E_INVALID, "%s: %s", what, *text ? text : "not an image archive");
	return false;
}

int job_make_tmp(struct job *j)
{
	if (j->tmp)
		image_discard(j->im, j->tmp);
	free(j->tmp);
	j->tmp = xasprintf("%s/.tmp-XXXXXX", j->im->dir);
	if (mkdtemp(j->tmp))
		return 0;
	int rc = -errno;
	free(TAKE(j->tmp));
	job_fail(j, rc, "cannot make a directory in '%s': %s", j->im->dir, strerror(-rc));
	return rc;
}

/* ---- queue ---- */

static void on_soon(uv_timer_t *t)
{
	struct images *im = CONTAINER_OF(t, struct images, soon);
	while (im->ready.len) {
		struct job *j = im->ready.data[0];
		vec_remove(&im->ready, 0);
		vec_push(&im->running, j);
		j->start(j);
	}
	start_more(im);
	maybe_closed(im);
}

static bool has_room(struct job *j)
{
	const struct images *im = j->im;
	size_t all = 0, fast = 0;
	if (j->queue == QUEUE_NONE)
		return true;
	for (size_t i = 0; i < im->running.len; i++) {
		const struct job *other = im->running.data[i];
		all += other->queue == j->queue;
		fast += other->queue == j->queue && uv_now(im->loop) - other->started_ms < SLOW_MS;
	}
	bool full = all >= queues[j->queue].all;
	if (full && queues[j->queue].waits && !j->told_to_wait)
		job_say(j, "%s", queues[j->queue].waits);
	j->told_to_wait |= full;
	return !full && fast < queues[j->queue].fast;
}

static void start_more(struct images *im)
{
	for (size_t i = 0; !im->closing && i < im->waiting.len;) {
		struct job *j = im->waiting.data[i++];
		if (!has_room(j))
			continue;
		vec_remove(&im->waiting, i - 1);
		vec_push(&im->running, j);
		j->started_ms = uv_now(im->loop);
		j->start(j);
		i = 0; /* the job may have ended, and started others */
	}
	if (im->waiting.len && !im->closing && !uv_is_active((uv_handle_t *)&im->soon))
		uv_timer_start(&im->soon, on_soon, LOOK_MS, 0);
}

void *job_new(struct images *im, const struct job_type *type, images_progress progress, images_cb cb, void *arg)
{
	struct job *j = xcalloc(1, type->size);
	j->im = im;
	j->type = type;
	j->queue = type->queue;
	vec_push(&j->waiters, ((struct waiter){ cb, progress, arg }));
	return j;
}

void job_queue(struct job *j, void (*start)(struct job *j))
{
	j->start = start;
	vec_push(&j->im->waiting, j);
	uv_timer_start(&j->im->soon, on_soon, 0, 0);
}

void job_soon(struct job *j, void (*start)(struct job *j))
{
	j->start = start;
	j->queue = QUEUE_NONE;
	vec_push(&j->im->ready, j);
	uv_timer_start(&j->im->soon, on_soon, 0, 0);
}

static void refuse_ref(struct job *j)
{
	job_fail(j, MESH_E_INVALID, "invalid reference format: '%s'", j->ref ? j->ref : "");
}

void job_queue_remote(struct job *j, const char *ref, const char *auth, void (*start)(struct job *j))
{
	char name[512];
	bool invalid = image_ref_normalize(ref, name, NULL);
	j->ref = xstrdup(invalid ? ref : name);
	j->auth = xstrdup(auth);
	if (invalid)
		job_soon(j, refuse_ref);
	else
		job_queue(j, start);
}

/* Returns the job in v for which arg waits, and the waiter's place in *at. */
static struct job *job_of_waiter(struct job *const *v, size_t n, const void *arg, size_t *at)
{
	for (size_t i = 0; i < n; i++)
		for (*at = 0; *at < v[i]->waiters.len; ++*at)
			if (v[i]->waiters.data[*at].arg == arg)
				return v[i];
	return NULL;
}

void images_abandon(struct images *im, void *arg)
{
	size_t at;
	struct job *waiting = job_of_waiter(im->waiting.data, im->waiting.len, arg, &at);
	struct job *j = waiting ? waiting : job_of_waiter(im->running.data, im->running.len, arg, &at);
	if (j && j->waiters.len > 1) {
		struct waiter w = j->waiters.data[at];
		vec_remove(&j->waiters, at);
		w.cb(w.arg, gone.code, NULL, &gone);
	} else if (waiting) {
		vec_remove_item(&im->waiting, j);
		job_end(j, gone.code, NULL, &gone);
	} else if (j) {
		j->abandoned = true;
		child_cancel_owned(j);
		images_abandon(im, j); /* a build waits for pulls and a load */
	}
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
	image_spares_fini(im);
	free(im->dir);
	free(im->shim);
	free(im);
}

int images_open(uv_loop_t *loop, const char *dir, const char *shim, struct images **out, struct mesh_err *err)
{
	struct images *im = XNEW(struct images);
	im->loop = loop;
	im->work = (struct work_group){ loop, on_work_idle };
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
	if (im->gone && !im->running.len && !im->ready.len && !im->work.pending &&
	    !uv_is_closing((uv_handle_t *)&im->soon))
		uv_close((uv_handle_t *)&im->soon, on_soon_closed);
}

void images_cancel(struct images *im)
{
	im->closing = true;
	work_group_cancel(&im->work);
	while (im->waiting.len) {
		struct job *j = im->waiting.data[0];
		vec_remove(&im->waiting, 0);
		job_fail(j, MESH_E_CLOSED, "meshd is stopping");
	}
	for (size_t i = 0; i < im->running.len; i++)
		child_cancel_owned(im->running.data[i]);
}

void images_close(struct images *im, void (*cb)(void *arg), void *arg)
{
	images_cancel(im);
	im->closed = cb;
	im->closed_arg = arg;
	im->gone = true;
	maybe_closed(im);
}
