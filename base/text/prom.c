/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/text/prom.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/text/utf8.h"

static void put_escaped(struct buf *b, const char *text, bool quotes)
{
	const unsigned char *s = (const unsigned char *)text;
	while (*s) {
		size_t n = utf8_len(s, strnlen((const char *)s, 4));
		if (*s == '\\' || *s == '\n' || (quotes && *s == '"'))
			buf_puts(b, *s == '\n' ? "\\n" : *s == '"' ? "\\\"" : "\\\\");
		else if (n)
			buf_put(b, s, n);
		else
			buf_puts(b, "\xef\xbf\xbd");
		s += n ? n : 1;
	}
}

void prom_family(struct buf *b, const char *name, const char *type, const char *help)
{
	buf_printf(b, "# HELP %s ", name);
	put_escaped(b, help, false);
	buf_printf(b, "\n# TYPE %s %s\n", name, type);
}

static void put_labels(struct buf *b, va_list ap)
{
	char open = '{';
	for (const char *k; (k = va_arg(ap, const char *)); open = ',') {
		const char *v = va_arg(ap, const char *);
		buf_printf(b, "%c%s=\"", open, k);
		put_escaped(b, v ? v : "", true);
		buf_put_u8(b, '"');
	}
	if (open == ',')
		buf_put_u8(b, '}');
}

void prom_u64(struct buf *b, const char *name, uint64_t v, ...)
{
	va_list ap;
	buf_puts(b, name);
	va_start(ap, v);
	put_labels(b, ap);
	va_end(ap);
	buf_printf(b, " %llu\n", (unsigned long long)v);
}

void prom_f64(struct buf *b, const char *name, double v, ...)
{
	va_list ap;
	buf_puts(b, name);
	va_start(ap, v);
	put_labels(b, ap);
	va_end(ap);
	buf_printf(b, " %.9g\n", v);
}

static const double time_limits[PROM_TIMES] = {
	0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5
}; /* seconds */

void prom_times_add(struct prom_times *t, int64_t ns)
{
	size_t i = 0;
	while (i < PROM_TIMES && (double)ns > time_limits[i] * 1e9)
		i++;
	t->in[i]++;
	t->sum_ns += ns;
}

void prom_times(struct buf *b, const char *name, const char *help, const struct prom_times *t)
{
	char part[96], le[32];
	uint64_t count = 0;
	prom_family(b, name, "histogram", help);
	snprintf(part, sizeof(part), "%s_bucket", name);
	for (size_t i = 0; i <= PROM_TIMES; i++) {
		count += t->in[i];
		snprintf(le, sizeof(le), "%g", i < PROM_TIMES ? time_limits[i] : 0);
		prom_u64(b, part, count, "le", i < PROM_TIMES ? le : "+Inf", PROM_END);
	}
	snprintf(part, sizeof(part), "%s_sum", name);
	prom_f64(b, part, (double)t->sum_ns / 1e9, PROM_END);
	snprintf(part, sizeof(part), "%s_count", name);
	prom_u64(b, part, count, PROM_END);
}
