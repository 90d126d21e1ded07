/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: gets machines from the provider and gives them back, and compares the records with its list. Pure. */
#pragma once

#include "control/features/pools/state.h"

/* Takes a list that has come, or asks for one. True: the pool is to be removed, and nothing of it is left. */
bool provider_list(struct pool *p);
/* For a machine that is no working node. False: its record is to be deleted. */
bool provider_step(struct pool *p, struct md_machine *m, struct machine_memory *mem);
