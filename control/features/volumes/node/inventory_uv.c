/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/node/inventory.h"

#include <sys/param.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/agent/volume/survey.h"

#define EVERY_MS 10000
#define SOON_MS 50
#define LEADER_MS 3000
#define WRITE_PAUSE_MS 1000      /* Writes cause a listing at most this often, because those to caches never end. */
#define LIST_PAUSE_FACTOR 10     /* The pause after a listing is this many times its duration. */
#define MEASURE_PAUSE_FACTOR 200 /* The pause after a measurement is this many times its duration. */
#define ASK_NS (500 * NS_PER_MS)
#define QUICK_FILES_MAX 5000
#define MEASURE_NS (3600 * NS_PER_SEC)

struct question {
	struct inventory *inventory;
	struct rpc_call *call;
	struct str_list paths;
	bool quick;
	bool covered; /* It came before the listing began. */
};

struct waiter {
	rpc_ran_fn done;
	void *arg;
	uint64_t deadline; /* It waits for a leader until this uv_now. */
};

/* Listing goes on while a measurement takes minutes, so the two are separate surveys. */
struct inventory {
	struct inventory_env env;
	uv_timer_t timer;
	struct wire_volumes last;
	struct folder_watch *watch;
	uv_poll_t *writes;     /* It waits for the first write to a watched mount. It may be NULL. */
	uint64_t write_after;  /* The next write causes no listing before this uv_now. */
	struct str_list looks; /* The leader wants to know what is at these paths. */
	uint64_t armed, frozen;
	bool reported;           /* The list in the field last was sent to the leader. */
	bool listing, measuring; /* Such a survey runs on a thread. */
	bool changed;            /* Something has changed since the listing began. */
	bool wanted;             /* A leader has asked for reports. */
	bool hurry;              /* The next listing follows the running one at once. */
	bool closing, closed;
	uint64_t list_began, list_after, measure_began, measure_after; /* These are times of uv_now. */
	struct VEC(struct question *) questions;
	struct VEC(struct waiter) waiters;
	size_t covered; /* This many waiters came before the listing began. */
};

static const struct mesh_err no_report = { MESH_E_NO_LEADER, "this node cannot report its volumes to a manager" };

static void on_timer(uv_timer_t *t);

static void free_when_done(struct inventory *v)
{
	if (!v->closed || v->listing || v->measuring)
		return;

	sch_clear(&wire_volumes_schema, &v->last);
	folder_watch_free(v->watch);
	strs_clear(&v->looks);
	vec_fini(&v->questions);
	vec_fini(&v->waiters);
	free(v);
}

static void list_soon(struct inventory *v)
{
	if (v->listing) {
		v->changed = true;
		return;
	}

	uint64_t now = uv_now(v->env.loop);
	uint64_t wait_ms = MAX(v->list_after, now + SOON_MS) - now;
	if (!uv_is_active((uv_handle_t *)&v->timer) || uv_timer_get_due_in(&v->timer) > wait_ms)
		uv_timer_start(&v->timer, on_timer, wait_ms, 0);
}

static int by_name(const void *name, const void *volume)
{
	return strcmp(name, ((const struct wire_volume *)volume)->name);
}

/* Copies a volume's size from another survey, if that has measured it and the volume has data in both. */
static void copy_size(struct wire_volume *to, const struct wire_volumes *from)
{
	if (to->empty || !from->volumes.n)
		return;

	const struct wire_volume *known = bsearch(to->name, from->volumes.v, from->volumes.n, sizeof(*known), by_name);
	if (!known || known->created_at != to->created_at)
		return;
	if (known->size < 0 || known->empty)
		return;

	to->size = known->size;
	to->used = known->used;
	to->written_at = known->written_at;
	to->modified_at = known->modified_at;
}

/* Takes next, and tells the leader if it is news. */
static void publish(struct inventory *v, struct wire_volumes *next)
{
	next->armed = v->armed;
	next->frozen = v->frozen;
	if (v->reported && !sch_equal(&wire_volumes_schema, next, &v->last))
		v->reported = false;

	sch_clear(&wire_volumes_schema, &v->last);
	v->last = *next;
	if (!v->reported)
		v->reported = rpc_leader_send(v->env.leader, WIRE_VOLUMES, &v->last);
}

static void on_measured(void *arg, const struct wire_volumes *found)
{
	struct inventory *v = arg;
	v->measuring = false;
	if (v->closing) {
		free_when_done(v);
		return;
	}

	uint64_t now = uv_now(v->env.loop);
	v->measure_after = now + (now - v->measure_began) * MEASURE_PAUSE_FACTOR;
	if (!found)
		return;

	struct wire_volumes next;
	sch_copy(&wire_volumes_schema, &next, &v->last);
	for (size_t i = 0; i < next.volumes.n; i++)
		copy_size(&next.volumes.v[i], found);
	publish(v, &next);
}

static void measure_if_due(struct inventory *v)
{
	if (v->measuring || !v->last.volumes.n || uv_now(v->env.loop) < v->measure_after)
		return;

	v->measuring = true;
	v->measure_began = uv_now(v->env.loop);
	agent_survey_volumes(v->env.agent, &(struct survey_spec){ MEASURE_NS }, on_measured, v);
}

static void question_free(void *job)
{
	struct question *q = job;
	vec_remove_item(&q->inventory->questions, q);
	strs_clear(&q->paths);
	free(q);
}

static void answer_all(struct inventory *v, bool listed)
{
	while (v->questions.len && v->questions.data[0]->covered) {
		if (listed)
			rpc_answer(v->questions.data[0]->call, &v->last);
		else
			rpc_fail(v->questions.data[0]->call, MESH_E_CORRUPT, "it cannot read its volumes");
		question_free(v->questions.data[0]);
	}
}

static void serve_waiters(struct inventory *v, bool listed)
{
	for (; v->covered; v->covered--) {
		struct waiter w = v->waiters.data[0];
		if (listed && !v->env.leader->conn && uv_now(v->env.loop) < w.deadline)
			return;

		vec_remove(&v->waiters, 0);
		if (listed)
			rpc_leader_volumes(v->env.leader, &v->last, w.done, w.arg);
		else
			w.done(w.arg, no_report.code, &no_report);
	}
}

/* A machine may be lost at any moment, so the leader hears of a mount's first write at once. */
static void on_write(uv_poll_t *poll, int, int)
{
	struct inventory *v = poll->data;
	(void)uv_poll_stop(poll); /* It cannot fail. */
	if (v->listing)
		return;

	uint64_t now = uv_now(v->env.loop);
	uint64_t at = MAX(now, MAX(v->write_after, v->list_after));
	v->write_after = at + WRITE_PAUSE_MS;
	if (uv_timer_get_due_in(&v->timer) > at - now)
		uv_timer_start(&v->timer, on_timer, at - now, 0);
}

/* If this fails, the next regular listing finds the write. */
static void await_write(struct inventory *v)
{
	int fd = folder_watch_fd(v->watch);
	if (!v->writes && fd >= 0) {
		CLEAN_FREE uv_poll_t *poll = XNEW(uv_poll_t);
		poll->data = v;
		if (!uv_poll_init(v->env.loop, poll, fd))
			v->writes = TAKE(poll);
	}
	if (v->writes)
		(void)uv_poll_start(v->writes, UV_READABLE, on_write);
}

static uint64_t next_listing_ms(const struct inventory *v)
{
	if (v->hurry)
		return 0;
	if (v->waiters.len)
		return LEADER_MS / 4;
	return EVERY_MS;
}

static void on_listed(void *arg, const struct wire_volumes *found)
{
	struct inventory *v = arg;
	v->listing = false;
	if (v->closing) {
		free_when_done(v);
		return;
	}

	if (found) {
		struct wire_volumes next;
		sch_copy(&wire_volumes_schema, &next, found);
		for (size_t i = 0; i < next.volumes.n; i++)
			if (next.volumes.v[i].size < 0)
				copy_size(&next.volumes.v[i], &v->last);
		publish(v, &next);
	}

	bool listed = found != NULL;
	answer_all(v, listed);
	serve_waiters(v, listed);

	uint64_t now = uv_now(v->env.loop);
	uint64_t pause_ms = (now - v->list_began) * LIST_PAUSE_FACTOR;
	v->list_after = now + MIN(pause_ms, EVERY_MS);
	uv_timer_start(&v->timer, on_timer, next_listing_ms(v), 0);
	if (v->changed)
		list_soon(v);

	await_write(v);
	measure_if_due(v);
}

static void on_timer(uv_timer_t *t)
{
	struct inventory *v = CONTAINER_OF(t, struct inventory, timer);
	v->listing = true;
	v->changed = false;
	v->hurry = false;
	v->covered = v->waiters.len;
	v->list_began = uv_now(t->loop);

	CLEAN_STRS struct str_list looks = { 0 };
	strs_add_all(&looks, &v->looks);
	bool quick = true;
	for (size_t i = 0; i < v->questions.len; i++) {
		v->questions.data[i]->covered = true;
		quick &= v->questions.data[i]->quick;
		strs_add_all(&looks, &v->questions.data[i]->paths);
	}

	const struct survey_spec spec = { v->questions.len ? ASK_NS : 0, &looks, v->watch,
		                          quick ? QUICK_FILES_MAX : 0 };
	agent_survey_volumes(v->env.agent, &spec, on_listed, v);
}

void inventory_changed(struct inventory *v)
{
	if (v && v->wanted)
		list_soon(v);
}

static void list_now(struct inventory *v)
{
	if (v->listing)
		v->hurry = true;
	else
		uv_timer_start(&v->timer, on_timer, 0, 0);
}

void inventory_hurry(struct inventory *v)
{
	if (v && v->wanted)
		list_now(v);
}

void inventory_look(struct inventory *v, const struct str_list *paths)
{
	if (!v || strs_same_set(&v->looks, paths))
		return;

	strs_clear(&v->looks);
	strs_add_all(&v->looks, paths);
	inventory_hurry(v);
}

void inventory_fence(struct inventory *v, uint64_t armed, uint64_t frozen)
{
	if (!v || (v->armed == armed && v->frozen == frozen))
		return;

	v->armed = armed;
	v->frozen = frozen;
	inventory_hurry(v);
}

void inventory_sync(struct inventory *v, rpc_ran_fn done, void *arg)
{
	if (!v) {
		done(arg, no_report.code, &no_report);
		return;
	}

	vec_push(&v->waiters, ((struct waiter){ done, arg, uv_now(v->env.loop) + LEADER_MS }));
	list_now(v);
}

void inventory_welcomed(struct inventory *v)
{
	v->wanted = true;
	v->reported = false;
	list_now(v);
}

void inventory_serve(struct inventory *v, struct rpc_call *call)
{
	struct question *q = XNEW(struct question);
	*q = (struct question){ v, call };
	const struct str_list *args = &call->request->args;
	q->quick = args->n == 1 && streq(args->v[0], WIRE_VOLUMES_QUICK);
	if (!q->quick)
		strs_add_all(&q->paths, args);
	vec_push(&v->questions, q);
	rpc_defer(call, question_free, q);
	list_now(v);
}

struct inventory *inventory_open(const struct inventory_env *env)
{
	struct inventory *v = XNEW(struct inventory);
	v->env = *env;
	v->watch = folder_watch_new();
	uv_timer_init(env->loop, &v->timer);
	return v;
}

static void on_closed(uv_handle_t *h)
{
	struct inventory *v = CONTAINER_OF((uv_timer_t *)h, struct inventory, timer);
	v->closed = true;
	free_when_done(v);
}

static void free_handle(uv_handle_t *h)
{
	free(h);
}

void inventory_close(struct inventory *v)
{
	v->closing = true;
	v->covered = v->waiters.len;
	serve_waiters(v, false);
	if (v->writes)
		uv_close((uv_handle_t *)TAKE(v->writes), free_handle);
	uv_close((uv_handle_t *)&v->timer, on_closed);
}
