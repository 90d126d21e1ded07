/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the volumes whose standbys are taken at one moment, and take over together. Pure. */
#pragma once

#include "control/features/volumes/moves/group.h"

struct standby_set {
	struct move_group group;      /* only its volumes that ask for a standby, sorted */
	bool failover;                /* At least one of these volumes asks for a failover. */
	char *without;                /* a volume of the group that would not fail over, or NULL */
	int64_t every_ns, max_age_ns; /* the shortest times that any of the volumes asks for */
};
