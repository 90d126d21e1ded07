/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: limits of memory and CPUs in a HostConfig, as docker run and docker update give them. 0 is "not given". */
#pragma once

#include <jansson.h>
#include <stdint.h>

#include "base/core/schema.h"

/* Refuses what the kernel would, with the engine's texts. Pure. */
[[nodiscard]] int run_limits_check(const json_t *host, struct mesh_err *err);
/* Refuses sets of CPUs and memory nodes that this machine does not have. */
[[nodiscard]] int run_limits_available(const json_t *host, struct mesh_err *err);
/* Refuses limits for which this machine's cgroups have no controller. */
struct agent;
[[nodiscard]] int run_limits_enforced(const struct agent *a, const json_t *host, struct mesh_err *err);
/* Names the hints that this machine's kernel does not take. */
void run_limits_warn(const json_t *host, struct str_list *warnings);
/* The limit in billionths of a CPU, which is given as such or as a quota; 0: none. host has been checked. */
int64_t run_limits_cpus(const json_t *host);
int64_t run_limits_nano_cpus(int64_t quota, int64_t period); /* period 0: the default */
