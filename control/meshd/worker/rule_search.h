/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: finds the firewall rules that drop real packets on this node, for "doctor" and "why". It probes the tasks' way
 *       out and the front door by itself; the caller causes the other packets.
 * Loop: no function calls back before it returns. done is called once, and the search is freed after that.
 */
#pragma once

#include "control/doctor/findings.h"
#include "control/findings/finding.h"
#include "dataplane/parts/firewall/tracer.h"

struct meshd;
struct rule_search;

/* The search probes these ways by IPv4. */
enum probed_way { WAY_HTTP, WAY_HTTPS, WAY_OUT, PROBED_WAY_MAX };

/* The callbacks borrow their arguments. */
struct rule_search_ops {
	/* Nullable; not called for the search's own probes. */
	void (*on_rule)(void *arg, const struct traced_packet *p, const char *where, const char *rule);
	/* check: FOUND_WAY_OUT, FOUND_DOOR_FIREWALL, or FOUND_FIREWALL for a problem of the search. */
	void (*on_problem)(void *arg, int severity, enum finding_code check, const char *text, const char *mend);
	void (*done)(void *arg);
	/* Nullable; called for each way that is closed. With it, the front door is probed also while it has no route. */
	void (*on_closed)(void *arg, enum probed_way way, const char *text, const char *mend);
};
/* Returns the name of the link that has the address, or NULL. The caller frees it. */
char *rule_search_device(const struct ip_addr *ip);
/* c->mark and c->self are filled in, and c->device is ignored. NULL: no other program has rules here. */
struct rule_search *rule_search_start(struct meshd *m, struct tracer_config *c, const struct rule_search_ops *ops,
                                      void *arg);
/* Returns false if the tracing could not begin. No drop is reported then, whatever the rules are. */
bool rule_search_traces(const struct rule_search *s);
/* Ends the tracing; the results follow. Further calls do nothing. */
void rule_search_finish(struct rule_search *s);
/* Only done follows. */
void rule_search_cancel(struct rule_search *s);
