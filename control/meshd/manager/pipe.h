/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: byte streams from a manager to another node's own API, over that node's session. */
#ifndef CONTROL_MESHD_MANAGER_PIPE_H
#define CONTROL_MESHD_MANAGER_PIPE_H

#include "control/meshd/node/meshd.h"

struct api_pipe *pipe_open(struct manager *mgr, const char *node, const struct api_pipe_ops *ops, void *arg);
bool pipe_write(struct api_pipe *p, const void *data, size_t n);
void pipe_resume(struct api_pipe *p);
void pipe_close(struct api_pipe *p);
/* False: not a stream of pipe_open. */
bool pipe_frame(struct manager *mgr, const char *node, uint16_t type, uint32_t stream, const uint8_t *data, size_t n);
/* The send queue to the node has room again. */
void pipes_drain(struct manager *mgr, const char *node);
/* Ends the node's pipes; NULL: all. */
void pipes_node_gone(struct manager *mgr, const char *node);
/* The node's side, one for each session. */
struct pipes;
struct pipes *pipes_new(uv_loop_t *loop, struct net_conn *c, const char *api_path);
void pipes_call(struct pipes *all, uint32_t stream);
void pipes_frame(struct pipes *all, uint16_t type, uint32_t stream, const uint8_t *data, size_t n);
void pipes_resume(struct pipes *all);
/* Called when the connection has ended. */
void pipes_free(struct pipes *all);

#endif
