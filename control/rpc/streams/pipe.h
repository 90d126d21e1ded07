/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: byte streams from a manager to another node's own API. They carry clients' requests about containers of that
 *       node. A byte costs one credit, and an empty frame ends one direction.
 */
#pragma once

#include "control/api/common/ops.h"
#include "control/rpc/mux.h"

#define PIPE_CHUNK (32 * 1024) /* most bytes in a frame */

/* The manager's end, as api_ops.pipe_open. */
struct api_pipe *pipe_open(struct mux *t, const char *node, const struct api_pipe_ops *ops, void *arg);
bool pipe_write(struct api_pipe *p, const void *data, size_t n);
void pipe_resume(struct api_pipe *p);
void pipe_close(struct api_pipe *p);

/* The node's end: answers the call "api" by connecting to the unix socket at path. */
void pipe_serve(struct rpc_call *call, uv_loop_t *loop, const char *path);
