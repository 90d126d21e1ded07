/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the protections of routes that cannot work, and keeps protections through an automatic rollback. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/objects/service.h"

/* Appends a text for each protection that keeps nobody out. It says what to do, and stays the same while the fault does. */
void protections_list_faults(const struct store *s, const struct md_service_spec *spec, struct str_list *faults);
/*
 * Returns the spec to which an automatic rollback takes the service: the previous one, with the present protections if
 * it would lose any. Returns NULL if that would open the service too, and then sets loss. The caller frees both.
 */
struct md_service_spec *protections_rollback_spec(const struct store *s, const struct md_service *svc, char **loss);
