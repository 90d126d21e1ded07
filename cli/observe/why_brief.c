/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/observe/why_brief.h"

#include "cli/core/table.h"

#define INDENT 9
#define PROMPT_ROWS 2
#define NOTE_ROWS 3  /* The notes of a service get so many rows. */
#define FRAME_ROWS 2 /* These are the first line, and the last one with the flag. */
#define NO_SUCCESS_SEEN "whether requests to it succeed"

enum { NOTES, TRAFFIC, CHECKED, UNTRIED, UNKNOWN, PARTS };
static const struct {
	const char *mark, *key;
} parts[PARTS] = { { "info", "Findings" },
	           { "traffic", "Traffic" },
	           { "checked", "Checked" },
	           { "untried", "Untried" },
	           { "unknown", "Unknown" } };

static size_t rows_of_text(const char *text, size_t columns)
{
	return 1 + (INDENT + strlen(text)) / columns;
}

static size_t rows_of_list(const json_t *lines, size_t columns)
{
	size_t rows = 0;

	EACH(line, lines)
		rows += rows_of_text(js(line, ""), columns);
	return rows;
}

/* Notes are broken at spaces and indented, so each of their rows holds less. */
static size_t rows_of_note(const json_t *f, size_t columns)
{
	size_t narrow = columns - columns / 4;
	CLEAN_FREE char *text = xasprintf("%s: %s", js(f, "Name"), js(f, "Text"));

	return rows_of_text(text, narrow) + rows_of_list(jo(f, "Evidence"), narrow) +
	       rows_of_text(js(f, "Mend"), narrow) + rows_of_list(jo(f, "Commands"), columns) +
	       rows_of_list(jo(f, "Lines"), columns);
}

static size_t rows_of_answer(const json_t *answer, size_t columns)
{
	size_t rows = 1 + json_array_size(jo(answer, "Services"));

	EACH(f, jo(answer, "Findings"))
		rows += rows_of_note(f, columns);
	for (int part = TRAFFIC; part < PARTS; part++)
		rows += rows_of_list(jo(answer, parts[part].key), columns);
	return rows;
}

/* Gives the parts one row each in turn, until the room or their lines run out. */
static void share_rows(const json_t *answer, size_t room, size_t shares[PARTS])
{
	for (size_t round = 0, most = room; round < most; round++)
		for (int part = 0; part < PARTS && room; part++)
			if (round < json_array_size(jo(answer, parts[part].key))) {
				shares[part]++;
				room--;
			}
}

static void put_row(struct buf *out, const char *mark, const char *text, size_t columns)
{
	CLEAN_FREE char *row = xasprintf("%-*s%s", INDENT, mark, text);

	text_put_cut(out, row, strlen(row), columns);
	buf_puts(out, "\n");
}

static char *text_of_note(const json_t *answer, const json_t *f)
{
	if (streq(js(answer, "Kind"), "task") || streq(js(f, "Name"), js(answer, "Name")))
		return xstrdup(js(f, "Text"));
	return xasprintf("%s: %s", js(f, "Name"), js(f, "Text"));
}

/* The last row of a part that is cut counts the rest. */
static void put_part(struct buf *out, const json_t *answer, int part, size_t share, size_t columns)
{
	const json_t *all = jo(answer, parts[part].key);
	size_t n = json_array_size(all);
	size_t shown = share && share < n ? share - 1 : share;

	for (size_t i = 0; i < shown; i++) {
		const json_t *v = json_array_get(all, i);
		CLEAN_FREE char *text = part == NOTES ? text_of_note(answer, v) : xstrdup(js(v, ""));
		put_row(out, i ? "" : parts[part].mark, text, columns);
	}
	if (shown < share) {
		CLEAN_FREE char *rest = xasprintf("(%zu more)", n - shown);
		put_row(out, shown ? "" : parts[part].mark, rest, columns);
	}
}

char *why_brief_stack(const json_t *answer, size_t rows, size_t columns)
{
	size_t shares[PARTS] = { 0 };
	size_t others = PROMPT_ROWS + FRAME_ROWS;
	struct buf out = { 0 };
	if (rows_of_answer(answer, columns) + PROMPT_ROWS <= rows)
		return NULL;

	share_rows(answer, rows > others + PARTS ? rows - others : PARTS, shares);
	for (int part = 0; part < PARTS; part++)
		put_part(&out, answer, part, shares[part], columns);
	return buf_take_str(&out);
}

char *why_brief_service(const json_t *answer, size_t columns)
{
	const json_t *checked = jo(answer, "Checked");
	size_t notes = json_array_size(jo(answer, "Findings"));
	struct buf out = { 0 };

	put_part(&out, answer, NOTES, notes < NOTE_ROWS ? notes : NOTE_ROWS, columns);
	if (json_array_size(checked)) {
		const json_t *strongest = json_array_get(checked, json_array_size(checked) - 1);
		buf_printf(&out, "%-*s%s\n", INDENT, parts[CHECKED].mark, js(strongest, ""));
	}

	/* A connection that passes does not show what the program answers, so a short answer still says that. */
	EACH(line, jo(answer, "Unknown"))
		if (starts_with(js(line, ""), NO_SUCCESS_SEEN))
			buf_printf(&out, "%-*s%s\n", INDENT, parts[UNKNOWN].mark, js(line, ""));
	return buf_take_str(&out);
}
