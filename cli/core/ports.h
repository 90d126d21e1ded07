/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the node addresses on which a service publishes its ports ("127.0.0.1:80:80"), for flags and stack files. The
 *         API's ports have no address; the label mesh.publish.addresses has those that all ports of a service share,
 *         else mesh.publish.ports those of each port. Pure.
 * Errors: MESH_E_INVALID when the labels cannot say what the ports ask for. An address is never dropped.
 */
#pragma once

#include <jansson.h>

#include "base/core/err.h"

#define PORTS_LABEL "mesh.publish.addresses"
#define PORTS_LABEL_EACH "mesh.publish.ports"

/*
 * Moves the members "HostIP" of an array of PortConfig into a label. A port that is named once for each of its
 * addresses stays once. Without any address the labels stay as they are.
 */
[[nodiscard]] int ports_bind(json_t *ports, json_t *labels, struct mesh_err *err);
/*
 * The reverse, for a change of the ports: gives each port its addresses, once for each, and removes the label. shared:
 * also those of PORTS_LABEL, unless it has ranges. Returns the new array.
 */
json_t *ports_unbind(const json_t *ports, json_t *labels, bool shared);
/* Do both name the same address, or both none? */
bool ports_same_address(const json_t *a, const json_t *b);
/* Are both the same port, whatever their addresses? */
bool ports_same(const json_t *a, const json_t *b);
