/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: decides whether a node's sessions keep breaking. Such a node is heard all the time, and may never get its tasks. Pure. */
#pragma once

#include <stdint.h>

/* It starts zeroed. Times are the dispatcher's. */
struct breaks {
	bool has_begun;   /* A session has, and the node has not ended it on purpose. */
	int64_t begun_at; /* The last one began then. */
	unsigned count;   /* So many in a row have not lasted. */
};

void breaks_session_begins(struct breaks *b, int64_t now);
/* The next session begins a new count. */
void breaks_session_ends_in_order(struct breaks *b);
/* Forgets the breaks once no session has begun for a while. Returns when to call again, or INT64_MAX. */
int64_t breaks_step(struct breaks *b, int64_t now);
bool breaks_recur(const struct breaks *b);
