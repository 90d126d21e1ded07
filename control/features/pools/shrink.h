/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: finds the machines that the cluster can spare all together, and drains those that it has not needed for the
 *       pool's time. Pure.
 */
#pragma once

#include "control/features/pools/state.h"

void shrink_decide(struct pools *all);
