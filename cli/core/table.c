/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <string.h>
#include <sys/param.h>

#include "base/core/mem.h"
#include "cli/core/table.h"

#define COLS_MAX 64
#define CELL_MIN 10
#define CELL_PAD 3
#define TIGHT_PAD 2
#define ERROR_ROOM_MIN 32 /* with less, an error gets a line of its own */
#define ERROR_INDENT 2
#define ERROR_LINES_MAX 3

static size_t limit;

void table_fit_to(size_t columns)
{
	limit = columns;
}

bool table_fits(void)
{
	return limit > 0;
}

size_t text_width(const char *s, size_t n)
{
	size_t w = 0;

	for (size_t i = 0; i < n; i++)
		w += ((unsigned char)s[i] & 0xc0) != 0x80;
	return w;
}

/* How many of the n bytes are the first width columns? */
static size_t bytes_for(const char *s, size_t n, size_t width)
{
	size_t keep = 0;

	for (size_t w = 0; keep < n && (w += ((unsigned char)s[keep] & 0xc0) != 0x80) <= width;)
		keep++;
	return keep;
}

void text_put_cut(struct buf *out, const char *s, size_t n, size_t width)
{
	if (text_width(s, n) <= width) {
		buf_put(out, s, n);
	} else if (width) {
		buf_put(out, s, bytes_for(s, n, width - 1));
		buf_puts(out, "\xe2\x80\xa6");
	}
}

struct cell {
	const char *s;
	size_t n;
};
struct row {
	struct cell cells[COLS_MAX];
	size_t n;
};

/* Splits the line at *text, and steps to the next one. False at the end. */
static bool next_row(const char **text, struct row *r)
{
	const char *cell = *text, *end = cell + strcspn(cell, "\n"), *tab;

	if (!*cell)
		return false;
	for (r->n = 0; r->n < COLS_MAX - 1 && (tab = memchr(cell, '\t', (size_t)(end - cell))); cell = tab + 1)
		r->cells[r->n++] = (struct cell){ cell, (size_t)(tab - cell) };
	r->cells[r->n++] = (struct cell){ cell, (size_t)(end - cell) };
	*text = end + (*end == '\n');
	return true;
}

static void put_spaces(struct buf *out, size_t from, size_t to)
{
	for (; from < to; from++)
		buf_puts(out, " ");
}

/* ---- as docker aligns ---- */

/* The last cell of a line needs no width and no padding. Returns the width of the widest line. */
static size_t format_wide(const char *text, size_t min, struct buf *out)
{
	size_t width[COLS_MAX] = { 0 }, widest = 0;
	struct row r;

	for (const char *p = text; next_row(&p, &r);)
		for (size_t i = 0; i + 1 < r.n; i++)
			width[i] = MAX(width[i], MAX(min, text_width(r.cells[i].s, r.cells[i].n) + CELL_PAD));
	for (const char *p = text; next_row(&p, &r);) {
		size_t begin = out->len;
		for (size_t i = 0; i < r.n; i++) {
			buf_put(out, r.cells[i].s, r.cells[i].n);
			put_spaces(out, text_width(r.cells[i].s, r.cells[i].n), i + 1 < r.n ? width[i] : 0);
		}
		widest = MAX(widest, text_width(buf_str(out) + begin, out->len - begin));
		buf_puts(out, "\n");
	}
	return widest;
}

/* ---- narrower ---- */

enum role { OTHER, ID, NAME, MINOR, ERROR };
struct layout {
	size_t n;
	size_t width[COLS_MAX]; /* 0: the column is left out */
	size_t least[COLS_MAX]; /* the width that cuts nothing, if the header has two lines */
	enum role role[COLS_MAX];
	bool errors_below;
};

static enum role role_of(struct cell header)
{
	CLEAN_FREE char *h = xstrndup(header.s, header.n);

	if (streq(h, "ID") || (header.n > 3 && streq(h + header.n - 3, " ID")))
		return ID;
	if (strstr(h, "NAME") || streq(h, "REPOSITORY") || streq(h, "TAG") || streq(h, "SERVICE") || streq(h, "NODE") ||
	    streq(h, "TASK"))
		return NAME;
	if (streq(h, "COMMAND") || streq(h, "CREATED"))
		return MINOR;
	return streq(h, "ERROR") ? ERROR : OTHER;
}

static size_t cell_width(struct cell c)
{
	return text_width(c.s, c.n);
}

/* Takes from c what a line of this width holds: whole words, if it holds one. */
static struct cell take_line(struct cell *c, size_t width)
{
	struct cell line = *c;

	if (cell_width(*c) > width) {
		size_t most = bytes_for(c->s, c->n, width);
		const char *space = memrchr(c->s, ' ', most + 1);
		line.n = space && space > c->s ? (size_t)(space - c->s) : most;
	}
	size_t used = line.n + (line.n < c->n && c->s[line.n] == ' ');
	*c = (struct cell){ c->s + used, c->n - used };
	return line;
}

/* The width of a header in two lines. */
static size_t folded_width(struct cell c)
{
	size_t least = c.n;

	for (size_t i = 0; i < c.n; i++)
		if (c.s[i] == ' ')
			least = MIN(least, MAX(i, c.n - i - 1));
	return least;
}

static void measure(const char *text, struct layout *l)
{
	struct row head = { 0 }, r;
	bool rows = false;

	(void)next_row(&text, &head);
	l->n = head.n;
	while (next_row(&text, &r)) {
		rows = true;
		for (size_t i = 0; i < MIN(r.n, l->n); i++)
			l->least[i] = MAX(l->least[i], cell_width(r.cells[i]));
	}
	for (size_t i = 0; i < l->n; i++) {
		l->role[i] = role_of(head.cells[i]);
		l->width[i] = l->least[i] || !rows ? MAX(l->least[i], cell_width(head.cells[i])) : 0;
		l->least[i] = MAX(l->least[i], folded_width(head.cells[i]));
	}
}

/* The width of a line, without the column of errors. */
static size_t total(const struct layout *l)
{
	size_t sum = 0;

	for (size_t i = 0; i < l->n; i++)
		if (l->width[i] && l->role[i] != ERROR)
			sum += l->width[i] + (sum ? TIGHT_PAD : 0);
	return sum;
}

/* Cuts the widest columns of a role, but not below floor, until the lines fit. A floor of 0 leaves columns out. */
static void shrink(struct layout *l, enum role role, size_t floor)
{
	while (total(l) > limit) {
		size_t *widest = NULL;
		for (size_t i = 0; i < l->n; i++)
			if (l->role[i] == role && l->width[i] > floor && (!widest || l->width[i] > *widest))
				widest = &l->width[i];
		if (!widest)
			return;
		*widest = floor ? *widest - 1 : 0;
	}
}

static void place_errors(struct layout *l)
{
	size_t room = limit - MIN(limit, total(l) + TIGHT_PAD);

	for (size_t i = 0; i < l->n; i++) {
		if (l->role[i] != ERROR)
			continue;
		l->errors_below = l->errors_below || room < MIN(l->width[i], ERROR_ROOM_MIN);
		l->width[i] = l->errors_below ? 0 : MIN(l->width[i], room);
		room -= MIN(room, l->width[i] + TIGHT_PAD);
	}
}

static void narrow(struct layout *l)
{
	/* Commands accept the beginning of an id, but not that of a name. */
	static const struct {
		enum role role;
		size_t floor;
	} steps[] = { { MINOR, 0 },  { OTHER, 24 }, { ID, 6 },    { NAME, 24 },
		      { OTHER, 12 }, { NAME, 16 },  { OTHER, 7 }, { NAME, 8 } };

	shrink(l, ID, 15);
	for (size_t i = 0; i < l->n && total(l) > limit; i++)
		if (l->role[i] != ERROR)
			l->width[i] = MIN(l->width[i], l->least[i]);
	for (size_t i = 0; i < ARRAY_SIZE(steps); i++)
		shrink(l, steps[i].role, steps[i].floor);
	for (size_t i = l->n; i-- > 0 && total(l) > limit;)
		if (l->role[i] != ERROR)
			l->width[i] = i ? 0 : limit;
	place_errors(l);
}

/* Prints a line of the row, and leaves in the cells what the next line gets. Returns whether there is any. */
static bool put_line(const struct layout *l, struct row *r, bool header, bool last, struct buf *out)
{
	size_t begin = out->len, column = 0;
	bool more = false;

	for (size_t i = 0; i < MIN(r->n, l->n); i++) {
		struct cell *rest = &r->cells[i];
		if (!l->width[i])
			continue;
		bool wraps = !last && (header ? memchr(rest->s, ' ', MIN(rest->n, l->width[i] + 1)) != NULL
		                              : l->role[i] == ERROR);
		struct cell c = take_line(rest, wraps ? l->width[i] : SIZE_MAX);
		/* The mark of this node's id, or of the current context, is not cut off. */
		size_t mark = l->width[i] > 3 && c.n > 2 && !memcmp(c.s + c.n - 2, " *", 2) ? 2 : 0;
		if (c.n)
			put_spaces(out, text_width(buf_str(out) + begin, out->len - begin), column);
		text_put_cut(out, c.s, c.n - mark, l->width[i] - mark);
		buf_put(out, c.s + c.n - mark, mark);
		column += l->width[i] + TIGHT_PAD;
		more = more || rest->n;
	}
	buf_puts(out, "\n");
	return more;
}

static void put_below(struct cell error, struct buf *out)
{
	size_t width = limit - MIN(limit, ERROR_INDENT);

	for (int line = 1; error.n; line++) {
		struct cell c = take_line(&error, line < ERROR_LINES_MAX ? width : SIZE_MAX);
		put_spaces(out, 0, ERROR_INDENT);
		text_put_cut(out, c.s, c.n, width);
		buf_puts(out, "\n");
	}
}

static void put_row(const struct layout *l, struct row *r, bool header, struct buf *out)
{
	for (int line = 1; put_line(l, r, header, line == (header ? 2 : ERROR_LINES_MAX), out); line++)
		;
	for (size_t i = 0; l->errors_below && !header && i < MIN(r->n, l->n); i++)
		if (l->role[i] == ERROR)
			put_below(r->cells[i], out);
}

void table_format(const char *text, struct buf *out)
{
	table_format_min(text, CELL_MIN, out);
}

void table_format_min(const char *text, size_t min, struct buf *out)
{
	struct layout l = { 0 };
	size_t begin = out->len;
	struct row r;

	/* The escape codes of a user's template, such as colours, must not be cut. */
	if (format_wide(text, min, out) <= limit || !limit || strchr(text, '\033'))
		return;
	out->len = begin;
	measure(text, &l);
	narrow(&l);
	for (bool header = true; next_row(&text, &r); header = false)
		put_row(&l, &r, header, out);
}
