/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   a new thread for one call, where the queues of work_uv.h do not fit.
 * Thread: any.
 * Errors: -errno, and fn is not called.
 */
#pragma once

#include "base/core/err.h"

/* For a caller without a loop. Nothing waits for fn. */
[[nodiscard]] int work_thread_detach(void *(*fn)(void *), void *arg);
/* For a short fn that changes its thread's namespaces. Blocks until the thread has ended. */
[[nodiscard]] int work_thread_call(void *(*fn)(void *), void *arg, void **result);
