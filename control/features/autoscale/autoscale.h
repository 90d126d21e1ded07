/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  how many tasks an autoscaled service should have, from what nodes report about its tasks.
 * Rules: the target that needs most tasks decides. More tasks come when they have been needed for `up`, and then at once
 *        as many as are needed. Fewer come when fewer, with a tenth to spare, have been enough for `down`, and never
 *        while a report is missing. Tasks that start need much CPU, so that counts again only a while after a change.
 *        Tasks that use all CPU they may have hide how much is missing; the clients that wait for them tell it.
 *        A new task gets only new connections and the proxies' requests, so none comes for clients that keep theirs.
 * Pure:  no state but struct autoscale_memory, which the caller keeps. A new leader begins without it.
 * Units: ns; loads in thousandths.
 */
#pragma once

#include "control/model/labels/labels.h"
#include "control/model/wire/wire.h"

/* Reports that are older do not count. Nodes send one every WIRE_LOAD_EVERY even if nothing changes. */
#define AUTOSCALE_FRESH (2 * WIRE_LOAD_EVERY + 2 * NS_PER_SEC)
#define AUTOSCALE_WHY_MAX 320

struct autoscale_load {
	int64_t at; /* when it came */
	struct wire_load load;
};
struct autoscale_memory {
	int64_t more_since;  /* since when more tasks are needed; 0: they are not */
	int64_t fewer_since; /* since when fewer are enough; 0: they are not */
	uint64_t most;       /* how many were needed at most since soon after */
	uint64_t capacity; /* new connections a second, in thousandths, that one task took in time; 0: not known yet */
	/* When more tasks came because these used all their CPU; 0: never */
	uint64_t full_tasks, full_waiting;
	struct autoscale_arrivals { /* new connections since more tasks are needed */
		int64_t at;         /* of the last ones */
		uint64_t seconds;   /* in which some came */
		uint64_t all, most; /* how many in all of these, and in the best one */
		uint64_t open;      /* the highest number of open connections ... */
		uint64_t rises;     /* ... and how often it was exceeded */
	} arrivals;
};
struct autoscale_now {
	struct md_autoscale want;
	uint64_t target;                    /* the present one */
	uint64_t floor;                     /* asked for by hand, 0: nothing */
	int64_t since;                      /* when it was chosen */
	uint64_t running;                   /* tasks that run */
	uint64_t serving;                   /* and those of them that take clients */
	uint64_t ejected;                   /* and those that have failed at a port */
	bool hung;                          /* one of those accepts nothing */
	bool updating;                      /* an update or a rollback runs */
	uint64_t cpu_limit;                 /* of a task, thousandths of a CPU; 0: none */
	uint64_t fits;                      /* how many tasks have room */
	const char *full;                   /* why not more */
	const struct autoscale_load *loads; /* one of each node that runs tasks of the service */
	size_t n;
	uint64_t requests;  /* a second, through all proxies */
	uint64_t answer_ns; /* their mean time until an answer */
	int64_t now;
};
struct autoscale_choice {
	uint64_t target;
	int64_t again; /* when to decide again if no report comes; INT64_MAX: never */
	char why[AUTOSCALE_WHY_MAX];
	/* Unless the target changes: are tasks withheld that the load needs? Then why says so. */
	enum autoscale_withheld { AUTOSCALE_UNSAID, AUTOSCALE_NOT_WITHHELD, AUTOSCALE_WITHHELD } withheld;
};
void autoscale_choose(const struct autoscale_now *in, struct autoscale_memory *m, struct autoscale_choice *out);
