/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/silence.h"

static char is_short, is_long; /* their addresses are the values of the map */

void silence_set(struct map *silent, const node_id *node, enum silence how)
{
	if (how == SILENCE_NONE)
		map_del(silent, node->s);
	else
		map_put(silent, node->s, how == SILENCE_SHORT ? &is_short : &is_long);
}

enum silence silence_of(const struct map *silent, const node_id *node)
{
	if (!silent || !map_has(silent, node->s))
		return SILENCE_NONE;
	return map_get(silent, node->s) == &is_short ? SILENCE_SHORT : SILENCE_LONG;
}

enum silence silence_at(const struct map *silent, const struct dp_endpoint *e)
{
	enum silence how = silence_of(silent, &e->node);
	return how == SILENCE_NONE && e->suspected ? SILENCE_SHORT : how;
}
