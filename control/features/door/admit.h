/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: checks a spec against the front door: its names, and the ports 80 and 443 that the proxy has on every node. Pure. */
#pragma once

#include "control/manager/admission/admission.h"

/* The caller has checked the spec's labels. old is NULL for a new service. */
[[nodiscard]] int door_admit(const struct admission *a, const struct md_service_spec *spec,
                             const struct md_service *old, struct mesh_err *err);
