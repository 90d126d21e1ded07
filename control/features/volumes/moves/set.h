/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the volumes whose standbys are taken at one moment, and take over together. Pure. */
#pragma once

#include "control/features/volumes/moves/group.h"

struct standby_set {
	struct move_group group;      /* This has only the volumes that ask for a standby, sorted. */
	bool failover;                /* At least one of these volumes asks for a failover. */
	char *without;                /* This volume of the group would not fail over. It may be NULL. */
	int64_t every_ns, max_age_ns; /* These are the shortest times that any of the volumes asks for. */
};
