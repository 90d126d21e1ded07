/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what has happened to a task: how its TCP connections began, whether it has answered its clients, the names that
 *        it did not find, and the limits that it has reached.
 *        "why", "top", the metrics and the dashboard read these objects. Pure.
 * Owner: a struct task_outcomes owns what it holds (sch_clear).
 * Times: milliseconds of the node's monotonic clock, which mean something only beside now_ms; 0: never.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/id.h"
#include "base/core/schema.h"
#include "dataplane/state/lookups.h"

#define OUTCOME_SERVICES_MAX 64  /* rows of a task for services, in each direction */
#define OUTCOME_ADDRESSES_MAX 16 /* the same for all other peers */
#define OUTCOME_PORTS_MAX 16     /* rows of a task for its own ports */
#define OUTCOME_CALLS_MAX (2 * (OUTCOME_SERVICES_MAX + OUTCOME_ADDRESSES_MAX + 1))

enum outcome : int {
	OUTCOME_ANSWERED,
	OUTCOME_REFUSED,
	OUTCOME_TIMED_OUT,
	OUTCOME_ABORTED, /* before the first SYN was repeated, by an ICMP error or by the program */
	OUTCOME_DROPPED, /* it got no answer, and the data plane has a reason to drop it */
	OUTCOME_MAX
};
enum outcome_peer : int {
	OUTCOME_SERVICE,
	OUTCOME_ADDRESS,
	OUTCOME_LOCALHOST,
	OUTCOME_OUTSIDE, /* all clients outside the task's networks */
	OUTCOME_PROXY,   /* of the front door */
	OUTCOME_OTHERS,  /* all peers for which there is no room */
	OUTCOME_PEER_MAX
};
enum outcome_resource : int { OUTCOME_MEMORY, OUTCOME_CPU, OUTCOME_PIDS, OUTCOME_FILES, OUTCOME_RESOURCE_MAX };

/* Failures in a row. */
struct outcome_series {
	uint64_t count, first_ms, last_ms;
	uint64_t gap_ms; /* the longest pause between two */
};
struct outcome_call {
	bool inbound; /* such a row has only answered connections: failures are in the row of the caller */
	enum outcome_peer kind;
	char *peer;    /* the service's name, the address, or else the name of the kind */
	uint16_t port; /* of the called end */
	uint64_t n[OUTCOME_MAX];
	uint64_t first_answered_ms, answered_ms;
	struct outcome_series failures; /* since the last answer */
	enum outcome failure;           /* of the last one */
	char *reason;                   /* of the last one if it was dropped, as in "meshctl drops" */
	bool requests;                  /* The row counts no connections, but requests that the proxy has refused. */
	char *host;                     /* the name for which the task was given an outside address; NULL: none */
};
/* What a task has done with the clients that it has accepted at one port. */
struct outcome_port {
	uint16_t port;
	uint64_t served_ms; /* A connection on which the task had sent data has last ended at this time. */
	struct outcome_series unanswered; /* These clients got no data since it last closed a connection. */
};
struct outcome_name {
	char *name;
	uint64_t count, last_ms;
};
struct outcome_limit {
	enum outcome_resource resource;
	uint64_t count; /* killed processes, throttled periods, refused forks, or samples without a free descriptor */
	uint64_t value; /* CPU: the percentage of periods that were throttled; files: the limit */
	struct outcome_series reached;
};
struct task_outcomes {
	task_id task;
	char *name, *service; /* NULL: not known, or it has none */
	uint64_t now_ms, ended_ms;
	SCH_LIST(struct outcome_call) calls;
	SCH_LIST(struct outcome_port) ports;
	SCH_LIST(struct outcome_name) names;
	SCH_LIST(struct outcome_limit) limits;
};
struct node_outcomes {
	SCH_LIST(struct task_outcomes) tasks;
	char *error; /* why the node counts no connections; NULL: it does */
	struct node_lookups lookups;
};
extern const struct schema task_outcomes_schema, node_outcomes_schema;

/* Finds or adds a task. The pointer is valid until the next call. */
struct task_outcomes *outcomes_ensure(struct node_outcomes *all, const char *task);

/* Connections that ended alike. With the count 0, one that was counted earlier still waits. */
struct outcome_event {
	bool inbound;
	enum outcome_peer kind;
	const char *peer; /* NULL: the kind says all */
	uint16_t port;
	enum outcome outcome;
	const char *reason;
	uint64_t count, at_ms;
	const char *host; /* as in outcome_call */
	bool requests;    /* the same */
};
/* The events of one second may come in any order. */
void outcomes_add(struct task_outcomes *t, const struct outcome_event *e);
/* How an accepted connection has ended, as in bpf/outcomes/abi.h. */
enum outcome_reply { REPLY_NONE, REPLY_SERVED, REPLY_ABANDONED, REPLY_RELEASED, REPLY_CUT };
/* Adds the port, count and time of e. The events of one second may come in any order. */
void outcomes_add_reply(struct task_outcomes *t, enum outcome_reply reply, const struct outcome_event *e);
void outcome_series_add(struct outcome_series *s, uint64_t count, uint64_t at_ms);
/* Has a call or a client not been answered since one failed, or was a limit reached? */
bool outcomes_have_failure(const struct task_outcomes *t);
/* The result is between 0 and some weeks, whatever a node has sent. */
int64_t outcome_age_ns(const struct task_outcomes *t, uint64_t at_ms);
/* Appends the Prometheus text of the tasks that run. */
void outcomes_prom(const struct node_outcomes *all, struct buf *out);
