/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: counts a service's tasks, and shows them with docker's texts and bars. It sends no request. */
#pragma once

#include <jansson.h>

#include "base/core/map.h"
#include "cli/core/screen.h"

/* The API has just given these answers. They are borrowed. */
struct sample {
	json_t *service, *tasks, *nodes;
	bool rollback; /* The service is being rolled back. */
};

/* This lasts from one sample to the next. */
struct tally {
	struct map slots; /* It maps a slot's number, as text, to the number of its line. */
	bool initialized, done, bars;
	int64_t idle_since; /* Since this mono_ns no task of an incomplete job runs or will. It is 0 if one does. */
	char failure[160];  /* It is the error of a job's newest failed task. */
};

void tally_init(struct tally *t);
void tally_fini(struct tally *t);
/* Returns true if all tasks run, or the job is complete. */
bool tally_show(struct tally *t, struct screen *screen, struct sample now);
/* Maps each slot, or each node of a global service, to the task that stands for it. The map borrows its values. */
void tally_pick_tasks(struct sample now, struct map *out);

bool service_is_job(const json_t *service);
bool task_state_is_final(const char *state);
/* Does the task run, and is it to go on? */
bool task_runs(const json_t *t);
