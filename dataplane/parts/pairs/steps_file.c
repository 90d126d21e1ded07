/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/pairs/steps_file.h"

#include "dataplane/state/pairs.h"

void steps_file_format(const struct map *steps, struct buf *out)
{
	MAP_FOREACH(steps, e)
		buf_printf(out, "%s %d\n", e->key, *(const enum pair_step *)e->value);
}

static void parse_line(const char *line, size_t n, struct map *steps)
{
	char id[MESH_ID_LEN + 1] = "";
	if (n < 3 || n - 2 > MESH_ID_LEN || line[n - 2] != ' ')
		return;

	int step = line[n - 1] - '0';
	memcpy(id, line, n - 2);
	if (*id && step > PAIR_CLEAR && step <= PAIR_ENCRYPTED)
		*MAP_ENSURE(steps, id, enum pair_step) = step;
}

void steps_file_parse(const char *text, size_t n, struct map *steps)
{
	for (const char *end; n && (end = memchr(text, '\n', n)); text = end + 1) {
		parse_line(text, (size_t)(end - text), steps);
		n -= (size_t)(end - text) + 1;
	}
}
