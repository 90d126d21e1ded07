/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/calendar/cron.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>
#include <time.h>

#include "base/core/mem.h"

#define HOUR 3600
#define DAY (24 * HOUR)
#define LONGEST (41 * INT64_C(366) * DAY) /* 29 February is a Sunday every forty years at least */
#define ALL_HOURS 0xffffff

/* ---- reading ---------------------------------------------------------------------------------- */

struct field {
	const char *what;
	int min, max;
	int end;           /* of "*", and of a step without an end */
	bool day;          /* "?" means "*" */
	const char *names; /* of min and those after it, three letters each */
};
static const struct field fields[] = {
	{ "minute", 0, 59, 59, false, "" },
	{ "hour", 0, 23, 23, false, "" },
	{ "day of the month", 1, 31, 31, true, "" },
	{ "month", 1, 12, 12, false, "janfebmaraprmayjunjulaugsepoctnovdec" },
	{ "day of the week", 0, 7, 6, true, "sunmontuewedthufrisat" },
};

/* A number or a name. */
static bool value(const struct field *f, const char **p, int *out)
{
	int v = 0, digits = 0;
	for (; isdigit((unsigned char)**p) && digits < 4; digits++)
		v = v * 10 + (*(*p)++ - '0');
	for (size_t i = 0; !digits && f->names[i]; i += 3)
		if (strncasecmp(*p, f->names + i, 3) == 0 && !isalpha((unsigned char)(*p)[3])) {
			*p += 3;
			*out = f->min + (int)(i / 3);
			return true;
		}
	*out = v;
	return digits > 0 && v >= f->min && v <= f->max;
}

/* "*", "5", "1-5", and any of them with a step: "1-5/2". *p ends after it. */
static bool part(const struct field *f, const char **p, int *first, int *last, int *step)
{
	static const struct field steps = { "step", 1, 59, 59, false, "" };
	*first = f->min;
	*last = f->end;
	*step = 1;
	if (**p == '*' || (f->day && **p == '?')) {
		(*p)++;
	} else {
		if (!value(f, p, first))
			return false;
		if (**p == '-') {
			(*p)++;
			if (!value(f, p, last))
				return false;
			if (f->max == 7 && !*last && *first)
				*last = 7; /* sat-sun */
		} else if (**p != '/') {
			*last = *first;
		}
	}
	if (**p == '/') {
		(*p)++;
		if (!value(&steps, p, step))
			return false;
	}
	return !**p || **p == ',';
}

static int refuse(const struct field *f, const char *part, struct mesh_err *err)
{
	int len = (int)strcspn(part, ",");
	if (f->day && strcspn(part, "lLwW#") < (size_t)len)
		return mesh_fail(err, MESH_E_INVALID,
		                 "%s '%.*s': L, W and # are not supported; name the days, such as 28 or mon", f->what,
		                 len, part);
	return mesh_fail(err, MESH_E_INVALID, "%s '%.*s' is not *, %d to %d%s, a range (%d-%d) or a step (*/2)",
	                 f->what, len, part, f->min, f->max, *f->names ? ", a name of three letters" : "", f->min,
	                 f->min + 2);
}

static int read_field(const struct field *f, const char *text, uint64_t *bits, struct mesh_err *err)
{
	int first, last, step;
	*bits = 0;
	for (const char *p = text;; p++) {
		const char *from = p;
		if (!part(f, &p, &first, &last, &step))
			return refuse(f, from, err);
		if (last < first)
			return mesh_fail(err, MESH_E_INVALID, "%s '%.*s' ends before it begins", f->what,
			                 (int)(p - from), from);
		for (int v = first; v <= last; v += step)
			*bits |= UINT64_C(1) << v;
		if (!*p)
			return 0;
	}
}

/* As in crontab(5), only the first character counts, so a step over all days is one too. */
static bool is_any(const char *s)
{
	return *s == '*' || *s == '?';
}

/* Has any of the months such a day? */
static bool comes_true(const struct cron *c)
{
	static const int lengths[] = { 0, 31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31 };
	if (c->any_day || !c->any_weekday)
		return true;
	for (int m = 1; m <= 12; m++)
		if (c->months & 1 << m && c->days & ((UINT64_C(2) << lengths[m]) - 1))
			return true;
	return false;
}

static const char *long_form(const char *s)
{
	static const char *const names[][2] = {
		{ "@yearly", "0 0 1 1 *" }, { "@annually", "0 0 1 1 *" }, { "@monthly", "0 0 1 * *" },
		{ "@weekly", "0 0 * * 0" }, { "@daily", "0 0 * * *" },    { "@midnight", "0 0 * * *" },
		{ "@hourly", "0 * * * *" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		if (strcasecmp(s, names[i][0]) == 0)
			return names[i][1];
	return NULL;
}

int cron_parse(const char *text, struct cron *out, struct mesh_err *err)
{
	char word[6][128] = { "" };
	uint64_t bits[5];
	const char *p = *text == '@' ? long_form(text) : text;
	int n = 0;
	*out = (struct cron){ 0 };
	if (!p)
		return mesh_fail(err, MESH_E_INVALID,
		                 "'%.64s' is none of @yearly, @monthly, @weekly, @daily, @hourly; every 5 minutes is "
		                 "*/5 * * * *",
		                 text);
	for (p += strspn(p, " \t"); *p && n < 6; p += strspn(p, " \t")) {
		size_t len = strcspn(p, " \t");
		if (len >= sizeof(word[0]))
			return mesh_fail(err, MESH_E_INVALID, "a field has more than %zu characters",
			                 sizeof(word[0]) - 1);
		memcpy(word[n], p, len);
		word[n++][len] = '\0';
		p += len;
	}
	if (n != 5)
		return mesh_fail(
			err, MESH_E_INVALID,
			"'%.64s' has not the five fields minute, hour, day of the month, month, day of the week%s",
			text, n == 6 ? ": leave out the seconds" : "");
	for (int i = 0; i < 5; i++) {
		int rc = read_field(&fields[i], word[i], &bits[i], err);
		if (rc)
			return rc;
	}
	out->minutes = bits[0];
	out->hours = (uint32_t)bits[1];
	out->days = (uint32_t)bits[2];
	out->months = (uint16_t)bits[3];
	out->weekdays = (uint8_t)((bits[4] | bits[4] >> 7) & 0x7f);
	out->any_day = is_any(word[2]);
	out->any_weekday = is_any(word[4]);
	if (!comes_true(out))
		return mesh_fail(err, MESH_E_INVALID, "'%.64s' never comes: none of its months has such a day", text);
	return 0;
}

/* ---- times ------------------------------------------------------------------------------------ */

static bool day_matches(const struct cron *c, int64_t local)
{
	time_t t = (time_t)local;
	struct tm tm;
	if (!gmtime_r(&t, &tm) || !(c->months & 1 << (tm.tm_mon + 1)))
		return false;
	bool day = c->days & UINT32_C(1) << tm.tm_mday, weekday = c->weekdays & 1 << tm.tm_wday;
	return c->any_day || c->any_weekday ? day && weekday : day || weekday;
}

static int64_t since(int64_t local, int64_t unit)
{
	int64_t r = local % unit;
	return r < 0 ? r + unit : r;
}

/* As the hours pass, also those that the clock shows twice. */
static int64_t next_of_all_hours(const struct cron *c, const struct zone *z, int64_t after)
{
	int64_t t = after + 1;
	while (t < after + LONGEST) {
		int64_t local = t + zone_offset(z, t), left = DAY - since(local, DAY);
		if (!day_matches(c, local))
			t += left > 5 * HOUR ? left - 4 * HOUR : HOUR - since(local, HOUR); /* the clock may change */
		else if (since(local, 60))
			t += 60 - since(local, 60);
		else if (c->minutes & UINT64_C(1) << since(local, HOUR) / 60)
			return t;
		else
			t += 60;
	}
	return INT64_MAX;
}

static int64_t next_on_day(const struct cron *c, const struct zone *z, int64_t midnight, int64_t after)
{
	for (int h = 0; h < 24; h++)
		for (int m = 0; m < 60 && c->hours & 1 << h; m++)
			if (c->minutes & UINT64_C(1) << m) {
				int64_t at = zone_instant(z, midnight + h * 3600 + m * 60);
				if (at > after)
					return at;
			}
	return INT64_MAX;
}

int64_t cron_next(const struct cron *c, const struct zone *z, int64_t after)
{
	if (c->hours == ALL_HOURS)
		return next_of_all_hours(c, z, after);
	int64_t local = after + zone_offset(z, after);
	/* From the day before: the clock may have been set back over midnight. */
	for (int64_t day = local - since(local, DAY) - DAY; day < local + LONGEST; day += DAY) {
		int64_t at = day_matches(c, day) ? next_on_day(c, z, day, after) : INT64_MAX;
		if (at != INT64_MAX)
			return at;
	}
	return INT64_MAX;
}
