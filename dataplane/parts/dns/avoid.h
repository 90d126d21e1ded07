/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: keeps tasks on silent nodes out of the names of their service. Pure. */
#pragma once

#include "base/core/map.h"
#include "dataplane/state/state.h"

/*
 * endpoints: of one network. Replaces each that serves on a silent node by a draining copy, if another task of its service
 * serves. Returns the copies, which borrow their texts, for free(); NULL if there are none. silent: node ids.
 */
struct dp_endpoint *names_avoid(const struct map *silent, const struct dp_endpoint **endpoints, size_t n);
