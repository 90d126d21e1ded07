/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what cannot be combined with a macvlan or ipvlan network (control/model/network/lan.h). Pure. */
#pragma once

#include "control/manager/store/store.h"

/* For a network of any driver. */
[[nodiscard]] int admission_check_lan(const struct store *s, const struct md_network_spec *spec, struct mesh_err *err);
/* For a service whose networks are resolved. warnings may be NULL. */
[[nodiscard]] int admission_check_lan_service(const struct store *s, const struct md_service_spec *spec,
                                              struct str_list *warnings, struct mesh_err *err);
