/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: checks of a spec against the other objects of the store. Pure. */
#pragma once

#include "control/manager/store/store.h"

/*
 * Ports in use by another service, invalid combinations of port and endpoint mode, ... self: own id, "" for a new
 * service.
 */
[[nodiscard]] int admission_check_service(const struct store *s, const struct md_service_spec *spec, const char *self,
                                          struct mesh_err *err);
/* The same. With a list, it adds each error to that and returns 0. */
[[nodiscard]] int admission_check_parts(const struct store *s, const struct md_service_spec *spec, const char *self,
                                        struct str_list *all, struct mesh_err *err);
/* Returns rc if all is NULL. Otherwise it adds the error to all, and returns 0. */
int admission_note(struct str_list *all, int rc, const struct mesh_err *err);
/*
 * Are there enough addresses on its networks? MESH_E_EXHAUSTED: not for one task of a new service; a warning: some
 * tasks would have to wait, or it uses IPv6 and its published ports cannot.
 * self: own id, "" for a new service.
 */
[[nodiscard]] int admission_check_addresses(const struct store *s, const struct md_service_spec *spec, const char *self,
                                            struct str_list *warnings, struct mesh_err *err);
/* Names a malformed subnet, or the network or node whose addresses it overlaps. */
[[nodiscard]] int admission_check_network(const struct store *s, const struct md_network_spec *spec,
                                          struct mesh_err *err);
/* Gives a network that is not in the store the subnet that the leader would. */
void admission_foresee_subnet(const struct store *s, struct md_network *n);
/* MESH_E_INVALID names the constraint that cannot be parsed. */
[[nodiscard]] int admission_check_constraints(const struct str_list *constraints, struct mesh_err *err);
[[nodiscard]] int admission_check_pod(const struct store *s, const struct md_service_spec *spec, const char *self,
                                      struct mesh_err *err);
