/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  says how far a client's change of a service has come. meshctl and the dashboard only show the answer. Pure.
 * Owner: the answer borrows from the store.
 */
#pragma once

#include "control/features/releases/rollout.h"

/* The first two states go on, and the others end a wait. */
enum change_state {
	CHANGE_RUNNING,   /* Tasks are still to start, stop or complete. */
	CHANGE_VERIFYING, /* The tasks run, and are watched. */
	CHANGE_COMPLETED,
	CHANGE_PAUSED,
	CHANGE_ROLLED_BACK,
	CHANGE_FAILED,
	CHANGE_SUPERSEDED,
	CHANGE_STATE_MAX
};
extern const char *const change_state_names[CHANGE_STATE_MAX];

struct change_query {
	int64_t since; /* The client has made its change after this time. 0 stands for the time of the present spec. */
	bool is_rollback; /* The client has asked for a rollback, so that is no failure. */
	uint64_t release; /* The change is a step of this release of the service's stack, unless this is 0. */
	bool delivered;   /* All nodes have acknowledged every change. */
	int64_t now;
};

struct service_change {
	enum change_state state;
	char message[1280];     /* This says what the change waits for, or why it has not completed. It may be empty. */
	struct rollout rollout; /* It counts the tasks. */
	bool ended;             /* The service is no job, and all its tasks have ended with 0 as they are meant to. */
	bool scheduled;         /* The service is a job with a schedule, and the change has started no run. */
	int64_t watch_left;     /* The tasks that the change has started are watched for this long yet. */
};

struct service_change change_of(const struct store *s, const struct md_service *svc, struct change_query q);
/* Maps each slot, or each node of a global service, to its newest task of the present spec. The map borrows its values. */
void change_pick_tasks(const struct store *s, const struct md_service *svc, struct map *out);
