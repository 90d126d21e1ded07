/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/pairs/steps_file.h"

#include <stdlib.h>

#include "dataplane/parts/pairs/ends.h"

constexpr size_t LINE_BYTES_MAX = 128;
constexpr unsigned PREFIX_MAX = 128;

void steps_file_format(const struct map *steps, const struct map *ends, struct buf *out)
{
	MAP_FOREACH(steps, e)
		buf_printf(out, "%s %d\n", e->key, *(const enum pair_step *)e->value);
	MAP_FOREACH(ends, e) {
		const struct known_end *end = e->value;
		buf_printf(out, "%s %s %u\n", e->key, end->addr, end->prefix);
	}
}

static bool parse_number(const char *text, unsigned max, unsigned *out)
{
	size_t digits = strspn(text, "0123456789");
	if (!digits || digits > 3 || text[digits])
		return false;
	*out = (unsigned)atoi(text);
	return *out <= max;
}

static void parse_line(const char *text, size_t n, struct map *steps, struct map *ends)
{
	char line[LINE_BYTES_MAX] = "", *rest = line;
	unsigned number;
	if (n >= sizeof(line))
		return;

	memcpy(line, text, n);
	const char *id = strsep(&rest, " ");
	const char *second = strsep(&rest, " ");
	if (!*id || strlen(id) > MESH_ID_LEN || !second)
		return;

	if (rest && parse_number(rest, PREFIX_MAX, &number))
		ends_note(ends, id, (struct pair_end){ second, number });
	else if (!rest && parse_number(second, PAIR_ENCRYPTED, &number) && number != PAIR_CLEAR)
		*MAP_ENSURE(steps, id, enum pair_step) = number;
}

void steps_file_parse(const char *text, size_t n, struct map *steps, struct map *ends)
{
	for (const char *end; n && (end = memchr(text, '\n', n)); text = end + 1) {
		parse_line(text, (size_t)(end - text), steps, ends);
		n -= (size_t)(end - text) + 1;
	}
}
