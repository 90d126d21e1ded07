/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/terminal.h"

#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/os/io.h"
#include "base/text/utf8.h"

static uint32_t code_point(const uint8_t *s, size_t len)
{
	uint32_t c = len == 1 ? s[0] : s[0] & (0xffu >> (len + 1));

	for (size_t i = 1; i < len; i++)
		c = c << 6 | (s[i] & 0x3f);
	return c;
}

/* DEL, C1, the separators of lines and paragraphs, and Unicode's property Bidi_Control. */
static bool steers(uint32_t c)
{
	return (c >= 0x7f && c <= 0x9f) || c == 0x61c || c == 0x200e || c == 0x200f || (c >= 0x2028 && c <= 0x202e) ||
	       (c >= 0x2066 && c <= 0x2069);
}

static bool is_layout(const uint8_t *s, size_t n)
{
	return *s == '\t' || *s == '\n' || (*s == '\r' && n > 1 && s[1] == '\n');
}

void terminal_escape(struct buf *out, const void *text, size_t n, bool layout)
{
	for (const uint8_t *s = text; n;) {
		size_t len = utf8_len(s, n);
		if (!len || (*s < ' ' && !(layout && is_layout(s, n)))) {
			buf_printf(out, "\\x%02x", *s);
			len = 1;
		} else if (steers(code_point(s, len))) {
			buf_printf(out, "\\u%04x", code_point(s, len));
		} else {
			buf_put(out, s, len);
		}
		s += len;
		n -= len;
	}
}

/* ---- the guard ---- */

static struct guard {
	int fd;
	FILE *file;
	struct buf held; /* the end of the last write, if the next one may complete it */
} guards[] = { { STDOUT_FILENO }, { STDERR_FILENO } };

/* The number of bytes at the end that begin a character or a line end. stdio cuts its writes anywhere. */
static size_t unfinished(const uint8_t *p, size_t n)
{
	for (size_t back = 1; back <= 3 && back <= n; back++) {
		uint8_t c = p[n - back];
		if ((c & 0xc0) != 0x80)
			return (c >= 0xc2 && !utf8_len(p + n - back, back)) || (c == '\r' && back == 1) ? back : 0;
	}
	return 0;
}

static bool release(struct guard *g, size_t n)
{
	struct buf out = { 0 };

	if (!n)
		return true;
	terminal_escape(&out, g->held.data, n, true);
	buf_consume(&g->held, n);
	bool ok = !write_all(g->fd, out.data, out.len);
	buf_fini(&out);
	return ok;
}

static ssize_t on_write(void *arg, const char *p, size_t n)
{
	struct guard *g = arg;

	buf_put(&g->held, p, n);
	return release(g, g->held.len - unfinished(g->held.data, g->held.len)) ? (ssize_t)n : 0;
}

static void drain(struct guard *g)
{
	fflush(g->file);
	(void)release(g, g->held.len); /* the next write fails in the same way */
}

static void on_exit_drain(void)
{
	drain(&guards[0]);
	drain(&guards[1]);
}

void terminal_guard(void)
{
	for (size_t i = 0; i < 2; i++) {
		guards[i].file = fopencookie(&guards[i], "w", (cookie_io_functions_t){ .write = on_write });
		if (!guards[i].file)
			abort();
	}
	fflush(stdout);
	stdout = guards[0].file;
	stderr = guards[1].file;
	setvbuf(stdout, NULL, isatty(STDOUT_FILENO) ? _IOLBF : _IOFBF, BUFSIZ);
	setvbuf(stderr, NULL, _IONBF, 0);
	atexit(on_exit_drain);
}

void terminal_raw(FILE *f, const void *p, size_t n)
{
	struct guard *g = &guards[f == guards[1].file];

	if (f != g->file) {
		if (n)
			fwrite(p, 1, n, f);
		return;
	}
	drain(g);
	(void)write_all(g->fd, p, n); /* a reader that has gone ends the program with SIGPIPE */
}

void terminal_control(FILE *f, const char *codes)
{
	terminal_raw(f, codes, strlen(codes));
}

void terminal_data(const void *p, size_t n)
{
	if (!isatty(STDOUT_FILENO))
		terminal_raw(stdout, p, n);
	else if (n)
		fwrite(p, 1, n, stdout);
}
