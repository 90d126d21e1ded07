/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the times of a cron expression: minute, hour, day of the month, month, day of the week.
 *         A day must match both day fields; if neither begins with "*", one of them is enough.
 * Units:  seconds since 1970.
 * Pure:   no state.
 * Errors: MESH_E_INVALID; err says what is wrong and what to write.
 */
#pragma once

#include <stdint.h>

#include "control/model/calendar/zone.h"

struct cron { /* a bit for each value that matches */
	uint64_t minutes;
	uint32_t hours, days;
	uint16_t months;  /* from bit 1 */
	uint8_t weekdays; /* Sunday is bit 0 */
	bool any_day, any_weekday;
};

/* "0 3 * * mon-fri", "@daily". Refuses expressions that never come true. */
[[nodiscard]] int cron_parse(const char *text, struct cron *out, struct mesh_err *err);
/*
 * The first time after this one. Where the clock changes, an expression for every hour ("*") follows the hours as they
 * pass. Others run once: a time that is left out when the clock changes, one that exists twice the first time.
 */
int64_t cron_next(const struct cron *c, const struct zone *z, int64_t after);
