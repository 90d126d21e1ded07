/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/tally.h"

#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "cli/core/api.h"
#include "cli/core/show.h"
#include "cli/service/delivery.h"

#define BARS_MAX 20

static bool wide_enough(void)
{
	struct winsize ws;

	return ioctl(1, TIOCGWINSZ, &ws) < 0 || !ws.ws_col || ws.ws_col >= 80;
}

/* ---- states -------------------------------------------------------------------------------------- */

static int state_number(const char *state)
{
	static const char *const states[] = { "",         "new",       "allocated", "pending",  "assigned",
		                              "accepted", "preparing", "ready",     "starting", "running",
		                              "complete", "shutdown",  "failed",    "rejected" };

	for (size_t i = 1; i < ARRAY_SIZE(states); i++)
		if (!strcmp(states[i], state))
			return (int)i;
	return 0;
}
#define RUNNING 9

bool task_state_is_final(const char *state)
{
	return state_number(state) > RUNNING;
}

/* ---- lines ---- */

struct drawing {
	struct tally *tally;
	struct screen *screen;
	struct sample now;
};

static void overall(struct drawing *d, int64_t running, int64_t want)
{
	char text[128], surplus[48] = "";

	if (running > want)
		snprintf(surplus, sizeof(surplus), ", and %lld to stop", (long long)(running - want));
	snprintf(text, sizeof(text), "%s%lld out of %lld tasks%s", d->now.rollback ? "rolling back update: " : "",
	         (long long)MIN(running, want), (long long)want, surplus);
	screen_line(d->screen, "overall progress", text);
}

/* An error in one line of at most 75 bytes. */
static void short_error(const char *error, char out[160])
{
	if (strlen(error) > 75)
		snprintf(out, 160, "%.74s\xe2\x80\xa6", error);
	else
		snprintf(out, 160, "%s", error);

	for (char *p = out; *p; p++)
		if (*p == '\n')
			*p = ' ';
}

static void task_line(struct drawing *d, const json_t *task, const char *id)
{
	char text[160], action[16];
	const char *error = js(task, "Status.Err"), *state = js(task, "Status.State");

	if (d->tally->done)
		return;
	if (*error) {
		short_error(error, text);
		/* A terminal needs short lines to redraw them. The reason to wait for a volume ends with a command. */
		screen_line(d->screen, id, !d->screen->tty && task_awaits_volume(task) ? error : text);
	} else if (d->screen->tty && !task_state_is_final(js(task, "DesiredState")) && !task_state_is_final(state)) {
		snprintf(action, sizeof(action), "%-9s", state);
		if (d->tally->bars)
			screen_bar(text, sizeof(text), action, state_number(state), RUNNING);
		else
			snprintf(text, sizeof(text), "%s", action);
		screen_line(d->screen, id, text);
	}
}

/* Of the tasks in a slot (or on a node), the one with the lowest desired state is shown, then the lowest state. */
static bool stands_before(const json_t *old, const json_t *new)
{
	int od = state_number(js(old, "DesiredState")), nd = state_number(js(new, "DesiredState"));

	if (od != nd)
		return od < nd;
	return state_number(js(old, "Status.State")) <= state_number(js(new, "Status.State"));
}

void tally_pick_tasks(struct sample now, struct map *out)
{
	EACH(t, now.tasks) {
		char key[64];
		const char *node = js(t, "NodeID");
		if (!state_number(js(t, "DesiredState")) || !state_number(js(t, "Status.State")))
			continue;
		if (!jo(now.service, "Spec.Mode.Global"))
			snprintf(key, sizeof(key), "%lld", (long long)ji(t, "Slot"));
		else
			snprintf(key, sizeof(key), "%s", node);
		json_t *old = map_get(out, key);
		if ((old && stands_before(old, t)) || (*node && !node_is_active(now.nodes, node)))
			continue;
		map_put(out, key, t);
	}
}

bool task_runs(const json_t *t)
{
	return !task_state_is_final(js(t, "DesiredState")) && !strcmp(js(t, "Status.State"), "running");
}

static int64_t count_and_draw(struct drawing *d, struct map *by, int64_t want, bool slots)
{
	int64_t running = 0;
	char id[64];

	/* A task may fail after the service had converged: show its line again. */
	MAP_FOREACH(by, e)
		if (d->tally->done && strcmp(js(e->value, "Status.State"), "running"))
			d->tally->done = false;
	MAP_FOREACH(by, e) {
		running += task_runs(e->value);
		if (want > BARS_MAX || !*e->key)
			continue;
		if (slots) {
			uintptr_t n = (uintptr_t)map_get(&d->tally->slots, e->key);
			if (!n) {
				n = d->tally->slots.count + 1;
				map_put(&d->tally->slots, e->key, (void *)n);
			}
			if ((int64_t)n > want)
				continue;
			snprintf(id, sizeof(id), "%d/%lld", (int)n, (long long)want);
		} else {
			snprintf(id, sizeof(id), "%.12s", e->key);
		}
		task_line(d, e->value, id);
	}
	return running;
}

static bool update_replicated(struct drawing *d)
{
	json_t *r = jo(d->now.service, "Spec.Mode.Replicated.Replicas");
	int64_t want = r ? json_integer_value(r) : 1;
	struct map by = { 0 };
	char id[48];

	if (!d->tally->initialized) {
		screen_line(d->screen, "overall progress", " ");
		for (int64_t i = 1; i <= want && want <= BARS_MAX; i++) {
			snprintf(id, sizeof(id), "%lld/%lld", (long long)i, (long long)want);
			screen_line(d->screen, id, " ");
		}
		d->tally->initialized = true;
	}
	tally_pick_tasks(d->now, &by);
	int64_t running = count_and_draw(d, &by, want, true);
	map_fini(&by);
	if (!d->tally->done)
		overall(d, running, want);
	d->tally->done |= running == want;
	return running == want;
}

static bool update_global(struct drawing *d)
{
	struct map by = { 0 };

	tally_pick_tasks(d->now, &by);
	int64_t want = (int64_t)by.count;
	if (!d->tally->initialized) {
		if (!want) {
			map_fini(&by);
			screen_line(d->screen, "overall progress", "waiting for new tasks");
			return false;
		}
		screen_line(d->screen, "overall progress", " ");
		d->tally->initialized = true;
	}
	int64_t running = count_and_draw(d, &by, want, false);
	map_fini(&by);
	if (!d->tally->done)
		overall(d, running, want);
	d->tally->done |= running == want;
	return running == want;
}

/* Does the task belong to the present run of the job? */
static bool of_iteration(const struct drawing *d, const json_t *t)
{
	return ji(t, "JobIteration.Index") == ji(d->now.service, "JobStatus.JobIteration.Index");
}

struct job_count {
	int64_t complete, active;
	int64_t failed; /* nodes on which tasks of the run have only failed */
};

static struct job_count count_job(struct drawing *d)
{
	struct job_count n = { 0 };
	struct map good = { 0 }, bad = { 0 };
	const char *newest = "";

	EACH(t, d->now.tasks) {
		const char *state = js(t, "Status.State");
		bool complete = !strcmp(state, "complete"),
		     failed = !strcmp(state, "failed") || !strcmp(state, "rejected");
		if (!of_iteration(d, t))
			continue;
		n.complete += complete;
		n.active += !task_state_is_final(state);
		if (complete || failed || !task_state_is_final(state))
			map_put(failed ? &bad : &good, js(t, "NodeID"), t);
		if (failed && strcmp(js(t, "CreatedAt"), newest) > 0) {
			newest = js(t, "CreatedAt");
			short_error(js(t, "Status.Err"), d->tally->failure);
		}
	}
	MAP_FOREACH(&bad, e)
		n.failed += !map_has(&good, e->key);
	map_fini(&good);
	map_fini(&bad);
	return n;
}

static bool update_job(struct drawing *d)
{
	bool global = jo(d->now.service, "Spec.Mode.GlobalJob") != NULL;
	int64_t want = ji(d->now.service, "Spec.Mode.ReplicatedJob.TotalCompletions");
	int64_t at_once = ji(d->now.service, "Spec.Mode.ReplicatedJob.MaxConcurrent");
	struct job_count n = count_job(d);
	char text[160], action[64];

	if (global)
		want = n.complete + n.active + n.failed;
	else if (!jo(d->now.service, "Spec.Mode.ReplicatedJob.TotalCompletions"))
		want = 1;
	if (global && !want) {
		screen_line(d->screen, "job progress", "waiting for tasks");
		return false;
	}
	snprintf(action, sizeof(action), "%lld out of %lld complete", (long long)MIN(n.complete, want),
	         (long long)want);
	if (d->screen->tty && d->tally->bars)
		screen_bar(text, sizeof(text), action, n.complete, want);
	else
		snprintf(text, sizeof(text), "%s", action);
	screen_line(d->screen, "job progress", text);
	if (!global) {
		int64_t left = want - n.complete;
		int64_t allowed = at_once ? MIN(at_once, left) : left;
		snprintf(text, sizeof(text), "%lld out of %lld tasks", (long long)n.active,
		         (long long)MAX(allowed, n.active));
		screen_line(d->screen, "active tasks", text);
	}
	if (*d->tally->failure)
		screen_line(d->screen, "last failure", d->tally->failure);
	if (n.active || n.complete >= want || !*d->tally->failure)
		d->tally->idle_since = 0;
	else if (!d->tally->idle_since)
		d->tally->idle_since = clock_mono_ns();
	return n.complete >= want;
}

bool service_is_job(const json_t *service)
{
	return jo(service, "Spec.Mode.ReplicatedJob") || jo(service, "Spec.Mode.GlobalJob");
}

void tally_init(struct tally *t)
{
	*t = (struct tally){ .bars = wide_enough() };
}

void tally_fini(struct tally *t)
{
	map_fini(&t->slots);
}

bool tally_show(struct tally *t, struct screen *screen, struct sample now)
{
	struct drawing d = { t, screen, now };

	if (service_is_job(now.service))
		return update_job(&d);
	return jo(now.service, "Spec.Mode.Global") ? update_global(&d) : update_replicated(&d);
}
