/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the daemon's side of one mesh-bench (helpers/protocol.h).
 * Loop: libuv. No function calls back before it returns, and the callback may call any of them.
 */
#pragma once

#include <uv.h>

#include "base/core/err.h"
#include "control/features/bench/helpers/protocol.h"

struct bench_helper;
/* a is NULL if the process has ended or broken the rules. The owner then closes the helper. */
typedef void (*bench_answer_fn)(void *arg, const struct bench_answer *a);

/* Returns 0 or -errno. */
[[nodiscard]] int bench_helper_start(uv_loop_t *loop, bench_answer_fn on_answer, void *arg, struct bench_helper **out);
/* The last request must have been answered. */
void bench_helper_ask(struct bench_helper *h, const struct bench_request *request);
pid_t bench_helper_pid(const struct bench_helper *h);
/* Kills and reaps the process. No callback follows. h may be NULL. */
void bench_helper_close(struct bench_helper *h);
