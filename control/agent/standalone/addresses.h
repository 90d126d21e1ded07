/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: chooses the addresses of a standalone container on the node's networks, and its published ports. The container
 *       holds them from its start to its end. On a network of the cluster the managers choose (leases.h).
 */
#pragma once

#include "control/agent/agent.h"

/* The option of a network that names the host's address for ports that are published without one. */
#define AGENT_NETWORK_HOST_IP "com.docker.network.bridge.host_binding_ipv4"
/* This one names the host's address from which its containers reach the outside. */
#define AGENT_NETWORK_SOURCE "com.docker.network.host_ipv4"
bool agent_host_ip_valid(const char *text);
/* Reads "8000-8010". A port with such a name gets a free one of these at each start. text may be NULL. */
bool agent_port_range(const char *text, unsigned *first, unsigned *last);

/* Adds an attachment to the node's network c->target. before (nullable): the last run, whose address is preferred. */
[[nodiscard]] int address_take(struct agent *a, const struct md_network_config *c, const struct md_task *before,
                               struct md_task *out, struct mesh_err *err);
/*
 * Gives t its ports, and an address on each of its networks. MESH_E_FORBIDDEN: an address is in use; MESH_E_RUNTIME: a
 * port is.
 */
[[nodiscard]] int addresses_take(struct agent *a, struct md_task *t, const struct md_task *before,
                                 struct mesh_err *err);
void addresses_clear(struct md_task *t);
