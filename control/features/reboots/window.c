/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/reboots/window.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define DAY_MINUTES 1440
#define WEEK_DAYS 7
#define EVERY_DAY 0x7f
#define BLANKS " \t"
#define THURSDAY 3 /* The first day of 1970 was a Thursday. */

/* Each function that takes p moves *p past what it has read. */
static bool read_day(const char **p, unsigned *out)
{
	static const char *const names[WEEK_DAYS] = { "mon", "tue", "wed", "thu", "fri", "sat", "sun" };

	for (unsigned day = 0; day < WEEK_DAYS; day++) {
		size_t n = strlen(names[day]);
		if (!strncasecmp(*p, names[day], n)) {
			*p += n;
			*out = day;
			return true;
		}
	}
	return false;
}

static bool skip(const char **p, char c)
{
	if (**p != c)
		return false;
	(*p)++;
	return true;
}

/* Returns whether a word ends at *p, by a blank or by the end of the text. */
static bool skip_blanks(const char **p)
{
	size_t n = strspn(*p, BLANKS);
	*p += n;
	return n > 0 || **p == '\0';
}

/* Returns a bit for each day of a range, which may wrap around, as in "sat-mon". */
static unsigned day_range(unsigned first, unsigned last)
{
	unsigned days = 1u << last;
	for (unsigned day = first; day != last; day = (day + 1) % WEEK_DAYS)
		days |= 1u << day;
	return days;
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
		*out |= day_range(first, last);
	} while (skip(p, ','));

	return skip_blanks(p);
}

/* Reads at most two digits. */
static bool read_number(const char **p, size_t min_digits, unsigned *out)
{
	const char *digits = *p;
	size_t n = 0;
	*out = 0;
	while (n < 2 && isdigit((unsigned char)digits[n])) {
		*out = *out * 10 + (unsigned)(digits[n] - '0');
		n++;
	}

	*p += n;
	return n >= min_digits;
}

static bool read_time(const char **p, unsigned *out)
{
	unsigned hour, minute;
	if (!read_number(p, 1, &hour) || !skip(p, ':') || !read_number(p, 2, &minute))
		return false;

	*out = hour * 60 + minute;
	return minute < 60 && *out <= DAY_MINUTES;
}

static bool read_times(const char **p, struct reboot_window *out)
{
	if (!read_time(p, &out->from) || !skip(p, '-') || !read_time(p, &out->to))
		return false;
	if (out->from == out->to || out->from == DAY_MINUTES)
		return false;
	return skip_blanks(p);
}

/* Leaves out->zone as it is if the text has ended. */
static bool read_zone(const char **p, struct reboot_window *out)
{
	size_t n = strcspn(*p, BLANKS);
	if (n >= sizeof(out->zone))
		return false;

	if (n)
		snprintf(out->zone, sizeof(out->zone), "%.*s", (int)n, *p);
	*p += n;
	return skip_blanks(p);
}

static bool read_window(const char *text, struct reboot_window *out)
{
	const char *p = text + strspn(text, BLANKS);
	bool has_days = !isdigit((unsigned char)*p);

	if (has_days && !read_days(&p, &out->days))
		return false;
	if (!read_times(&p, out) || !read_zone(&p, out))
		return false;
	return *p == '\0';
}

int reboot_window_parse(const char *text, struct reboot_window *out, struct mesh_err *err)
{
	*out = (struct reboot_window){ .days = EVERY_DAY, .zone = "UTC" };
	if (!read_window(text, out))
		return mesh_fail(err, MESH_E_INVALID,
		                 "invalid reboot window \"%.100s\": write [DAYS] HH:MM-HH:MM [ZONE], such as "
		                 "\"sat,sun 02:00-05:00 Europe/Berlin\"",
		                 text);
	return 0;
}

bool reboot_window_open(const struct reboot_window *w, int64_t local)
{
	/* On this clock a day begins when the window opens. The added week keeps it from going below 0. */
	uint64_t minutes = (uint64_t)(local / 60) + WEEK_DAYS * DAY_MINUTES - w->from;
	unsigned weekday = (minutes / DAY_MINUTES + THURSDAY) % WEEK_DAYS;
	if (!(w->days & (1u << weekday)))
		return false;

	unsigned end = w->to > w->from ? w->to : w->to + DAY_MINUTES;
	return minutes % DAY_MINUTES < end - w->from;
}

int64_t reboot_window_age(const struct reboot_window *w, int64_t local)
{
	const int64_t day_s = DAY_MINUTES * 60;
	return (local + day_s - (int64_t)w->from * 60) % day_s;
}
