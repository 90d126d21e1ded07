/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the label mesh.slots.skip, which lists the slot numbers that a replicated service leaves out. */
#pragma once

#include "control/model/objects/common.h"

#define MD_LABEL_SKIP "mesh.slots.skip"

[[nodiscard]] int md_skip_validate(const char *value, struct mesh_err *err);
bool md_slot_is_skipped(const struct str_map *labels, uint64_t slot);
/* Returns the number of the last slot of a service that was scaled from 0 to its present size. */
uint64_t md_service_last_slot(const struct md_service *svc);
/* Would that service have the slot? Every service has the slot 0, which stands for a node. */
bool md_service_has_slot(const struct md_service *svc, uint64_t slot);
