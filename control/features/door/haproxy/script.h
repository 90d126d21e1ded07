/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the proxy's Lua script, for the few requests that need a loop: the action "wait" and the fetch "one_route". Pure. */
#pragma once

#include "base/core/buf.h"

/* Appends the text of DOOR_SCRIPT_FILE. */
void door_script(struct buf *out);
