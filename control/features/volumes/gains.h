/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  says once of each volume or path that backups include it, if that is only because a task has written it.
 * Pure:  changes in a transaction.
 */
#pragma once

#include "control/manager/admission/admission.h"

/* Adds the warnings for a deploy that gives the service this spec, and marks their volumes as announced. */
void gains_tell(const struct admission *a, const struct md_service *old, const struct md_service_spec *spec);
