/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what managers decide about mesh.egress: which specs may have it, and which nodes send from each address. Pure. */
#pragma once

#include "control/manager/admission/admission.h"

/* old: NULL for a new service. */
[[nodiscard]] int egress_admit(const struct admission *a, const struct md_service_spec *spec,
                               const struct md_service *old, struct mesh_err *err);
/* Does the task need ports of an address on its node? t may be NULL. */
bool egress_sends(const struct md_task *t);
/* Makes the senders of all addresses agree with the tasks. A node keeps its index, and so its ports. */
void egress_step(struct store_tx *tx);
