/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/blocking/work_uv.h"

#include <assert.h>
#include <pthread.h>

#include "control/blocking/thread.h"

#define MINUTE_MS 60000
#define IDLE_S 10 /* after this a thread ends, unless it is the last of its queue */

struct queue {
	size_t threads_max;
	uint64_t timeout_ms; /* 0: none */
	pthread_cond_t wake;
	size_t threads; /* at least one for each admitted request */
	struct VEC(struct work *) waiting, admitted;
};

/* Raft cannot give up a write. A leader whose disk is slow hands over instead. */
static struct queue queues[WORK_QUEUE_MAX] = {
	[WORK_RAFT_LOG] = { SIZE_MAX, 0, PTHREAD_COND_INITIALIZER },
	[WORK_RAFT_FILES] = { SIZE_MAX, 0, PTHREAD_COND_INITIALIZER },
	[WORK_DISK] = { 4, 60 * MINUTE_MS, PTHREAD_COND_INITIALIZER },
	[WORK_CPU] = { 4, MINUTE_MS, PTHREAD_COND_INITIALIZER },
	[WORK_USER] = { 1024, MINUTE_MS, PTHREAD_COND_INITIALIZER },
	[WORK_STREAM] = { SIZE_MAX, 0, PTHREAD_COND_INITIALIZER },
};
/* It guards the queues, and state, active and abandoned of each request. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/* The child of a fork has none of the threads. */
static void on_forked(void)
{
	lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
	for (struct queue *q = queues; q < queues + WORK_QUEUE_MAX; q++) {
		q->wake = (pthread_cond_t)PTHREAD_COND_INITIALIZER;
		q->threads = q->waiting.len = q->admitted.len = 0;
	}
}

__attribute__((constructor)) static void watch_forks(void)
{
	(void)pthread_atfork(NULL, NULL, on_forked); /* fails only without memory */
}

/* ---- under the lock ---- */

static bool may_admit(const struct queue *q, const struct work *w)
{
	for (size_t i = 0; w->key && i < q->admitted.len; i++)
		if (streq(q->admitted.data[i]->key, w->key))
			return false;
	return q->admitted.len < q->threads_max;
}

static void admit(struct queue *q, struct work *w)
{
	w->state = WORK_ADMITTED;
	vec_push(&q->admitted, w);
}

static void admit_next(struct queue *q)
{
	for (size_t i = 0; i < q->waiting.len; i++) {
		if (!may_admit(q, q->waiting.data[i]))
			continue;
		admit(q, q->waiting.data[i]);
		vec_remove(&q->waiting, i);
		return;
	}
}

/* NULL: the thread is to end. */
static struct work *await_request(struct queue *q)
{
	struct timespec until;
	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += IDLE_S;
	for (bool idle = false;;) {
		for (size_t i = 0; i < q->admitted.len; i++)
			if (q->admitted.data[i]->state == WORK_ADMITTED)
				return q->admitted.data[i];
		if (q->threads == 1)
			pthread_cond_wait(&q->wake, &lock);
		else if (idle)
			return NULL;
		else
			idle = pthread_cond_clockwait(&q->wake, &lock, CLOCK_MONOTONIC, &until) != 0;
	}
}

static void call_unlocked(work_fn fn, struct work *w)
{
	pthread_mutex_unlock(&lock);
	fn(w);
	pthread_mutex_lock(&lock);
}

static void *serve(void *arg)
{
	struct queue *q = arg;
	pthread_mutex_lock(&lock);
	for (struct work *w; (w = await_request(q));) {
		w->state = WORK_RUNNING;
		call_unlocked(w->run, w);
		w->state = WORK_IDLE;
		vec_remove_item(&q->admitted, w);
		admit_next(q);
		if (w->active)
			(void)uv_async_send(&w->ran); /* the handle is open while the request is active */
		else if (w->abandoned)
			call_unlocked(w->release, w);
	}
	q->threads--;
	pthread_mutex_unlock(&lock);
	return NULL;
}

static int enqueue(struct queue *q, struct work *w)
{
	if (!may_admit(q, w)) {
		w->state = WORK_WAITING;
		vec_push(&q->waiting, w);
		return 0;
	}
	if (q->threads == q->admitted.len) {
		int rc = work_thread_detach(serve, q);
		if (rc)
			return rc;
		q->threads++;
	}
	admit(q, w);
	return 0;
}

/* ---- on the loop ---- */

static void release_or_abandon(struct work *w)
{
	pthread_mutex_lock(&lock);
	bool runs = w->abandoned = w->state != WORK_IDLE;
	pthread_mutex_unlock(&lock);
	if (!runs)
		w->release(w);
}

static void on_closed(uv_handle_t *h)
{
	struct work *w = h->data;
	struct work_group *g = w->group;
	bool releases = w->release != NULL;
	if (--w->handles)
		return;
	if (g)
		vec_remove_item(&g->requests, w);
	w->done(w, w->status);
	if (releases)
		release_or_abandon(w);
	if (!g || --g->pending)
		return;
	vec_fini(&g->requests);
	g->on_idle(g);
}

/* Ends the request, unless its run must be waited for. */
static void end(struct work *w, int status, bool abandon)
{
	if (!w->active)
		return;
	pthread_mutex_lock(&lock);
	bool waited = w->state == WORK_WAITING;
	if (waited) {
		vec_remove_item(&queues[w->queue].waiting, w);
		w->state = WORK_IDLE;
	}
	bool runs = w->state != WORK_IDLE;
	w->active = runs && !(abandon && w->release);
	pthread_mutex_unlock(&lock);
	w->cancelled = runs;
	if (w->active)
		return;
	if (waited || runs)
		w->status = status;
	uv_close((uv_handle_t *)&w->ran, on_closed);
	uv_close((uv_handle_t *)&w->deadline, on_closed);
}

static void on_ran(uv_async_t *h)
{
	end(h->data, 0, false);
}

static void on_deadline(uv_timer_t *h)
{
	struct work *w = h->data;
	end(w, w->cancelled ? MESH_E_CLOSED : MESH_E_TIMEOUT, true);
}

void work_start(uv_loop_t *loop, struct work *w, enum work_queue queue, work_fn run, work_done_fn done)
{
	struct queue *q = &queues[queue];
	uint64_t timeout_ms = w->timeout_ms ? w->timeout_ms : q->timeout_ms;
	assert(!w->handles);
	w->queue = queue;
	w->run = run;
	w->done = done;
	w->active = true;
	w->cancelled = false;
	w->handles = 2;
	(void)uv_async_init(loop, &w->ran, on_ran); /* it shares the descriptor that uv_loop_init has opened */
	(void)uv_timer_init(loop, &w->deadline);    /* cannot fail */
	w->ran.data = w->deadline.data = w;
	if (timeout_ms)
		uv_timer_start(&w->deadline, on_deadline, timeout_ms, 0);
	pthread_mutex_lock(&lock);
	w->status = enqueue(q, w);
	pthread_mutex_unlock(&lock);
	if (w->status)
		end(w, w->status, false);
	else
		pthread_cond_signal(&q->wake);
}

void work_cancel(struct work *w)
{
	if (w->active && !w->cancelled && w->grace_ms)
		uv_timer_start(&w->deadline, on_deadline, w->grace_ms, 0);
	end(w, MESH_E_CLOSED, !w->grace_ms);
}

void work_group_start(struct work_group *g, struct work *w, enum work_queue queue, work_fn run, work_done_fn done)
{
	w->group = g;
	g->pending++;
	vec_push(&g->requests, w);
	work_start(g->loop, w, queue, run, done);
}

void work_group_cancel(struct work_group *g)
{
	for (size_t i = 0; i < g->requests.len; i++)
		work_cancel(g->requests.data[i]);
}
