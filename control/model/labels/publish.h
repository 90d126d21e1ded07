/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the nodes' addresses on which a port is published. The Engine API's ports of a service have no address, so
 *       labels have them; a container's port has its own. Pure.
 */
#pragma once

#include "control/model/objects/node.h"

#define MD_LABEL_ADDRESSES "mesh.publish.addresses" /* ranges, for all ports */
#define MD_LABEL_PORTS "mesh.publish.ports"         /* ADDRESS:[PUBLISHED]:TARGET[/PROTOCOL], ... */

/* Checks a value of MD_LABEL_PORTS. */
[[nodiscard]] int md_bound_ports_check(const char *value, struct mesh_err *err);
/*
 * Appends the addresses and ranges of a port; none stands for all, "0.0.0.0" for all of IPv4. p: as the spec has it,
 * without a number that the cluster has chosen. labels: of its service, NULL for a container.
 */
void md_port_addresses(const struct str_map *labels, const struct md_port *p, struct str_list *out);
/* The same for the port at this index of s->endpoint.ports. */
void md_service_port_addresses(const struct md_service *s, size_t i, struct str_list *out);
/* Would both be open on one address, if they had the same number? */
bool md_port_meets(const struct str_map *labels, const struct md_port *p, const struct str_list *addresses);
/* The listener of a node that has p's number on one of these addresses, as md_port_addresses gives them; NULL: none. */
const struct md_host_port *md_port_listener(const struct md_node_description *d, const struct md_port *p,
                                            const struct str_list *addresses);
/* The same for p, which is one of s->endpoint.ports. */
const struct md_host_port *md_service_port_listener(const struct md_node_description *d, const struct md_service *s,
                                                    const struct md_port *p);
/* Does a container's port name one address? Else it is on all of them, or on all of IPv4. */
bool md_port_is_bound(const struct md_port *p);
