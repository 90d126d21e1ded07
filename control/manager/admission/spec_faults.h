/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   refuses what a node could not honour in the spec of a container or a service: a restriction that it would
 *         drop, or a name that would add lines to /etc/hosts or /etc/resolv.conf. Earlier releases accepted these, so a
 *         stored service keeps those that it has.
 * Pure:   no state.
 * Errors: MESH_E_INVALID; MESH_E_UNSUPPORTED for an unknown member.
 */
#pragma once

#include "control/model/objects/common.h"

struct store;

[[nodiscard]] int spec_refuse_container(const struct md_task_spec *t, struct mesh_err *err);
/* old: the stored spec; NULL for a new service. */
[[nodiscard]] int spec_refuse_service(const struct store *store, const struct md_service_spec *s,
                                      const struct md_service_spec *old, struct mesh_err *err);
[[nodiscard]] int spec_refuse_endpoint(const struct md_network_config *c, struct mesh_err *err);
/* A name for a line of a container's files. what: "hostname". */
[[nodiscard]] int spec_refuse_name(const char *what, const char *name, struct mesh_err *err);
/* Driver options of a new network. own: it is one of this node. */
[[nodiscard]] int spec_refuse_network(const struct str_map *options, bool own, struct mesh_err *err);
/* A member of a request that meshd does not know is refused if it restricts something. path: "HostConfig.CpuCount". */
[[nodiscard]] int spec_refuse_unknown(const char *path, struct mesh_err *err);
