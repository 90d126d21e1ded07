/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   time zones: how far a wall clock is from UTC, and the instant at which it shows a time.
 *         The C library has one zone for the whole process, which other threads use. So TZif files (RFC 8536) and the
 *         rules of POSIX ("CET-1CEST,M3.5.0,M10.5.0/3") are read here.
 * Units:  seconds since 1970; a local time is that of a clock which counts them in its zone.
 * Pure:   except zone_load, which reads a small file.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/core/err.h"

struct zone;

/* NULL: it is no TZif file of version 2 or later. */
struct zone *zone_parse(const void *data, size_t len);
/* NULL: it is no rule. */
struct zone *zone_of_rule(const char *rule);
/* By name, "Europe/Berlin"; "UTC" needs no file. */
[[nodiscard]] int zone_load(const char *name, struct zone **out, struct mesh_err *err);
void zone_free(struct zone *z);

/* Seconds to add to UTC. */
int32_t zone_offset(const struct zone *z, int64_t at);
/*
 * When the local clock shows this time. A time that exists twice is the first one. One that is left out, as the clock
 * is set forward, is the moment when that happens.
 */
int64_t zone_instant(const struct zone *z, int64_t local);
