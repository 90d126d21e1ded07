/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * With leastconn, HAProxy gives an idle task the next request at any weight but 0. So a slow task is paused, and then
 * tried again. tests/sim/test_slow_tasks.c compares these rules with doing nothing.
 */
#include "control/features/door/meter/pauses.h"

#include <sys/param.h>

#include "base/os/clock.h"

#define SAMPLES 32     /* A task's p75 is that of this many good answers. */
#define SAMPLES_MIN 4  /* Fewer answers give no p75. */
#define TIMES_SLOWER 3 /* A slow answer takes more than this many times the others' p75. */
#define SLOW_MS_MIN 10 /* A shorter answer is never slow, because the proxy's clock has whole milliseconds. */
#define STREAK_MIN 5   /* A pause needs this many slow answers in a row. */
#define STREAK_NS (3 * NS_PER_SEC) /* The streak must also last this long. */
#define PAUSE_MIN_NS (5 * NS_PER_SEC)
#define PAUSE_MAX_NS (20 * NS_PER_SEC)
#define HOLD_NS (60 * NS_PER_SEC)   /* No task is paused for this long after the others have not kept up. */
#define FORGET_NS (60 * NS_PER_SEC) /* A task without requests for this long is forgotten, because it may be gone. */

/* During a pause, an answer of the others is late if it takes 1.5 times their best p75, and this much more. */
#define LATE_SLACK_MS 50
#define BEST_DRIFT 1.001 /* The best p75 doubles in 12 minutes, so it follows a program that has become slower. */

/* During a pause, the others' late and failed answers add to the strain, and each good answer takes 1 away. */
#define STRAIN_LATE 10
#define STRAIN_FAILED 50
#define STRAIN_MAX 100

enum task_state { TASK_SERVING, TASK_PAUSED, TASK_ON_TRIAL };

/* A streak is a row of slow answers. */
struct streak {
	uint32_t answers;
	int64_t first_at, last_at;
};

struct task_times {
	uint32_t ms[SAMPLES]; /* This is a ring of the last good answers' times. */
	uint64_t samples;
	struct streak streak;
	bool answered_fast; /* The task has given a good answer that was not slow since the last update. */
	enum task_state state;
	int64_t heard_at, paused_at, pause_ns;
};

struct service {
	struct map tasks; /* This maps a task id to its struct task_times. */
	uint32_t slow_ms; /* A longer answer is slow. It is 0 until a task has a p75. */
	double best_ms;   /* This is the others' lowest p75, or 0 until a task has one. */
	bool pausing;     /* Some task is paused or on trial. */
	uint32_t strain;
	int64_t held_until;
};

static void service_free(struct service *v)
{
	map_free_values(&v->tasks);
	free(v);
}

void pauses_fini(struct door_pauses *p)
{
	map_fini_with(&p->services, service_free);
	*p = (struct door_pauses){ 0 };
}

void pauses_follow(struct door_pauses *p, const struct map *services)
{
	MAP_FOREACH(&p->services, e)
		if (!map_has(services, e->key)) {
			service_free(map_del(&p->services, e->key));
			p->changed = true;
		}

	MAP_FOREACH(services, e)
		(void)MAP_ENSURE(&p->services, e->key, struct service);
}

static void set_state(struct door_pauses *p, struct task_times *t, enum task_state state)
{
	if ((t->state == TASK_PAUSED) != (state == TASK_PAUSED))
		p->changed = true;
	t->state = state;
}

/* Each trial that fails doubles the pause. */
static void begin_pause(struct door_pauses *p, struct service *v, struct task_times *t, int64_t now)
{
	t->pause_ns = t->state == TASK_ON_TRIAL ? MIN(2 * t->pause_ns, PAUSE_MAX_NS) : PAUSE_MIN_NS;
	t->paused_at = now;
	set_state(p, t, TASK_PAUSED);
	v->pausing = true;
}

static void end_pauses(struct door_pauses *p, struct service *v)
{
	MAP_FOREACH(&v->tasks, e)
		set_state(p, e->value, TASK_SERVING);
	v->pausing = false;
	v->strain = 0;
}

/* ---- answers ---- */

/* A refusal is no measure of speed, because a broken task may refuse everything at once. */
static bool is_good(const struct door_line *l)
{
	return l->code < 400 && !l->grpc && !door_line_failed(l);
}

static void count_strain(struct service *v, const struct door_line *l)
{
	if (door_line_failed(l))
		v->strain += STRAIN_FAILED;
	else if (l->ms > 1.5 * v->best_ms + LATE_SLACK_MS)
		v->strain += STRAIN_LATE;
	else if (v->strain)
		v->strain--;
}

static void extend_streak(struct streak *s, int64_t now)
{
	if (!s->answers)
		s->first_at = now;
	s->answers = MIN(s->answers + 1, STREAK_MIN);
	s->last_at = now;
}

static void count_speed(struct door_pauses *p, struct service *v, struct task_times *t, const struct door_line *l,
                        int64_t now)
{
	if (l->ms > v->slow_ms) {
		extend_streak(&t->streak, now);
		if (t->state == TASK_ON_TRIAL)
			begin_pause(p, v, t, now);
	} else if (is_good(l)) {
		t->streak = (struct streak){ 0 };
		t->answered_fast = true;
		set_state(p, t, TASK_SERVING);
	}
}

/* Returns NULL if the service has too many tasks. */
static struct task_times *ensure_task(struct service *v, const task_id *id)
{
	struct task_times *t = map_get(&v->tasks, id->s);
	if (t || v->tasks.count == PAUSES_TASKS_MAX)
		return t;
	return MAP_ENSURE(&v->tasks, id->s, struct task_times);
}

void pauses_count(struct door_pauses *p, const struct door_line *l, int64_t now)
{
	struct service *v = map_get(&p->services, l->service.s);
	if (!v || !l->forwarded || ID_EMPTY(l->task))
		return;
	struct task_times *t = ensure_task(v, &l->task);
	if (!t)
		return;

	t->heard_at = now;
	if (is_good(l))
		t->ms[t->samples++ % SAMPLES] = l->ms;

	if (v->pausing && t->state == TASK_SERVING)
		count_strain(v, l);
	if (v->strain >= STRAIN_MAX) {
		end_pauses(p, v);
		v->held_until = now + HOLD_NS;
	}

	if (v->slow_ms)
		count_speed(p, v, t, l, now);
}

/* ---- updates ---- */

static int by_time(const void *a, const void *b)
{
	uint32_t x = *(const uint32_t *)a;
	uint32_t y = *(const uint32_t *)b;
	return (x > y) - (x < y);
}

static uint32_t p75_of(const struct task_times *t)
{
	uint32_t sorted[SAMPLES];
	size_t n = MIN(t->samples, SAMPLES);

	memcpy(sorted, t->ms, sizeof(sorted));
	qsort(sorted, n, sizeof(*sorted), by_time);
	return sorted[n * 3 / 4];
}

/* The others' p75 is that of the slowest task in the faster half. */
static void update_limits(struct service *v)
{
	CLEAN_VEC struct VEC(uint32_t) all = { 0 };
	MAP_FOREACH(&v->tasks, e) {
		const struct task_times *t = e->value;
		if (t->samples >= SAMPLES_MIN)
			vec_push(&all, p75_of(t));
	}
	if (!all.len) {
		v->slow_ms = 0;
		v->best_ms = 0;
		return;
	}

	qsort(all.data, all.len, sizeof(*all.data), by_time);
	uint32_t p75 = MAX(all.data[(all.len - 1) / 2], 1);
	v->slow_ms = MAX(TIMES_SLOWER * p75, SLOW_MS_MIN);
	v->best_ms = v->best_ms > 0 ? MIN(v->best_ms * BEST_DRIFT, p75) : p75;
}

static bool is_slow(const struct streak *s)
{
	return s->answers == STREAK_MIN && s->last_at - s->first_at >= STREAK_NS;
}

/* Each task that is paused or on trial needs another one that has answered fast since the last update. */
static void judge(struct door_pauses *p, struct service *v, int64_t now)
{
	size_t fast = 0;
	size_t out = 0;
	MAP_FOREACH(&v->tasks, e) {
		struct task_times *t = e->value;
		if (t->state != TASK_SERVING)
			out++;
		else if (t->answered_fast)
			fast++;
		t->answered_fast = false;
	}
	if (!out || out > fast)
		end_pauses(p, v);

	MAP_FOREACH(&v->tasks, e) {
		struct task_times *t = e->value;
		if (t->state == TASK_PAUSED && now - t->paused_at >= t->pause_ns) {
			set_state(p, t, TASK_ON_TRIAL);
		} else if (t->state == TASK_SERVING && is_slow(&t->streak) && out < fast && now >= v->held_until) {
			begin_pause(p, v, t, now);
			out++;
		}
	}
}

static void forget_silent(struct door_pauses *p, struct service *v, int64_t now)
{
	MAP_FOREACH(&v->tasks, e) {
		struct task_times *t = e->value;
		if (now - t->heard_at < FORGET_NS)
			continue;

		set_state(p, t, TASK_SERVING);
		free(map_del(&v->tasks, e->key));
	}
}

void pauses_update(struct door_pauses *p, int64_t now)
{
	MAP_FOREACH(&p->services, e) {
		struct service *v = e->value;
		forget_silent(p, v, now);
		update_limits(v);
		judge(p, v, now);
	}
}

void pauses_each(const struct door_pauses *p, void (*fn)(void *arg, const char *service, const char *task), void *arg)
{
	MAP_FOREACH(&p->services, v) {
		const struct service *service = v->value;
		MAP_FOREACH(&service->tasks, e) {
			const struct task_times *t = e->value;
			if (t->state == TASK_PAUSED)
				fn(arg, v->key, e->key);
		}
	}
}
