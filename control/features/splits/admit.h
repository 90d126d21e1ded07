/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: checks a spec's split and its rules against the services that they name. Pure. */
#pragma once

#include "control/manager/admission/admission.h"

/* The spec's labels have been checked. old: NULL for a new service. */
[[nodiscard]] int splits_admit(const struct admission *a, const struct md_service_spec *spec,
                               const struct md_service *old, struct mesh_err *err);
