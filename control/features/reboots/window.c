/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/reboots/window.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define DAY_MINUTES 1440
#define THURSDAY 3 /* the first day of 1970 */

/* These move *p past what they have read. */
static bool read_day(const char **p, unsigned *out)
{
	static const char *const names[] = { "mon", "tue", "wed", "thu", "fri", "sat", "sun" };
	for (*out = 0; *out < 7; ++*out)
		if (!strncasecmp(*p, names[*out], 3)) {
			*p += 3;
			return true;
		}
	return false;
}

static bool skip(const char **p, char c)
{
	return **p == c && ++*p;
}

static bool skip_blanks(const char **p)
{
	size_t n = strspn(*p, " \t");
	*p += n;
	return n || !**p;
}

static bool read_days(const char **p, unsigned *out)
{
	*out = 0;
	do {
		unsigned first, last;
		if (!read_day(p, &first))
			return false;
		last = first;
		if (skip(p, '-') && !read_day(p, &last))
			return false;
		for (unsigned d = first; *out |= 1u << d, d != last;)
			d = (d + 1) % 7;
	} while (skip(p, ','));
	return skip_blanks(p);
}

static bool read_number(const char **p, size_t least_digits, unsigned *out)
{
	size_t n = 0;
	for (*out = 0; n < 2 && isdigit((unsigned char)**p); n++)
		*out = *out * 10 + (unsigned)(*(*p)++ - '0');
	return n >= least_digits;
}

static bool read_time(const char **p, unsigned *out)
{
	unsigned h, m;
	if (!read_number(p, 1, &h) || !skip(p, ':') || !read_number(p, 2, &m))
		return false;
	*out = h * 60 + m;
	return m < 60 && *out <= DAY_MINUTES;
}

int reboot_window_parse(const char *text, struct reboot_window *out, struct mesh_err *err)
{
	const char *p = text;
	*out = (struct reboot_window){ .days = 0x7f, .zone = "UTC" };
	(void)skip_blanks(&p);
	bool ok = (isdigit((unsigned char)*p) || read_days(&p, &out->days)) && read_time(&p, &out->from) &&
	          skip(&p, '-') && read_time(&p, &out->to) && skip_blanks(&p);
	size_t n = strcspn(p, " \t");
	if (!ok || out->from == out->to || out->from == DAY_MINUTES || n >= sizeof(out->zone) ||
	    p[n + strspn(p + n, " \t")])
		return mesh_fail(err, MESH_E_INVALID,
		                 "invalid reboot window \"%.100s\": write [DAYS] HH:MM-HH:MM [ZONE], such as "
		                 "\"sat,sun 02:00-05:00 Europe/Berlin\"",
		                 text);
	if (n)
		snprintf(out->zone, sizeof(out->zone), "%.*s", (int)n, p);
	return 0;
}

bool reboot_window_open(const struct reboot_window *w, int64_t local)
{
	uint64_t since_opening = (uint64_t)(local / 60) + 7 * DAY_MINUTES - w->from;
	unsigned length = w->to > w->from ? w->to - w->from : w->to + DAY_MINUTES - w->from;
	return since_opening % DAY_MINUTES < length && (w->days >> (since_opening / DAY_MINUTES + THURSDAY) % 7 & 1);
}
