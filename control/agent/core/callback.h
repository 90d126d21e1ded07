/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the names that the agent's headers share, without its state. */
#pragma once

#include "base/core/schema.h"

struct agent;
struct atask;
typedef void (*agent_done_fn)(void *arg, int code, const struct mesh_err *err);
