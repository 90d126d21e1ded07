/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: checks of a spec against the other objects of the store. Pure. */
#pragma once

#include "control/manager/store/store.h"

/*
 * Ports in use by another service, invalid combinations of port and endpoint mode, ... self: own id, "" for a new
 * service.
 */
int admission_check_service(const struct store *s, const struct md_service_spec *spec, const char *self,
                            struct mesh_err *err) MESH_MUST_CHECK;
/*
 * Are there enough addresses on its networks? MESH_E_EXHAUSTED: not for one task of a new service; a warning: some
 * tasks would have to wait, or it uses IPv6 and its published ports cannot.
 * self: own id, "" for a new service.
 */
int admission_check_addresses(const struct store *s, const struct md_service_spec *spec, const char *self,
                              struct str_list *warnings, struct mesh_err *err) MESH_MUST_CHECK;
/* Names a malformed subnet, or the network or node whose addresses it overlaps. */
int admission_check_network(const struct store *s, const struct md_network_spec *spec,
                            struct mesh_err *err) MESH_MUST_CHECK;
/* MESH_E_INVALID names the constraint that cannot be parsed. */
int admission_check_constraints(const struct str_list *constraints, struct mesh_err *err) MESH_MUST_CHECK;
int admission_check_pod(const struct store *s, const struct md_service_spec *spec, const char *self,
                        struct mesh_err *err) MESH_MUST_CHECK;
