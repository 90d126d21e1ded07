/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reports each turn of the loop to control/loop/loop_time.h; a timer makes sure that there are some. */
#pragma once

#include <uv.h>

void turns_watch(uv_loop_t *loop);
