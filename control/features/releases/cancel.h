/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the newest intent wins. A later release, update or rollback cancels what an older release has not begun: its waiting steps,
 *       and further attempts of its jobs. It does so in its own transaction, so no leader can start a step in between. Pure.
 */
#pragma once

#include "control/manager/admission/admission.h"
#include "control/manager/feature/feature.h"
#include "control/model/stacks/release.h"

/* This must run before the steps of `next` start. The store s does not have `next` yet. */
void cancel_for_release(const struct store *s, struct store_tx *tx, const struct md_release *next);
/* This is the feature's hook `admitted`. */
void cancel_for_update(const struct admission *a, enum spec_origin origin, struct md_service *svc,
                       const struct md_service *old);
