/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: nodes fetch images from each other, at the node port. */
#pragma once

#include "control/agent/agent.h"
#include "control/rpc/leader.h"
#include "control/rpc/port.h"

#define SERVING_MAX 3 /* a node sends images to so many others at a time */

struct share_env {
	uv_loop_t *loop;
	struct agent *agent;
	struct mesh_rng *rng;
	struct rpc_leader *leader;
	struct rpc_port *port;
};
struct share *share_new(const struct share_env *env);
/* Answers a manager's question whether this node has an image. out borrows. */
void share_describe(const struct share *s, const char *image, struct wire_has *out);
/* Answers another node's calls "image" and "rest". */
void share_serve(struct share *s, struct rpc_call *call);
/* Ends all fetches. */
void share_stop(struct share *s, const struct mesh_err *why);
/* After share_stop and rpc_port_stop. */
void share_free(struct share *s);
