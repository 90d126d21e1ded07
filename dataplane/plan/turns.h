/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the order in which backends take turns at a virtual IP: weighted round robin, with each one's turns spread. Pure. */
#pragma once

#include "base/core/map.h"

struct turns VEC(uint32_t);

/*
 * Appends one round, as indexes of weights; a weight of 0 counts as 1. A round has 1024 turns at most, or four for each
 * backend. It stays empty for more than TURNS_BACKENDS_MAX of them.
 */
#define TURNS_BACKENDS_MAX 16384
void turns_order(const uint32_t *weights, size_t n, struct turns *out);
