/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/text.h"

#include <stdio.h>

#include "base/core/mem.h"
#include "base/core/sha256.h"

void door_mark(const void *p, size_t n, char out[DOOR_MARK_MAX])
{
	char digest[72];
	sha256_text(n ? p : "", n, digest);
	snprintf(out, DOOR_MARK_MAX, "%s", digest + strlen("sha256:"));
}

void door_put_hex(struct buf *out, const char *text)
{
	static const char digits[] = "0123456789ABCDEF";
	if (!text)
		return;

	for (const uint8_t *c = (const uint8_t *)text; *c; c++) {
		char pair[] = { digits[*c >> 4], digits[*c & 0xf] };
		buf_put(out, pair, sizeof(pair));
	}
}

void door_sort(struct str_list *l)
{
	strs_sort(l);

	size_t kept = 0;
	for (size_t i = 0; i < l->n; i++) {
		if (kept && streq(l->v[kept - 1], l->v[i]))
			free(l->v[i]);
		else
			l->v[kept++] = l->v[i];
	}
	l->n = kept;
}

void door_text_of_lines(struct door_text *t, struct str_list *lines)
{
	door_sort(lines);
	buf_clear(&t->text);
	for (size_t i = 0; i < lines->n; i++) {
		buf_puts(&t->text, lines->v[i]);
		buf_put_u8(&t->text, '\n');
	}

	door_mark(t->text.data, t->text.len, t->mark);
	strs_clear(lines);
}

bool door_next_line(struct rd *r, struct rd *line)
{
	if (!rd_left(r))
		return false;

	const uint8_t *end = memchr(r->p, '\n', rd_left(r));
	*line = (struct rd){ .p = r->p, .end = end ? end : r->end };
	r->p = end ? end + 1 : r->end;
	return true;
}
