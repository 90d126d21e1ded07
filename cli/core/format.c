/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/go/gotmpl.h"
#include "base/core/mem.h"
#include "cli/core/terminal.h"
#include "cli/core/api.h"
#include "cli/core/format.h"
#include "cli/core/table.h"

/* Replaces \t and \n, which shells pass as two characters. */
static char *unescape(const char *text)
{
	struct buf b = { 0 };

	for (; *text; text++) {
		if (text[0] == '\\' && (text[1] == 't' || text[1] == 'n')) {
			buf_puts(&b, text[1] == 't' ? "\t" : "\n");
			text++;
		} else {
			buf_put(&b, text, 1);
		}
	}
	return buf_take_str(&b);
}

static json_t *escaped_text(const char *text, size_t n, bool layout)
{
	struct buf b = { 0 };

	terminal_escape(&b, text, n, layout);
	return gotmpl_take(&b);
}

json_t *json_escaped(const json_t *v, bool layout)
{
	json_t *out, *item;
	const char *key;
	size_t i;

	if (json_is_string(v))
		return escaped_text(json_string_value(v), json_string_length(v), layout);
	if (!json_is_array(v) && !json_is_object(v))
		return json_incref((json_t *)v);
	out = json_is_array(v) ? json_array() : json_object();
	json_array_foreach((json_t *)v, i, item)
		json_array_append_new(out, json_escaped(item, layout));
	json_object_foreach((json_t *)v, key, item) {
		JSON_CLEAN name = escaped_text(key, strlen(key), false);
		/* A certificate is shown in its lines. */
		json_object_set_new(out, json_string_value(name),
		                    json_escaped(item, layout || !strcmp(key, "TrustRoot")));
	}
	return out;
}

int template_show(const char *text, const json_t *value, bool strict, struct buf *out, struct mesh_err *err)
{
	JSON_CLEAN shown = isatty(STDOUT_FILENO) ? json_escaped(value, true) : json_incref((json_t *)value);

	return template_run(text, shown, strict, out, err);
}

/* For the result of a template whose values are escaped. The template's own escape codes are the user's. */
static void flush_out(struct buf *b)
{
	terminal_raw(stdout, b->data, b->len);
	buf_fini(b);
}

static void flush_json(struct buf *b)
{
	terminal_data(b->data, b->len);
	buf_fini(b);
}

static int print_table(const struct list_view *view, const json_t *rows, const char *fields, struct mesh_err *err)
{
	struct buf cells = { 0 }, aligned = { 0 };
	JSON_CLEAN headers = json_object();
	json_t *row;
	size_t i;

	while (*fields == ' ')
		fields++;
	CLEAN_FREE char *line = unescape(fields);
	for (i = 0; i < view->n; i++)
		json_object_set_new(headers, view->columns[i].field, json_string(view->columns[i].header));
	json_object_set_new(headers, "Label", json_object());
	int rc = template_run(line, headers, true, &cells, err);
	if (rc >= 0)
		buf_puts(&cells, "\n");
	json_array_foreach((json_t *)rows, i, row) {
		if (rc < 0)
			break;
		JSON_CLEAN shown = json_escaped(row, false);
		rc = template_run(line, shown, true, &cells, err);
		buf_puts(&cells, "\n");
	}
	if (rc >= 0)
		table_format(buf_str(&cells), &aligned);
	buf_fini(&cells);
	flush_out(&aligned);
	return rc;
}

static void print_json_row(const struct list_view *view, const json_t *row)
{
	struct buf b = { 0 };
	JSON_CLEAN fields = json_object();

	for (size_t i = 0; i < view->n; i++) {
		json_t *v = json_object_get(row, view->columns[i].field);
		if (v)
			json_object_set(fields, view->columns[i].field, v);
	}
	json_put(&b, fields, 0, true, true);
	buf_puts(&b, "\n");
	flush_json(&b);
}

int list_print(const struct list_view *view, const json_t *rows, const char *format, bool quiet, struct mesh_err *err)
{
	struct buf out = { 0 };
	int rc = 0;

	if (quiet && !*format) {
		EACH(row, (json_t *)rows)
			printf("%s\n", js(row, view->quiet));
		return 0;
	}
	if (!strcmp(format, "json")) {
		EACH(row, (json_t *)rows)
			print_json_row(view, row);
		return 0;
	}
	if (!*format || !strcmp(format, "table"))
		return print_table(view, rows, view->table + 6, err);
	if (!strncmp(format, "table ", 6))
		return print_table(view, rows, format + 6, err);
	CLEAN_FREE char *line = unescape(format);
	EACH(row, (json_t *)rows) {
		rc = template_show(line, row, true, &out, err);
		if (rc < 0)
			break;
		buf_puts(&out, "\n");
	}
	flush_out(&out);
	return rc;
}

int inspect_print(const json_t *items, const char *format, struct mesh_err *err)
{
	struct buf out = { 0 };
	int rc = 0;

	if (!*format) {
		json_put(&out, items, 4, false, false);
		buf_puts(&out, "\n");
	} else {
		EACH(item, (json_t *)items) {
			if (!strcmp(format, "json"))
				json_put(&out, item, 0, false, true);
			else
				rc = template_show(format, item, true, &out, err);
			if (rc < 0)
				break;
			buf_puts(&out, "\n");
		}
	}
	if (!*format || !strcmp(format, "json"))
		flush_json(&out);
	else
		flush_out(&out);
	return rc;
}
