/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the settings by which a service's tasks are replaced now: those of its update, or of its rollback. */
#pragma once

#include "control/model/objects/service.h"

/* In the message of an update, these words stand at waits_at. */
#define UPDATE_WAITS_FOR ": waits for "

extern const struct md_update_config update_defaults;

/* Returns an enum md_update_state. */
int update_state_of(const struct md_service *svc);
/* Is the service on its way back to an earlier spec, whoever has asked for that? The rollback may be paused. */
bool update_rolls_back(const struct md_service *svc);
/* Is an update or a rollback under way, and not paused? */
bool update_runs(const struct md_service *svc);
/* Returns what the update or rollback waits for, or NULL. It is borrowed from the service. */
const char *update_wait_of(const struct md_service *svc);
const struct md_update_config *update_config_of(const struct md_service *svc);
/* Does a new task of the service run beside the one that it replaces? */
bool update_starts_first(const struct md_service *svc);
