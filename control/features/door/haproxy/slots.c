/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/slots.h"

#include "control/features/door/haproxy/config.h"

#define SLOTS_MIN 32
#define REUSING_MAJOR 3 /* From this version on, HAProxy reuses its connections to added servers. */

/* The names differ between backends, because the log finds the task by the name alone. */
void door_slots_config(const struct door_backend *b, struct buf *out)
{
	char mark[DOOR_MARK_MAX];
	if (!b->slot_port)
		return;

	door_mark(b->name, strlen(b->name), mark);
	buf_printf(out, "\tserver-template " DOOR_SLOT_PREFIX "%.12s- %zu " DOOR_RETIRED_ADDR ":%u disabled%s\n", mark,
	           SLOTS_MIN + 2 * b->servers.len, b->slot_port, DOOR_POOL_WORDS DOOR_H2_WORDS);
}

bool door_slot_needed(const struct door_have *h, const struct door_backend *b, const struct door_server *s)
{
	if (h->major >= REUSING_MAJOR || !b->slot_port)
		return false;
	return s->port == b->slot_port && !s->tls && !s->proxy_protocol;
}

void door_slots_list_unused(const struct map *servers, struct door_slots *out)
{
	MAP_FOREACH(servers, e)
		if (starts_with(e->key, DOOR_SLOT_PREFIX))
			vec_push(out, e->key);
}
