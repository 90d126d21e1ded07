/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/core/mem.h"
#include "cli/core/units.h"

int parse_bool(const char *text)
{
	static const char *const yes[] = { "1", "t", "T", "true", "TRUE", "True" };
	static const char *const no[] = { "", "0", "f", "F", "false", "FALSE", "False" };

	for (size_t i = 0; i < ARRAY_SIZE(yes); i++)
		if (!strcmp(text, yes[i]))
			return 1;
	for (size_t i = 0; i < ARRAY_SIZE(no); i++)
		if (!strcmp(text, no[i]))
			return 0;
	return -1;
}

int parse_bytes(const char *text, int64_t *bytes, struct mesh_err *err)
{
	static const char letters[] = "bkmgtp";
	char *end;
	double v = strtod(text, &end);
	int power = 0;

	if (end == text || v < 0 || !isdigit((unsigned char)text[0]))
		return mesh_fail(err, MESH_E_INVALID, "invalid size: '%s'", text);
	while (*end == ' ')
		end++;
	if (*end) {
		const char *at = strchr(letters, tolower((unsigned char)*end));
		if (!at)
			return mesh_fail(err, MESH_E_INVALID, "invalid suffix: '%s'", end);
		power = (int)(at - letters);
		end++;
		if (power && !strcasecmp(end, "ib"))
			end += 2;
		else if (power && !strcasecmp(end, "b"))
			end += 1;
		if (*end)
			return mesh_fail(err, MESH_E_INVALID, "invalid suffix in size '%s'", text);
	}
	v *= pow(1024, power);
	if (!(v < 9.2e18))
		return mesh_fail(err, MESH_E_INVALID, "size '%s' is too large", text);
	*bytes = (int64_t)v;
	return 0;
}

int parse_nano_cpus(const char *text, int64_t *nano, struct mesh_err *err)
{
	char *end;
	double v = strtod(text, &end);

	if (end == text || *end || !(v >= 0) || v > 1e6)
		return mesh_fail(err, MESH_E_INVALID, "failed to parse %s as a rational number", text);
	const char *dot = strchr(text, '.');
	if (dot && strlen(dot + 1) > 9)
		return mesh_fail(err, MESH_E_INVALID, "value is too precise");
	*nano = llround(v * 1e9);
	return 0;
}

int parse_time(const char *text, int64_t *ns)
{
	struct tm tm = { 0 };
	int n = 0, offset = 0;
	int64_t frac = 0, scale = NS_PER_SEC;

	if (sscanf(text, "%4d-%2d-%2dT%2d:%2d:%2d%n", &tm.tm_year, &tm.tm_mon, &tm.tm_mday, &tm.tm_hour, &tm.tm_min,
	           &tm.tm_sec, &n) != 6)
		return MESH_E_INVALID;
	const char *p = text + n;
	if (*p == '.')
		for (p++; isdigit((unsigned char)*p); p++) {
			scale /= 10;
			frac += (*p - '0') * scale;
		}
	if (*p == '+' || *p == '-') {
		int h, m;
		if (sscanf(p + 1, "%2d:%2d", &h, &m) != 2)
			return MESH_E_INVALID;
		offset = (*p == '-' ? -1 : 1) * (h * 3600 + m * 60);
	}
	/* the range of 64-bit nanoseconds; Go's zero time is outside of it and counts as no time */
	if (tm.tm_year < 1678 || tm.tm_year > 2261)
		return MESH_E_INVALID;
	tm.tm_year -= 1900;
	tm.tm_mon -= 1;
	*ns = ((int64_t)timegm(&tm) - offset) * NS_PER_SEC + frac;
	return 0;
}

static void format_units(double v, double base, int digits, const char *const *units, size_t n, char *out, size_t cap)
{
	size_t i = 0;

	while (v >= base && i + 1 < n) {
		v /= base;
		i++;
	}
	snprintf(out, cap, "%.*g%s", digits, v, units[i]);
}

void format_bytes(double bytes, char *out, size_t cap)
{
	static const char *const units[] = { "B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB" };

	format_units(bytes, 1024, 4, units, ARRAY_SIZE(units), out, cap);
}

void format_size(double bytes, int digits, char *out, size_t cap)
{
	static const char *const units[] = { "B", "kB", "MB", "GB", "TB", "PB", "EB" };

	format_units(bytes, 1000, digits, units, ARRAY_SIZE(units), out, cap);
}

void format_time(int64_t ns, char *out, size_t cap)
{
	char t[CLOCK_TEXT_MAX] = "1970-01-01T00:00:00Z";

	if (ns)
		clock_format(ns, t);
	snprintf(out, cap, "%.10s %.*s +0000 utc", t, (int)strlen(t) - 12, t + 11);
}
