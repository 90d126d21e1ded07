/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: how many slots an update is replacing, and how many it may. */
#pragma once

#include <stdint.h>

enum slot_phase {
	SLOT_STEADY,      /* The update has not begun here, or waits for nothing any more. */
	SLOT_VACANT,      /* No task serves, and the next one will have the new spec. */
	SLOT_PREPARING,   /* The old task serves until the new one is prepared. */
	SLOT_OVERLAPPING, /* The old task serves until the new one is up. */
	SLOT_REPLACING,   /* The old task has stopped, and the update waits for the new one. */
	SLOT_PHASE_MAX
};

struct pace {
	uint64_t limit;                 /* It is 0 while no update runs. */
	uint64_t slots[SLOT_PHASE_MAX]; /* The steady slots are not counted. */
};
