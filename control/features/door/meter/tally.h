/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the requests that one node's proxy has answered, counted for each name or caller, and service.
 * Owner: a tally owns everything in it; a zeroed one is empty.
 * Pure:  the time is a parameter.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/map.h"
#include "control/features/door/meter/circles.h"
#include "control/features/door/meter/pauses.h"
#include "control/features/door/meter/shares.h"
#include "control/model/json.h"
#include "control/model/wire/wire.h"
#include "control/why/facts.h"
#include "dataplane/state/proxied.h"

/* Further pairs of name and service are counted as requests for no name, or of no caller. */
#define TALLY_ROWS_MAX 50000

struct tally {
	struct door_circles circles;
	struct map rows; /* This maps "NAME SERVICE" to its counts. */
	/* This maps a service id to its struct door_route. The key of an internal route begins with DOOR_CALLER. */
	struct map routes;
	struct map demands; /* This maps a service id to its rates. */
	struct map answers; /* This maps the id of a task that has answered lately to that time. */
	struct door_shares shares;
	struct door_pauses pauses;
	struct buf partial;             /* This holds a line whose end has not come yet. */
	struct buf access;              /* This holds lines for the access log until the owner takes them. */
	struct dp_refused_list refused; /* The owner takes these too. */
	bool whole;                     /* `routes` has all routes of the cluster. */
	bool changed;                   /* There may be a row that belongs to no route. */
	int64_t reported_at;            /* tally_report last ran at this time. */
	int64_t swept_at;               /* The last search for callers that are gone ran at this time. */
};

void tally_fini(struct tally *t);
/* Follows the routes. They give the names of services, and say which rows have ended. */
void tally_follow(struct tally *t, bool snapshot, const struct door_delta *d);
/* Counts the lines among these bytes. One that is cut off is completed by the next call. */
void tally_feed(struct tally *t, const char *p, size_t n, int64_t now);
/*
 * Appends the rates of the services that have had requests lately, and a last rate of 0 for those
 * whose requests have ended. The first call only begins the measurement. Forgets the rows of routes that are gone,
 * and of callers that have been silent for an hour. Updates the shares and pauses. The owner calls it about once a second.
 */
void tally_report(struct tally *t, int64_t now, struct wire_loads *out);
/*
 * Adds how the last requests of these services have ended, and their tasks' lowered shares and pauses.
 * If there is no room for all names, those that fail come first.
 */
void tally_explain(const struct tally *t, const struct str_list *services, int64_t now, struct why_record *out);
/* Writes the members Names and Callers, as docs/reference/api.md describes them. */
void tally_write(const struct tally *t, struct jw *w);
void tally_prom(const struct tally *t, struct buf *out);
