/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: limits how much one call of a conversion changes, because a command has each changed object as a whole. */
#pragma once

#include "control/manager/store/store.h"

struct migrate_batch {
	size_t objects, bytes;
};

/* Counts an object that was converted. Returns true if the conversion must return now. */
bool migrate_batch_fills(struct migrate_batch *b, enum store_kind k, const void *converted);
