/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the seeds of a simulation. MESH_SIM_SEED=n runs one, and MESH_SIM_SEEDS=n that many. All functions are static. */
#pragma once

#include <stdint.h>
#include <stdlib.h>

static uint64_t first_seed(void)
{
	return strtoull(getenv("MESH_SIM_SEED") ?: "1", NULL, 10);
}

static uint64_t last_seed(uint64_t usual)
{
	const char *last = getenv("MESH_SIM_SEED") ?: getenv("MESH_SIM_SEEDS");
	return last ? strtoull(last, NULL, 10) : usual;
}
#define EACH_SEED(seed, usual) for (uint64_t seed = first_seed(); seed <= last_seed(usual); seed++)
