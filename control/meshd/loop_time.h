/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reports each turn of the loop to base/loop_time.h; a timer makes sure that there are some. */
#ifndef CONTROL_MESHD_LOOP_TIME_H
#define CONTROL_MESHD_LOOP_TIME_H

#include <uv.h>

void turns_watch(uv_loop_t *loop);

#endif
