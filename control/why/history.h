/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what a node has seen its services do, so that why can judge a failure by that. The entries are words that outlast
 *        tasks and daemons. The times of the last clients last as long as the daemon.
 * Owner: all zero is an empty history, and history_fini frees one.
 * Pure:  times are milliseconds of the node's monotonic clock.
 */
#pragma once

#include "control/why/facts.h"

struct history {
	struct map entries;  /* This maps each entry to the number of the look that has last seen it. */
	struct map services; /* This maps a service id to the times of its clients. */
	uint64_t looks;
	bool changed; /* It has an entry that history_text has not returned yet. */
};
void history_fini(struct history *h);

/* Each returns an entry, which the caller frees. service and task are ids. */
char *history_accepts(const char *service, uint16_t port);
char *history_answers(const char *service, uint16_t port);
char *history_reaches(const char *service, const struct outcome_call *call);
char *history_had_clients(const char *task);

/* Takes only the entries, between two looks. */
void history_remember(struct history *h, const char *service, const struct task_outcomes *o);

/* A look takes the outcomes of all tasks and the counters of all services, and ends with history_report. */
void history_take_outcomes(struct history *h, const char *service, const struct task_outcomes *o);
/* The connections of a pool never end, so the outcomes do not show that a task has answered on them. */
void history_take_open(struct history *h, const char *service, uint16_t answering_port);
/* refused counts all clients so far that have found no serving task. */
void history_take_refusals(struct history *h, const char *service, uint64_t refused, uint64_t now_ms);
/* Fills the clients and the history of out, and forgets the times of services that the look has not seen. */
void history_report(struct history *h, uint64_t now_ms, struct why_record *out);

/* Appends the entries, one in each line. */
void history_text(struct history *h, struct buf *out);
/* Adds the entries of such a text. Other lines do no harm. */
void history_read(struct history *h, const char *text);
