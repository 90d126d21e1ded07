/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   parses and prints quantities as Go and docker do. Pure.
 * Units:  sizes in bytes, cpus in billionths, times in ns since 1970.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/os/clock.h"
#include "base/core/err.h"

/* Accepts the words of Go's strconv.ParseBool. Returns 1, 0, or -1 for any other text. */
int parse_bool(const char *text);
/* "64m", "1.5GiB", "100": powers of 1024. */
[[nodiscard]] int parse_bytes(const char *text, int64_t *bytes, struct mesh_err *err);
[[nodiscard]] int parse_nano_cpus(const char *text, int64_t *nano, struct mesh_err *err);
/* RFC 3339 with up to nine digits of fraction. */
[[nodiscard]] int parse_time(const char *text, int64_t *ns);

/* 23.54GiB: powers of 1024, four digits. */
void format_bytes(double bytes, char *out, size_t cap);
/* 4.27MB: powers of 1000, with this many significant digits. */
void format_size(double bytes, int digits, char *out, size_t cap);
/* Like Go's time.String in UTC: "2026-11-20 12:58:08.381821786 +0000 utc". */
void format_time(int64_t ns, char *out, size_t cap);
