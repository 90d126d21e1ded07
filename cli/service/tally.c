/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/tally.h"

#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>

#include "cli/core/api.h"
#include "cli/core/show.h"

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

static bool task_state_is_final(const char *state)
{
	return state_number(state) > RUNNING;
}

/* ---- lines ---- */

struct drawing {
	struct tally *tally;
	struct screen *screen;
	const json_t *change;
};

static void overall(struct drawing *d, int64_t running, int64_t want)
{
	char text[128], surplus[48] = "";

	if (running > want)
		snprintf(surplus, sizeof(surplus), ", and %lld to stop", (long long)(running - want));
	snprintf(text, sizeof(text), "%s%lld out of %lld tasks%s",
	         jo(d->change, "Rollback") ? "rolling back update: " : "", (long long)MIN(running, want),
	         (long long)want, surplus);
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

/* Returns the number of the slot's line. Slots get their lines in the order in which they appear. */
static int64_t line_of_slot(struct tally *t, int64_t slot)
{
	char key[24];

	snprintf(key, sizeof(key), "%lld", (long long)slot);
	if (!map_has(&t->slots, key))
		map_put(&t->slots, key, (void *)(uintptr_t)(t->slots.count + 1));
	return (int64_t)(uintptr_t)map_get(&t->slots, key);
}

/* Gives the lines their places on a terminal. */
static void reserve_lines(struct drawing *d, int64_t slots)
{
	char id[48];

	screen_line(d->screen, "overall progress", " ");
	for (int64_t i = 1; i <= slots && slots <= BARS_MAX; i++) {
		snprintf(id, sizeof(id), "%lld/%lld", (long long)i, (long long)slots);
		screen_line(d->screen, id, " ");
	}
	d->tally->initialized = true;
}

static void show_service(struct drawing *d)
{
	int64_t want = ji(d->change, "Wanted");
	bool global = jb(d->change, "Global");
	char id[48];

	if (global && want == 1 && !json_array_size(jo(d->change, "Tasks"))) {
		screen_line(d->screen, "overall progress", "waiting for new tasks");
		return;
	}
	if (!d->tally->initialized)
		reserve_lines(d, global ? 0 : want);

	EACH(t, jo(d->change, "Tasks")) {
		int64_t line = global ? 0 : line_of_slot(d->tally, ji(t, "Slot"));
		if (global)
			snprintf(id, sizeof(id), "%.12s", js(t, "NodeID"));
		else
			snprintf(id, sizeof(id), "%lld/%lld", (long long)line, (long long)want);
		if (*id && line <= want)
			task_line(d, t, id);
	}
	overall(d, ji(d->change, "Running"), want);
}

static void show_job(struct drawing *d)
{
	int64_t want = ji(d->change, "Wanted"), complete = ji(d->change, "Complete");
	const json_t *job = jo(d->change, "Job");
	char text[160], action[64];

	snprintf(action, sizeof(action), "%lld out of %lld complete", (long long)MIN(complete, want), (long long)want);
	if (d->screen->tty && d->tally->bars)
		screen_bar(text, sizeof(text), action, complete, want);
	else
		snprintf(text, sizeof(text), "%s", action);
	screen_line(d->screen, "job progress", text);

	if (!jb(d->change, "Global")) {
		snprintf(text, sizeof(text), "%lld out of %lld tasks", (long long)ji(job, "Active"),
		         (long long)ji(job, "Allowed"));
		screen_line(d->screen, "active tasks", text);
	}
	if (*js(job, "Err")) {
		short_error(js(job, "Err"), text);
		screen_line(d->screen, "last failure", text);
	}
}

void tally_init(struct tally *t)
{
	*t = (struct tally){ .bars = wide_enough() };
}

void tally_fini(struct tally *t)
{
	map_fini(&t->slots);
}

void tally_show(struct tally *t, struct screen *screen, const json_t *change)
{
	struct drawing d = { t, screen, change };

	if (jo(change, "Tasks"))
		show_service(&d);
	else if (jo(change, "Job") && !jb(change, "Job.Scheduled"))
		show_job(&d);
}
