/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/loop/loop_time.h"
#include "control/meshd/loop_time.h"

#define WORTH_SAYING (NS_PER_SEC)

static uv_prepare_t prepare;
static uv_timer_t tick;

static void on_prepare(uv_prepare_t *h)
{
	int64_t missed = turns_next(clock_mono_ns(), (int64_t)uv_metrics_idle_time(h->loop));
	if (missed > WORTH_SAYING)
		log_warn("this daemon did not run for a while; no node is taken for silent because of it ms=%lld",
		         (long long)(missed / NS_PER_MS));
}

static void on_tick(uv_timer_t *t)
{
	(void)t; /* the timer only wakes the loop */
}

void turns_watch(uv_loop_t *loop)
{
	(void)uv_loop_configure(loop, UV_METRICS_IDLE_TIME); /* needs libuv 1.39 */
	(void)uv_prepare_init(loop, &prepare);
	(void)uv_prepare_start(&prepare, on_prepare);
	(void)turns_next(clock_mono_ns(), 0);
	(void)uv_timer_init(loop, &tick);
	(void)uv_timer_start(&tick, on_tick, TURN_TICK_MS, TURN_TICK_MS);
	uv_unref((uv_handle_t *)&prepare);
	uv_unref((uv_handle_t *)&tick);
}
