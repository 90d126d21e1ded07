/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  how long ago the last pass of each standby was stored, by a clock that nobody sets. Every manager counts this, so
 *        that it knows the ages when it begins to lead, whatever the wall clocks of the leaders before it said.
 * Pure:  the owner passes the times. A struct of zeros is empty.
 * Units: ns.
 */
#pragma once

#include "base/core/map.h"
#include "control/manager/store/store.h"
#include "control/model/volumes/volumes.h"

struct standby_ages {
	struct map passes; /* This maps "VOLUME NODE", both as ids, to a struct pass. */
	int64_t mono_ns;   /* The owner sets this to the monotonic clock before each event and each step. */
};

void standby_ages_fini(struct standby_ages *a);
/* Takes every event of the store. */
void standby_ages_event(struct standby_ages *a, const struct store_event *ev, int64_t wall_ns);
/* Returns the least age of the copy's last pass, or 0 if that pass is not in the store yet. */
int64_t standby_ages_get(const struct standby_ages *a, const struct md_volume *v, const struct md_volume_copy *c);
