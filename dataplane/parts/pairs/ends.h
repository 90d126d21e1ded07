/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  remembers the address of each node, so that a pair that has moved is told from one whose setting has changed. Pure.
 * Owner: ends maps the id of a node to its struct known_end, which the caller frees.
 */
#pragma once

#include "base/net/ip_addr.h"
#include "dataplane/state/pairs.h"

struct known_end {
	char addr[IP_ADDR_TEXT_MAX];
	uint32_t prefix;
};

/* Returns the end that was noted for the node, or else `otherwise`. */
struct pair_end ends_get(const struct map *ends, const char *id, struct pair_end otherwise);
/* Returns whether that has changed ends. An end without a valid address is left out. */
bool ends_note(struct map *ends, const char *id, struct pair_end end);
/* Do the two nodes have another link than they had? A new prefix counts only if the old ones needed no encryption. */
bool ends_have_moved(enum dp_encrypt setting, const struct pair_end was[static 2], const struct pair_end now[static 2]);
