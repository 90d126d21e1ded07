/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/calendar/zone.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <time.h>

#include "base/core/buf.h"
#include "base/os/fs.h"
#include "base/core/mem.h"

#define ZONE_DIR "/usr/share/zoneinfo"
#define FILE_MAX (64 << 10)
#define CHANGES_MAX 4096
#define DAY 86400

/* A day of each year and a time on it: when daylight saving time begins or ends. */
struct turn {
	enum { TURN_WEEKDAY, TURN_NO_LEAP, TURN_DAY } kind; /* Mm.w.d, Jn, n */
	int month, week, day;
	int32_t time;
};
struct rule {
	int32_t standard, summer; /* offsets */
	bool has_summer;
	struct turn begin, end;
};
struct zone {
	struct rule rule; /* after the last change */
	size_t n;
	int64_t *at;     /* ascending */
	int32_t *offset; /* offset[i] is valid before at[i], and offset[n - 1] between the last two changes */
};

/* ---- rules ------------------------------------------------------------------------------------ */

static bool number(const char **p, int max, int *out)
{
	int v = 0;
	if (!isdigit((unsigned char)**p))
		return false;
	for (; isdigit((unsigned char)**p); (*p)++) {
		v = v * 10 + (**p - '0');
		if (v > max)
			return false;
	}
	*out = v;
	return true;
}

/* [+-]hh[:mm[:ss]] */
static bool clock_time(const char **p, int max_hours, int32_t *out)
{
	int h, m = 0, s = 0;
	bool minus = **p == '-';
	if (minus || **p == '+')
		(*p)++;
	if (!number(p, max_hours, &h))
		return false;
	if (**p == ':' && ((*p)++, !number(p, 59, &m)))
		return false;
	if (**p == ':' && ((*p)++, !number(p, 59, &s)))
		return false;
	*out = (minus ? -1 : 1) * (h * 3600 + m * 60 + s);
	return true;
}

/* "CET" or "<+01>" */
static bool skip_name(const char **p)
{
	const char *from = *p;
	if (**p == '<') {
		*p += strcspn(*p, ">");
		return *(*p)++ == '>';
	}
	while (isalpha((unsigned char)**p))
		(*p)++;
	return *p - from >= 3;
}

static bool turn_parse(const char **p, struct turn *t)
{
	*t = (struct turn){ .time = 2 * 3600 };
	if (*(*p)++ != ',')
		return false;
	if (**p == 'M') {
		(*p)++;
		if (!number(p, 12, &t->month) || !t->month || *(*p)++ != '.' || !number(p, 5, &t->week) || !t->week ||
		    *(*p)++ != '.' || !number(p, 6, &t->day))
			return false;
	} else {
		t->kind = **p == 'J' ? TURN_NO_LEAP : TURN_DAY;
		*p += **p == 'J';
		if (!number(p, 365, &t->day) || (t->kind == TURN_NO_LEAP && !t->day))
			return false;
	}
	return **p != '/' || ((*p)++, clock_time(p, 167, &t->time));
}

static bool rule_parse(const char *p, struct rule *r)
{
	*r = (struct rule){ 0 };
	if (!skip_name(&p) || !clock_time(&p, 24, &r->standard))
		return false;
	r->standard = -r->standard; /* POSIX counts towards the west */
	if (!*p)
		return true;
	r->has_summer = true;
	r->summer = r->standard + 3600;
	if (!skip_name(&p))
		return false;
	if (*p != ',') {
		if (!clock_time(&p, 24, &r->summer))
			return false;
		r->summer = -r->summer;
	}
	return turn_parse(&p, &r->begin) && turn_parse(&p, &r->end) && !*p;
}

static int64_t new_year(int year)
{
	struct tm tm = { .tm_year = year - 1900, .tm_mday = 1 };
	return timegm(&tm);
}

static bool leap(int year)
{
	return (year % 4 == 0 && year % 100) || year % 400 == 0;
}

/* The local time of a turn in a year, as counted by the clock that is valid before it. */
static int64_t turn_in(const struct turn *t, int year)
{
	if (t->kind != TURN_WEEKDAY) {
		int day = t->day - (t->kind == TURN_NO_LEAP && !(leap(year) && t->day >= 60));
		return new_year(year) + (int64_t)day * DAY + t->time;
	}
	struct tm first = { .tm_year = year - 1900, .tm_mon = t->month - 1, .tm_mday = 1 };
	int64_t at = timegm(&first);
	static const int lengths[] = { 31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31 };
	int length = lengths[t->month - 1] + (t->month == 2 && leap(year));
	int day = (t->day - first.tm_wday + 7) % 7 + (t->week - 1) * 7;
	if (day >= length)
		day -= 7;
	return at + (int64_t)day * DAY + t->time;
}

static int32_t rule_offset(const struct rule *r, int64_t at)
{
	if (!r->has_summer)
		return r->standard;
	time_t local = (time_t)(at + r->standard);
	struct tm tm;
	if (!gmtime_r(&local, &tm))
		return r->standard;
	int year = tm.tm_year + 1900;
	int64_t begin = turn_in(&r->begin, year) - r->standard, end = turn_in(&r->end, year) - r->summer;
	bool summer = begin < end ? at >= begin && at < end : at >= begin || at < end;
	return summer ? r->summer : r->standard;
}

struct zone *zone_of_rule(const char *text)
{
	struct zone z = { 0 };
	return rule_parse(text, &z.rule) ? xmemdup(&z, sizeof(z)) : NULL;
}

/* ---- TZif files ------------------------------------------------------------------------------- */

#define HEADER 44
struct counts {
	uint32_t isut, isstd, leap, time, type, chars;
};

static uint64_t big_endian(const uint8_t *p, int n)
{
	uint64_t v = 0;
	for (int i = 0; i < n; i++)
		v = v << 8 | p[i];
	return v;
}

static bool header(const uint8_t *p, size_t len, struct counts *c)
{
	if (len < HEADER || memcmp(p, "TZif", 4) != 0 || p[4] < '2')
		return false;
	uint32_t *out[] = { &c->isut, &c->isstd, &c->leap, &c->time, &c->type, &c->chars };
	for (size_t i = 0; i < ARRAY_SIZE(out); i++) {
		*out[i] = (uint32_t)big_endian(p + 20 + 4 * i, 4);
		if (*out[i] > CHANGES_MAX)
			return false;
	}
	return c->type > 0;
}

static size_t body(const struct counts *c, size_t time)
{
	return c->time * (time + 1) + c->type * 6 + c->chars + c->leap * (time + 4) + c->isstd + c->isut;
}

/* times: c->time instants, then an index of a type for each, then the types, of 6 bytes. */
static bool read_changes(struct zone *z, const struct counts *c, const uint8_t *times)
{
	const uint8_t *index = times + 8 * (size_t)c->time, *types = index + c->time;
	z->n = c->time;
	z->at = xcalloc(z->n + 1, sizeof(*z->at));
	z->offset = xcalloc(z->n + 1, sizeof(*z->offset));
	for (size_t i = 0; i <= z->n; i++) {
		size_t type = i ? index[i - 1] : 0;
		int32_t offset = type < c->type ? (int32_t)big_endian(types + 6 * type, 4) : INT32_MAX;
		if (offset <= -DAY || offset >= DAY)
			return false;
		z->offset[i] = offset;
		if (i < z->n)
			z->at[i] = (int64_t)big_endian(times + 8 * i, 8);
		if (i && i < z->n && z->at[i] <= z->at[i - 1])
			return false;
	}
	return true;
}

struct zone *zone_parse(const void *data, size_t len)
{
	const uint8_t *p = data, *end = p + len;
	struct counts c;
	if (!header(p, len, &c) || len - HEADER < body(&c, 4))
		return NULL;
	p += HEADER + body(&c, 4); /* the part of version 1, with times of 32 bits */
	if (!header(p, (size_t)(end - p), &c) || (size_t)(end - p) - HEADER < body(&c, 8))
		return NULL;
	struct zone *z = XNEW(struct zone);
	const uint8_t *rule = p + HEADER + body(&c, 8);
	bool good = read_changes(z, &c, p + HEADER) && end - rule >= 2 && rule[0] == '\n' && end[-1] == '\n';
	CLEAN_FREE char *text = good ? xstrndup((const char *)rule + 1, (size_t)(end - rule) - 2) : NULL;
	if (good && !*text) /* no rule: the last offset stays */
		z->rule.standard = z->offset[z->n];
	else
		good = good && rule_parse(text, &z->rule);
	if (good)
		return z;
	zone_free(z);
	return NULL;
}

void zone_free(struct zone *z)
{
	if (!z)
		return;
	free(z->at);
	free(z->offset);
	free(z);
}

/* Letters, digits and "+-_" in parts divided by "/": a path below ZONE_DIR. */
static bool is_name(const char *s)
{
	size_t n = strlen(s);
	if (!n || n > 64 || *s == '/' || s[n - 1] == '/' || strstr(s, "//"))
		return false;
	for (; *s; s++)
		if (!isalnum((unsigned char)*s) && !strchr("+-_/", *s))
			return false;
	return true;
}

int zone_load(const char *name, struct zone **out, struct mesh_err *err)
{
	struct buf b = { 0 };
	char path[128];
	*out = NULL;
	if (streq(name, "UTC")) {
		*out = zone_of_rule("UTC0");
		return 0;
	}
	snprintf(path, sizeof(path), ZONE_DIR "/%.64s", name);
	int rc = is_name(name) ? fs_read(path, FILE_MAX, &b, NULL) : -ENOENT;
	if (!rc)
		*out = zone_parse(b.data, b.len);
	buf_fini(&b);
	if (*out)
		return 0;
	if (access(ZONE_DIR, F_OK))
		return mesh_fail(err, MESH_E_INVALID,
		                 "time zone '%.64s': this machine has no " ZONE_DIR
		                 ": install the package tzdata on all managers",
		                 name);
	return mesh_fail(err, MESH_E_INVALID, "time zone '%.64s' is unknown; one is called Europe/Berlin or UTC", name);
}

/* ---- questions -------------------------------------------------------------------------------- */

int32_t zone_offset(const struct zone *z, int64_t at)
{
	if (!z->n || at >= z->at[z->n - 1])
		return rule_offset(&z->rule, at);
	size_t lo = 0, hi = z->n - 1; /* the first change after at */
	while (lo < hi) {
		size_t mid = (lo + hi) / 2;
		if (z->at[mid] > at)
			hi = mid;
		else
			lo = mid + 1;
	}
	return z->offset[lo];
}

int64_t zone_instant(const struct zone *z, int64_t local)
{
	/* No offset is more than a day, so these are the ones before and after a change near this time. */
	int32_t before = zone_offset(z, local - DAY), after = zone_offset(z, local + DAY);
	if (zone_offset(z, local - before) == before)
		return local - before;
	if (zone_offset(z, local - after) == after)
		return local - after;
	int64_t lo = local - after, hi = local - before; /* the change is after lo, and at hi at the latest */
	while (hi - lo > 1) {
		int64_t mid = lo + (hi - lo) / 2;
		if (zone_offset(z, mid) == before)
			lo = mid;
		else
			hi = mid;
	}
	return hi;
}
