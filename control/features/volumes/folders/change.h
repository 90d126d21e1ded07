/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  holds each change of a service's mounts to the table of rule.h, whichever client asks for it. Admission cannot ask
 *        the nodes, so it refuses what the store does not show to be the same data.
 * Pure:  reads the store.
 */
#pragma once

#include "control/manager/admission/admission.h"

/* Refuses a spec that would take a service from its data, unless the owner has answered. old is NULL for a new service. */
[[nodiscard]] int change_admit(const struct admission *a, const struct md_service_spec *spec,
                               const struct md_service *old, struct mesh_err *err);
/*
 * Puts the last source back into each mount of an admitted spec whose owner has said to keep the data, or whose folder a
 * rollback would leave.
 */
void change_keep_data(const struct admission *a, struct md_service_spec *spec, const struct md_service *old);
/* An automatic rollback passes no admission. So the previous spec gets the path to which a release has followed the data. */
void change_follow_in_previous(const struct admission *a, struct md_service *svc, const struct md_service *old);
