/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the proxy's scripts, made of the Lua files of this folder and the constants that they need. Pure. */
#pragma once

#include "base/core/buf.h"

/* Appends the text of DOOR_SCRIPT_FILE, which has requests.lua and answers.lua. */
void door_script(struct buf *out);
/* Appends the text of DOOR_OPTIONS_FILE, which has options.lua. */
void door_options_script(struct buf *out);
