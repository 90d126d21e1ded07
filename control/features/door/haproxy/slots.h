/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: unused servers in the configuration, which new tasks borrow. HAProxy 2.6 reuses no HTTP/2 connection to a server
 *       that was added while it ran. A loan is an entry SLOT -> the wanted server's name among the marks of the process.
 *       A slot is lent once, because it may still have connections to its task. Pure.
 */
#pragma once

#include "control/features/door/haproxy/have.h"

#define DOOR_SLOT_PREFIX "slot-"

/* Appends the backend's line "server-template", if it has slots. */
void door_slots_config(const struct door_backend *b, struct buf *out);
/* Does this new server need a slot in that process? */
bool door_slot_needed(const struct door_have *h, const struct door_backend *b, const struct door_server *s);
/* Lists the free slots among the servers of one backend. The names are borrowed. */
struct door_slots VEC(const char *);
void door_slots_list_unused(const struct map *servers, struct door_slots *out);
