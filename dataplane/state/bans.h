/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the clients that may use no published port, and what has changed of them since the driver last looked. Pure.
 * Owner: the lists belong to the struct desired that has the struct bans.
 */
#pragma once

#include "base/net/ban.h"
#include "dataplane/state/state.h"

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
