/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the clients that may use no published port, and what has changed of them since the driver last looked. Pure.
 * Owner: the lists belong to the struct desired that has the struct bans.
 */
#pragma once

#include "dataplane/state/state.h"

#define BANS_MAX 131072

/* An address, or a range of them. */
struct ban {
	struct ip_addr net;
	unsigned bits; /* of 128, also for IPv4 */
};
struct ban_list VEC(struct ban);

/* Reads "192.0.2.7" or "2001:db8::/64". MESH_E_INVALID, also for a range with bits behind its prefix. */
int ban_parse(const char *text, struct ban *out, struct mesh_err *err) MESH_MUST_CHECK;
/* The one spelling of a ban; that of a single address has no prefix. */
#define BAN_TEXT_MAX (IP_ADDR_TEXT_MAX + 4)
const char *ban_format(const struct ban *b, char out[BAN_TEXT_MAX]);

struct ban_change {
	struct ban ban;
	bool on;
};
struct bans {
	struct map lists;                      /* id -> struct dp_bans */
	struct VEC(struct ban_change) changes; /* oldest first; empty with all */
	bool all;                              /* any ban may have changed */
};
/* Notes the difference between two versions of a list; either may be NULL. */
void bans_note(struct bans *b, const struct dp_bans *old, const struct dp_bans *new);
/* Ends a driver's attempt to put the changes into force. After a failure all is set. */
void bans_settled(struct bans *b, bool in_force);
/* Appends all bans, in no order. */
void bans_list(const struct bans *b, struct ban_list *out);
/* Sorts the bans, and removes those that lie within another. */
void bans_merge(struct ban_list *l);
