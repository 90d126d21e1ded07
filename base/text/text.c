/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/text/text.h"

#include <errno.h>
#include <iconv.h>
#include <string.h>

#include "base/text/utf8.h"

static bool has_mark(const struct buf *b, const char *mark, size_t n)
{
	return b->len >= n && !memcmp(b->data, mark, n);
}

/*
 * Finds out whether the text is UTF-16. PowerShell's ">" writes it with a byte order mark. Without one, the first
 * character tells, which is ASCII in a text file.
 */
static const char *wide_encoding(const struct buf *b, size_t *mark)
{
	const uint8_t *p = b->data;

	*mark = 2;
	if (has_mark(b, "\xff\xfe", 2))
		return "UTF-16LE";
	if (has_mark(b, "\xfe\xff", 2))
		return "UTF-16BE";
	*mark = 0;
	if (b->len >= 2 && !(b->len % 2) && !p[0] != !p[1])
		return p[1] ? "UTF-16BE" : "UTF-16LE";
	return NULL;
}

static int from_wide(struct buf *text, const char *encoding, size_t mark, const char *name, struct mesh_err *err)
{
	iconv_t cd = iconv_open("UTF-8", encoding);
	struct buf out = { 0 };

	if (cd == (iconv_t)-1)
		return mesh_fail(err, -errno, "%.300s is %s, which cannot be converted here: save it as UTF-8", name,
		                 encoding);
	char *in = (char *)text->data + mark;
	size_t left = text->len - mark, room = left * 2 + 4;
	char *to = (char *)buf_reserve(&out, room);
	size_t bad = iconv(cd, &in, &left, &to, &room);
	iconv_close(cd);
	out.len = (size_t)(to - (char *)out.data);
	buf_fini(text);
	*text = out;
	return bad == (size_t)-1 ? mesh_fail(err, MESH_E_INVALID, "%.300s: damaged %s text", name, encoding) : 0;
}

static unsigned line_of(const struct buf *text, size_t at)
{
	unsigned line = 1;

	for (size_t i = 0; i < at; i++)
		line += text->data[i] == '\n';
	return line;
}

static void plain_line_ends(struct buf *text)
{
	size_t n = 0;

	for (size_t i = 0; i < text->len; i++) {
		uint8_t c = text->data[i];
		if (c == '\r' && i + 1 < text->len && text->data[i + 1] == '\n')
			continue;
		text->data[n++] = c == '\r' ? '\n' : c;
	}
	text->len = n;
}

int text_plain_bytes(struct buf *text, const char *name, struct mesh_err *err)
{
	size_t mark;
	const char *wide = wide_encoding(text, &mark);
	int rc = wide ? from_wide(text, wide, mark, name, err) : 0;

	if (rc < 0)
		return rc;
	if (has_mark(text, "\xef\xbb\xbf", 3))
		buf_consume(text, 3);
	plain_line_ends(text);
	const uint8_t *nul = text->len ? memchr(text->data, 0, text->len) : NULL;
	if (nul)
		return mesh_fail(err, MESH_E_INVALID, "%.300s:%u: a NUL character: this is no text file", name,
		                 line_of(text, (size_t)(nul - text->data)));
	return 0;
}

int text_plain(struct buf *text, const char *name, struct mesh_err *err)
{
	int rc = text_plain_bytes(text, name, err);
	size_t good = utf8_span(text->data, text->len);

	if (!rc && good < text->len)
		return mesh_fail(err, MESH_E_INVALID,
		                 "%.300s:%u: the byte 0x%02x is not UTF-8. Save the file as UTF-8; if it comes from "
		                 "Windows: iconv -f WINDOWS-1252 -t UTF-8",
		                 name, line_of(text, good), text->data[good]);
	return rc;
}

unsigned text_distance(const char *a, const char *b)
{
	enum { N = 40 };
	unsigned d[N + 1][N + 1];
	size_t n = strlen(a), m = strlen(b);

	if (n > N || m > N)
		return N;
	for (unsigned i = 0; i <= n; i++)
		d[i][0] = i;
	for (unsigned j = 0; j <= m; j++)
		d[0][j] = j;
	for (size_t i = 1; i <= n; i++)
		for (size_t j = 1; j <= m; j++) {
			unsigned v = d[i - 1][j - 1] + (a[i - 1] != b[j - 1]);
			if (d[i - 1][j] + 1 < v)
				v = d[i - 1][j] + 1;
			if (d[i][j - 1] + 1 < v)
				v = d[i][j - 1] + 1;
			if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1] && d[i - 2][j - 2] + 1 < v)
				v = d[i - 2][j - 2] + 1;
			d[i][j] = v;
		}
	return d[n][m];
}

bool text_is_typo(const char *word, const char *meant)
{
	size_t n = strlen(meant);
	unsigned d = text_distance(word, meant);

	return d && d <= (n >= 7 ? 2u : n >= 2 && strlen(word) + n > 4);
}
