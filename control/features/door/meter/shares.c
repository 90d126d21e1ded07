/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Each update sorts a service's tasks by their errors. The better half are "the others", and only the rest can lose
 * requests. tests/sim/test_failing_tasks.c compares these rules with doing nothing.
 */
#include "control/features/door/meter/shares.h"

#include <math.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "control/model/routes/delta.h"

#define HISTORY_MAX 50 /* This many earlier requests count beside those since the last update. */
#define ERRORS_MIN 4   /* Fewer errors prove nothing. */
#define TIMES_WORSE 5  /* An outlier fails this many times as often as the others. */
/* A task loses requests only after this many strikes, because a healthy program may fail for a moment. */
#define STRIKES 5
#define SHARE_TRIAL 5 /* Errors at this share, in percent, begin a pause. */
/* This is added to each response time. Tasks keep up while they answer in twice their best time. */
#define SLACK_MS 100
#define BEST_DRIFT 1.001 /* The best time doubles in 12 minutes, so it follows a program that has become slower. */
#define TOLERANCE 10     /* About one in this many requests may fail during a trial, or be abandoned. */
#define PAUSE_NS (5 * NS_PER_SEC)
#define HOLD_NS (60 * NS_PER_SEC)   /* All tasks keep their shares for this long after they have not kept up. */
#define FORGET_NS (30 * NS_PER_SEC) /* A task without requests for this long is forgotten, because it may be gone. */

struct answers {
	double requests, errors;
	double abandoned; /* Clients have given up this many requests. They count as errors too. */
	double log_ms;    /* This sums the logarithms of the times of all requests without an error. */
};

struct task_stats {
	struct answers history;
	uint32_t requests, errors; /* These count since the last update. */
	uint32_t strikes;          /* An update adds one for an outlier. Otherwise it removes one at a full share. */
	uint32_t share;            /* The share is in percent. It is 0 during a pause. */
	int64_t heard_at, paused_at;
};

struct service {
	struct map tasks; /* This maps a task id to its struct task_stats. */
	double best_ms;   /* This is the lowest mean response time, or 0 before the first measurement. */
	int64_t held_until;
};

static void service_free(struct service *v)
{
	map_free_values(&v->tasks);
	free(v);
}

void shares_fini(struct door_shares *s)
{
	map_fini_with(&s->services, service_free);
	*s = (struct door_shares){ 0 };
}

void shares_follow(struct door_shares *s, const struct map *services)
{
	MAP_FOREACH(&s->services, e)
		if (!map_has(services, e->key)) {
			service_free(map_del(&s->services, e->key));
			s->changed = true;
		}

	MAP_FOREACH(services, e)
		(void)MAP_ENSURE(&s->services, e->key, struct service);
}

static void set_share(struct door_shares *s, struct task_stats *t, uint32_t percent)
{
	if (t->share != percent)
		s->changed = true;
	t->share = percent;
}

/* Returns NULL if the task's service is not followed, or has too many tasks. */
static struct task_stats *ensure_task(struct door_shares *s, const struct door_line *l)
{
	struct service *v = map_get(&s->services, l->service.s);
	if (!v)
		return NULL;

	struct task_stats *t = map_get(&v->tasks, l->task.s);
	if (t)
		return t;
	if (v->tasks.count == SHARES_TASKS_MAX)
		return NULL;

	t = MAP_ENSURE(&v->tasks, l->task.s, struct task_stats);
	t->share = DOOR_SHARE_FULL;
	return t;
}

void shares_count(struct door_shares *s, const struct door_line *l, int64_t now)
{
	if (!l->forwarded || ID_EMPTY(l->task))
		return;
	struct task_stats *t = ensure_task(s, l);
	if (!t)
		return;

	t->heard_at = now;
	t->requests++;
	t->history.requests++;
	if (door_line_abandoned(l))
		t->history.abandoned++;
	if (door_line_failed(l)) {
		t->errors++;
		t->history.errors++;
	} else {
		t->history.log_ms += log((double)l->ms + SLACK_MS);
	}

	/* With leastconn, HAProxy gives an idle task the next request at any weight but 0. So a pause begins at once. */
	if (t->share == SHARE_TRIAL && TOLERANCE * t->errors > t->requests) {
		set_share(s, t, 0);
		t->paused_at = now;
	}
}

static double error_ratio(const struct task_stats *t)
{
	return t->history.errors / t->history.requests;
}

/* The lower ratio of errors comes first, and then the larger share. */
static int by_errors(const void *a, const void *b)
{
	const struct task_stats *x = *(const struct task_stats *const *)a;
	const struct task_stats *y = *(const struct task_stats *const *)b;

	if (error_ratio(x) > error_ratio(y))
		return 1;
	if (error_ratio(x) < error_ratio(y))
		return -1;
	return (int)y->share - (int)x->share;
}

static struct answers sum_of(struct task_stats *const *tasks, size_t n)
{
	struct answers sum = { 0 };
	for (size_t i = 0; i < n; i++) {
		sum.requests += tasks[i]->history.requests;
		sum.errors += tasks[i]->history.errors;
		sum.log_ms += tasks[i]->history.log_ms;
		sum.abandoned += tasks[i]->history.abandoned;
	}
	return sum;
}

/* Returns the part of its requests that a task still fails. Earlier errors do not count once it has recovered. */
static double failing_part(const struct task_stats *t)
{
	return MIN(error_ratio(t), (double)t->errors / t->requests);
}

/* One error more is assumed of the others, so that a few good answers prove nothing. */
static bool is_outlier(const struct task_stats *t, const struct answers *others)
{
	return t->history.errors >= ERRORS_MIN &&
	       failing_part(t) >= TIMES_WORSE * (others->errors + 1) / (others->requests + 1);
}

/* Clients also give up in an overload. Unlike a hang, that makes the task's last answers slow. */
static bool is_overloaded(const struct service *v, const struct task_stats *t)
{
	const struct answers *own = &t->history;
	double answers = own->requests - own->errors;
	if (answers < 1 || 2 * own->abandoned <= own->errors)
		return false;
	return exp(own->log_ms / answers) > 2 * v->best_ms;
}

/* A task loses the part of its share that it fails, half at most. Each good answer brings a percent back. */
static void adjust_share(struct door_shares *s, const struct service *v, struct task_stats *t,
                         const struct answers *others)
{
	if (is_outlier(t, others) && !is_overloaded(v, t)) {
		t->strikes = MIN(t->strikes + 1, STRIKES);
		if (t->strikes == STRIKES) {
			double kept = MAX(1 - failing_part(t), 0.5);
			set_share(s, t, MAX((uint32_t)(t->share * kept), SHARE_TRIAL));
		}
		return;
	}

	uint32_t good_answers = t->requests - t->errors;
	set_share(s, t, MIN(t->share + t->share / 4 + good_answers, DOOR_SHARE_FULL));
	if (t->share == DOOR_SHARE_FULL && t->strikes)
		t->strikes--;
}

static void decay(struct task_stats *t)
{
	double kept = MIN(HISTORY_MAX / t->history.requests, 1);
	t->history.requests *= kept;
	t->history.errors *= kept;
	t->history.log_ms *= kept;
	t->history.abandoned *= kept;

	t->requests = 0;
	t->errors = 0;
}

/* An error costs a task little, and an answer more. So the requests that move can overload the others. */
static bool answers_in_time(struct service *v, const struct answers *all)
{
	double answers = all->requests - all->errors;
	if (answers < ERRORS_MIN)
		return true;

	double ms = exp(all->log_ms / answers); /* A few slow requests hardly move a geometric mean. */
	v->best_ms = v->best_ms > 0 ? MIN(v->best_ms * BEST_DRIFT, ms) : ms;
	return ms <= 2 * v->best_ms;
}

/* Only the better half counts, because the clients of a task that hangs give up without any overload. */
static bool clients_wait(const struct answers *others)
{
	return others->abandoned < ERRORS_MIN || TOLERANCE * others->abandoned < others->requests;
}

static void judge(struct door_shares *s, struct service *v, struct task_stats **tasks, size_t n, int64_t now)
{
	size_t better = (n + 1) / 2;
	qsort(tasks, n, sizeof(*tasks), by_errors);

	const struct answers others = sum_of(tasks, better);
	const struct answers all = sum_of(tasks, n);
	if (!answers_in_time(v, &all) || !clients_wait(&others))
		v->held_until = now + HOLD_NS;

	for (size_t i = 0; i < n; i++) {
		struct task_stats *t = tasks[i];
		if (i < better || now < v->held_until) {
			set_share(s, t, DOOR_SHARE_FULL);
			t->strikes = 0;
		} else if (!t->share) {
			if (now - t->paused_at >= PAUSE_NS)
				set_share(s, t, SHARE_TRIAL);
		} else if (t->requests) {
			adjust_share(s, v, t, &others);
		}
		decay(t);
	}
}

static void update_service(struct door_shares *s, struct service *v, int64_t now)
{
	CLEAN_VEC struct VEC(struct task_stats *) tasks = { 0 };
	MAP_FOREACH(&v->tasks, e) {
		struct task_stats *t = e->value;
		if (now - t->heard_at < FORGET_NS) {
			vec_push(&tasks, t);
			continue;
		}
		set_share(s, t, DOOR_SHARE_FULL);
		free(map_del(&v->tasks, e->key));
	}

	if (tasks.len)
		judge(s, v, tasks.data, tasks.len, now);
}

void shares_update(struct door_shares *s, int64_t now)
{
	MAP_FOREACH(&s->services, e)
		update_service(s, e->value, now);
}

void shares_each(const struct door_shares *s,
                 void (*fn)(void *arg, const char *service, const char *task, uint32_t percent), void *arg)
{
	MAP_FOREACH(&s->services, v) {
		const struct service *service = v->value;
		MAP_FOREACH(&service->tasks, e) {
			const struct task_stats *t = e->value;
			if (t->share < DOOR_SHARE_FULL)
				fn(arg, v->key, e->key, t->share);
		}
	}
}
