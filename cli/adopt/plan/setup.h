/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: adds to the plan's Setup what a machine has set up around Docker, as carried over or not. Pure. */
#pragma once

#include "cli/adopt/plan/survey.h"

/* The keys of daemon.json, and dockerd's options. */
void adopt_plan_settings(const json_t *machine, json_t *plan);
/* The firewall rules of the user that name one of Docker's bridges, or addresses on it. */
void adopt_plan_rules(const json_t *machine, json_t *plan);
/* The mounts that name Docker's directories, and the disks under the plan's volumes. */
void adopt_plan_mounts(const json_t *machine, json_t *plan);
