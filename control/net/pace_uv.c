/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/pace.h"

#include "base/core/map.h"
#include "base/core/mem.h"
#include "base/os/clock.h"
#include "control/loop/handle_uv.h"

#define TURN_NS (20 * NS_PER_MS) /* a leader sends a heartbeat every 50 ms */
#define BEHIND_STEPS 32

struct step {
	void (*run)(void *arg);
	void *arg;
};
static struct VEC(struct step) steps;
static uv_idle_t *idle; /* it exists while steps wait */

static void on_idle(uv_idle_t *h)
{
	int64_t until = clock_mono_ns() + TURN_NS;
	while (steps.len && clock_mono_ns() < until) {
		struct step next = steps.data[0];
		vec_remove(&steps, 0);
		next.run(next.arg);
	}
	if (steps.len)
		return;

	vec_fini(&steps);
	handle_close_free(h, TAKE(idle));
}

/* Returns steps.len if arg has no step. */
static size_t position_of(const void *arg)
{
	size_t i = 0;
	while (i < steps.len && steps.data[i].arg != arg)
		i++;
	return i;
}

void pace_add(uv_loop_t *loop, void (*step)(void *arg), void *arg)
{
	if (position_of(arg) == steps.len)
		vec_push(&steps, ((struct step){ step, arg }));
	if (idle)
		return;

	idle = XNEW(uv_idle_t);
	(void)uv_idle_init(loop, idle); /* cannot fail, nor can the next */
	(void)uv_idle_start(idle, on_idle);
}

void pace_cancel(const void *arg)
{
	size_t i = position_of(arg);
	if (i < steps.len)
		vec_remove(&steps, i);
}

bool pace_is_behind(void)
{
	return steps.len >= BEHIND_STEPS;
}
