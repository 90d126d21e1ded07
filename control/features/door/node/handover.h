/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  which connections of tasks the data plane passes to the proxy: only those on which a working process listens.
 * Owner: a zeroed one knows nothing, and leaves the data plane what an earlier daemon has told it.
 */
#pragma once

#include "control/features/door/haproxy/want.h"
#include "dataplane/dp.h"

struct door_handover {
	struct dp_proxied_list listening;
	bool known;          /* `listening` describes the process that runs. */
	uint64_t sent_hash;  /* This is the hash of the data plane's list, or 0 if that is not known. */
	unsigned unanswered; /* The data plane has yet to apply so many lists. */
};

/* Notes that the process listens as w says, on the address proxy. */
void door_handover_set(struct door_handover *h, const struct door_want *w, const char *proxy);
/* Keeps only the listeners that w has too, because a process with w is about to take over. */
void door_handover_narrow(struct door_handover *h, const struct door_want *w, const char *proxy);
/* Notes that no process listens. */
void door_handover_clear(struct door_handover *h);
/* Has the data plane pass connections to the listeners, if those are known. dp may be NULL. */
void door_handover_publish(struct door_handover *h, struct dp *dp);
/* Has the data plane pass no connections to the proxy. dp may be NULL. */
void door_handover_withdraw(struct door_handover *h, struct dp *dp);
/* Forgets what was sent, so that a new data plane gets the list too. */
void door_handover_forget_sent(struct door_handover *h);
void door_handover_fini(struct door_handover *h);
