/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: why a task is to stop, and what its stop waits for (control/manager/orchestrator/gate/gate.h). */
#pragma once

#include "control/model/objects/common.h"

enum md_stop_cause : int {
	MD_STOP_UPDATE, /* A rollback is an update too. */
	MD_STOP_RESTART,
	MD_STOP_SCALE,
	MD_STOP_DRAIN,     /* Its node is drained, or its constraints rule that node out. */
	MD_STOP_REBALANCE, /* A rebalance, a pool or its pod moves it, or it returns after a reboot. */
	MD_STOP_MOVE,      /* Its volume moves. */
	MD_STOP_REBOOT,    /* The leader reboots its machine. */
	MD_STOP_SHUTDOWN,  /* Somebody shuts its machine down by hand. */

	/* The causes from here on are forced. */
	MD_STOP_SPARE,     /* It has ended, has not begun, or its slot keeps a better task. */
	MD_STOP_LOST,      /* Its node is lost, or cannot serve it. */
	MD_STOP_POWER_OFF, /* It has stayed on a machine that goes down now. */
	MD_STOP_MISPLACED, /* It runs on the wrong copy of a volume. */
	MD_STOP_REMOVED,   /* Its service is removed, or has another mode. */
	MD_STOP_SLEEP,
	MD_STOP_JOB,
	MD_STOP_CAUSE_MAX
};
#define MD_STOP_FIRST_FORCED MD_STOP_SPARE

enum md_wait_reason : int {
	MD_WAIT_NONE,      /* The task may stop. */
	MD_WAIT_STOPPING,  /* Another member stops. */
	MD_WAIT_MATE,      /* A task of its pod leaves before it. */
	MD_WAIT_SUCCESSOR, /* A new task is not ready yet. */
	MD_WAIT_FIRST,     /* A task that serves worse goes first. */
	MD_WAIT_MEMBER,    /* Another member is not healthy. */
	MD_WAIT_START,     /* Another replica has not started yet. */
	MD_WAIT_PACE,      /* The update replaces as many tasks as its parallelism allows. */
	MD_WAIT_UPDATE,    /* An update replaces a task that has to be up first. */
	MD_WAIT_READY,     /* Too few tasks are ready. */
	MD_WAIT_LAST,      /* It is the last ready task. */
	MD_WAIT_REASON_MAX
};

/* A task is to stop, and waits. */
struct md_stop_wait {
	enum md_stop_cause cause;
	enum md_wait_reason reason;
	task_id awaited; /* It is empty if no single task is waited for. */
	char *text;      /* It follows the words "waits for". */
};

extern const struct sch_enum md_stop_cause_names;
extern const struct schema md_stop_wait_schema;

/* Returns a sentence such as "the drain waits for member db.2 to be healthy". The caller frees it. */
char *md_stop_wait_text(const struct md_stop_wait *w);
