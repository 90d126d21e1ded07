/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads what a node knows about its way to the other one. It blocks for a moment. The data plane must be open. */
#pragma once

#include "control/effects/node.h"
#include "control/features/bench/explain.h"

/* Replaces what out holds. */
void bench_observe_side(const struct node_env *env, const struct bench_order *order, struct bench_side *out);
/* The counters since the programs were loaded. bytes is 0. */
struct bench_evidence bench_observe_counters(const struct node_env *env);
