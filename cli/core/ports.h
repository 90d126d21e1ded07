/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the node addresses on which a service publishes its ports ("127.0.0.1:80:80"), for flags and stack files. The
 *         API's ports have no address; the label mesh.publish.addresses has those of all ports of a service. Pure.
 * Errors: MESH_E_INVALID when the label cannot say what the ports ask for. An address is never dropped.
 */
#pragma once

#include <jansson.h>
#include <stdbool.h>

#include "base/err.h"

#define PORTS_LABEL "mesh.publish.addresses"

/*
 * Moves the members "HostIP" of an array of PortConfig into the label. A port that is named once for each of its
 * addresses stays once. Without any address the label stays as it is.
 */
int ports_bind(json_t *ports, json_t *labels, struct mesh_err *err) MESH_MUST_CHECK;
/* Are both the same port, whatever their addresses? */
bool ports_same(const json_t *a, const json_t *b);
