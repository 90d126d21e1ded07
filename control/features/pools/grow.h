/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: adds machines, for the minimum and for tasks that wait. A scheduler that has only machines still to come places
 *       those tasks, so all its rules count. Pure.
 */
#pragma once

#include "control/features/pools/state.h"

/* Also sets md_pool.waiting and md_pool.message. */
void grow_decide(struct pools *all);
