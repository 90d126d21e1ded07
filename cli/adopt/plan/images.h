/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: plans how the image of a service gets to meshd. Pure. */
#pragma once

#include "cli/adopt/plan/survey.h"

/* holders: of data_holders. It may give the image in spec another tag. */
void adopt_plan_image(const json_t *survey, const json_t *holders, json_t *spec, json_t *plan);
