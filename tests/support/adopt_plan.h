/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the sources of the plan of `swarm adopt`, for its unit test and its fuzzer. */
#pragma once

#include "cli/adopt/plan/data.c"
#include "cli/adopt/plan/format.c"
#include "cli/adopt/plan/images.c"
#include "cli/adopt/plan/mounts.c"
#include "cli/adopt/plan/plan.c"
#include "cli/adopt/plan/probes.c"
#include "cli/adopt/plan/rules.c"
#include "cli/adopt/plan/services.c"
#include "cli/adopt/plan/settings.c"
#include "cli/adopt/plan/survey.c"
#include "cli/core/api.c"
#include "cli/core/http.c"
#define take_line take_table_line /* facts.c has that name too */
#include "cli/core/table.c"
#undef take_line
#include "cli/core/units.c"
#include "cli/machine/facts.c"
#include "cli/stack/release/adopted.c"
#include "tests/support/no_daemon.h"
