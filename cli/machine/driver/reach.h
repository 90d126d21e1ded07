/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: judges whether machines that a driver has described would reach the managers of a cluster. Pure. */
#pragma once

#include <jansson.h>

#include "base/core/err.h"

enum reach { REACH_YES, REACH_UNKNOWN, REACH_NO };

/* info, nodes: what a manager answers to /info and /nodes. why gets the reason unless the result is REACH_YES. */
enum reach reach_judge(const json_t *description, const json_t *info, const json_t *nodes, struct mesh_err *why);
