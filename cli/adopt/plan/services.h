/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: plans the services of a swarm, with their images and volumes. Pure. */
#pragma once

#include "cli/adopt/plan/survey.h"

void adopt_plan_services(const json_t *survey, json_t *plan);
