/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what this node remembers between the questions of why: what its services used to do (control/why/history.h), and
 *       which ways its firewall used to leave open. STATE/seen-answered and STATE/seen-open keep that through a restart.
 */
#pragma once

#include "control/meshd/worker/rule_search.h"
#include "control/why/history.h"
#include "dataplane/dp.h"

struct meshd;

struct closed_way {
	int64_t since; /* The probes have been dropped since this monotonic time. It is 0 while they pass. */
	char *text, *mend;
};

struct seen_before {
	bool loaded;
	struct history history;
	int64_t probed_at, served_at; /* The firewall was last probed, and the front door has last served a client. */
	struct closed_way ways[PROBED_WAY_MAX];
};
void seen_free(struct seen_before *s);

/* Takes the ports at which a task of the service has answered on connections that are still open. */
void seen_take_open(struct meshd *m, const service_id *service, const uint16_t answering[DP_ANSWERING_MAX]);
/* Records what the tasks have done so far, so that a restart of the daemon does not lose it. */
void seen_remember(struct meshd *m, const struct node_outcomes *outcomes);
/* Takes a look at the node's counts, and fills the clients and the history of out. */
void seen_report(struct meshd *m, const struct node_outcomes *outcomes, const struct dp_stats *stats,
                 struct why_record *out);

/* ---- seen_firewall.c ---- */

/* Returns whether a question should probe the firewall. A probe changes the ruleset, so they keep a distance. */
bool seen_wants_probe(const struct meshd *m, bool faults, bool brief);
/* Takes the result of the probes. found has the ways that were closed, and is emptied. It is NULL if none could be sent. */
void seen_take_probe(struct meshd *m, struct closed_way *found);
/* Takes what the proxy has reported. */
void seen_take_requests(struct meshd *m, const struct why_record *r);
/* Adds a fault for a way that used to be open, and is closed. */
void seen_report_closed(struct meshd *m, struct findings *out);
