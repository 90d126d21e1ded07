/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   points in time and durations as int64 nanoseconds, and their texts.
 * Units:  wall time: ns since 1970 UTC, 0 = not set. Durations: ns, in text as Go writes them ("1m30s", "300ms").
 */
#pragma once

#include <stdint.h>

#include "base/core/err.h"

#define NS_PER_US 1000LL
#define NS_PER_MS 1000000LL
#define NS_PER_SEC 1000000000LL

/* Only code with side effects reads the clocks; decisions get the time as a parameter. */
int64_t clock_wall_ns(void);
int64_t clock_mono_ns(void);
int64_t clock_thread_ns(void);     /* the CPU time of this thread */
int64_t clock_process_ns(int pid); /* that of a process; 0: there is none */
static inline int64_t clock_mono_ms(void)
{
	return clock_mono_ns() / NS_PER_MS;
}

#define CLOCK_TEXT_MAX 40
/* RFC 3339 with nanoseconds, trailing zeros cut, "Z". 0 gives "0001-01-01T00:00:00Z" as Go does. */
const char *clock_format(int64_t ns, char out[CLOCK_TEXT_MAX]);
/* Accepts RFC 3339 with any offset, and unix seconds with a fraction ("1795180389.5"). */
[[nodiscard]] int clock_parse(const char *s, int64_t *out);
/* "1h2m3.5s"; "0s" for zero. */
const char *duration_format(int64_t ns, char out[CLOCK_TEXT_MAX]);
/* Accepts what Go's time.ParseDuration does. "0" needs no unit. */
[[nodiscard]] int duration_parse(const char *text, int64_t *out, struct mesh_err *err);
/* Like docker's units.HumanDuration: "About a minute", "3 hours". */
const char *duration_format_human(int64_t ns, char out[CLOCK_TEXT_MAX]);
