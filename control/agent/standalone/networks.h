/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the networks of this node alone: "bridge", which exists once a subnet is free for it, and those that users create.
 * Files: STATE/networks/<id>, an encoded md_network.
 */
#pragma once

#include "control/agent/agent.h"
#include "control/model/objects/task.h"

/* First VNI of this node's networks. VXLAN's VNIs have 24 bits, so no packet from another node can match one. */
#define AGENT_VNI_FIRST 0x1000000u

[[nodiscard]] int networks_open(struct agent *a, struct mesh_err *err);
void networks_close(struct agent *a);
/* Makes "bridge" if no subnet was free at the start. MESH_E_EXHAUSTED: there still is none. */
[[nodiscard]] int networks_need_bridge(struct agent *a, struct mesh_err *err);

void agent_each_network(struct agent *a, bool (*fn)(void *arg, const struct md_network *n), void *arg);
/* ref: name, id, or unique prefix of an id (4 digits or more). NULL: not found. */
const struct md_network *agent_find_network(struct agent *a, const char *ref);
/* Adds the config-only networks. */
void agent_networks_describe(const struct agent *a, struct md_node_description *out);
/* The id in the Engine API: 64 digits, of which n->meta.id is the beginning. */
void agent_network_id(const struct md_network *n, char out[65]);
/* The id in the Engine API of a container's endpoint on a network, 64 digits. */
void agent_endpoint_id(const struct md_task *t, const struct md_attachment *at, char out[65]);
/*
 * Chooses a subnet and gateway if spec has none. MESH_E_CONFLICT: the name exists; MESH_E_FORBIDDEN: the subnet
 * overlaps another.
 */
[[nodiscard]] int agent_network_create(struct agent *a, const struct md_network_spec *spec,
                                       const struct md_network **out, struct mesh_err *err);
/* MESH_E_FORBIDDEN: a running container is on it, or it is "bridge". */
[[nodiscard]] int agent_network_remove(struct agent *a, const char *ref, struct mesh_err *err);

void network_object(const struct md_network *n, struct dp_network *out);
/* Emits an event. container_id (nullable): the container that was connected or disconnected. */
void network_event(struct agent *a, const struct md_network *n, const char *action, const char *container_id);
