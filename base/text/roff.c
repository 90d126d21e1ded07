/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/text/roff.h"

#include <ctype.h>
#include <string.h>

#include "base/core/version.h"

/* Escapes a line: roff takes . and ' at its beginning for a request, and prints a plain - as a hyphen. */
static void put_line(struct buf *out, const char *s, size_t n)
{
	if (n && (*s == '.' || *s == '\''))
		buf_puts(out, "\\&");
	for (size_t i = 0; i < n; i++)
		if (s[i] == '\\')
			buf_puts(out, "\\e");
		else if (s[i] == '-')
			buf_puts(out, "\\-");
		else
			buf_put_u8(out, (uint8_t)s[i]);
	buf_put_u8(out, '\n');
}

static void put_lines(struct buf *out, const char *text, const char *empty)
{
	while (*text) {
		size_t n = strcspn(text, "\n");
		if (n)
			put_line(out, text, n);
		else
			buf_puts(out, empty);
		text += n + (text[n] == '\n');
	}
}

void roff_begin(struct buf *out, const char *page, int section, const char *summary)
{
	buf_puts(out, ".TH ");
	for (const char *p = page; *p; p++)
		buf_put_u8(out, (uint8_t)toupper((unsigned char)*p));
	buf_printf(out, " %d \"\" \"mesh %s\"\n", section, mesh_version);
	roff_section(out, "NAME");
	buf_printf(out, "%s \\- ", page);
	put_line(out, summary, strlen(summary));
}

void roff_section(struct buf *out, const char *title)
{
	buf_printf(out, ".SH \"%s\"\n", title);
}

void roff_text(struct buf *out, const char *text)
{
	buf_puts(out, ".PP\n");
	put_lines(out, text, ".PP\n");
}

void roff_item(struct buf *out, const char *term, const char *text)
{
	buf_puts(out, ".TP\n.B ");
	put_line(out, term, strlen(term));
	put_lines(out, text, ".sp\n");
}

void roff_lines(struct buf *out, const char *text)
{
	buf_puts(out, ".PP\n.nf\n");
	put_lines(out, text, "\n");
	buf_puts(out, ".fi\n");
}
