/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    the Docker Engine HTTP API on the node's unix socket: libmicrohttpd on the libuv loop, JSON by jansson
 *          through the schema tables. Handlers translate; what they need from the store, the agent and the cluster
 *          comes through struct api_ops, which control/meshd fills in.
 * Answers: paths, status codes, field order and error texts are those of the engine. Fields of a request that no schema
 *          knows are named in the answer's Warnings and in the log.
 * Folders: each calls only those after it: router.c; system/, images/, engine/, mesh/, swarm/ (the handlers); common/;
 *          access/ (what a request's user may do and see); http/.
 */
#pragma once

#include <uv.h>

#include "control/api/common/events.h"
#include "control/api/common/ops.h"
#include "control/api/http/server.h"

/* -EADDRINUSE when another daemon answers on the socket. */
[[nodiscard]] int api_open(uv_loop_t *loop, const struct api_socket *at, const struct api_ops *ops, void *arg,
                           struct api **out, struct mesh_err *err);
