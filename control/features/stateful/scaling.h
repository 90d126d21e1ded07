/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the way to go on without a member that is broken. Pure. */
#pragma once

#include "control/manager/store/store.h"

/* Adds the arguments of `service update` with which the service, and the others of its pod, leave the slot out. */
void scaling_skip_arguments(const struct store *s, const struct md_service *svc, uint64_t slot, struct str_list *out);
/* Adds a warning if the new spec scales in, and that has to wait for a member. */
void scaling_warn(const struct store_tx *tx, const struct md_service *old, const struct md_service_spec *spec,
                  struct str_list *warnings);
