/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the slots of a service as a transaction has them, each with the task that stands for it. Pure. */
#pragma once

#include "control/manager/store/availability.h"

struct seat {
	const struct md_task *task; /* It is the most available one, or else the newest. */
	struct availability is;
	bool has_node; /* Without a node the slot cannot come up, whatever its spec. */
};
struct seats VEC(struct seat);

/* The seats are in the order of their numbers. Slots that are removed are left out. */
struct seats seats_of(const struct store_tx *tx, const struct md_service *svc);
