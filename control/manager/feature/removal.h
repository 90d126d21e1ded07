/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what a feature is told of a request that removes a secret or config. */
#pragma once

#include "control/manager/store/store.h"

struct secret_removal {
	enum store_kind kind; /* STORE_SECRET or STORE_CONFIG */
	const void *object;
	bool force;           /* The owner gives up whatever needs the object later. */
	struct mesh_rng *rng; /* It gives the ids of new objects. */
};
