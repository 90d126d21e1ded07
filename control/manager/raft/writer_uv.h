/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   a thread for the log's writes, one at a time. On libuv's shared thread pool a write could wait behind slow
 *         work.
 * Thread: work runs on this thread; done, closed and all functions here on the loop's.
 */
#pragma once

#include <uv.h>

#include "base/err.h"

struct writer;
int writer_new(uv_loop_t *loop, void (*work)(void *arg), void (*done)(void *arg), void *arg, struct writer **out,
               struct mesh_err *err) MESH_MUST_CHECK;
/* Runs work, then done. The next call only after done. */
void writer_go(struct writer *w);
/* Only while no work runs. Calls closed last. */
void writer_close(struct writer *w, void (*closed)(void *arg));
