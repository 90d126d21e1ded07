/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what nodes tell a manager for "meshctl why", and what the manager keeps of it. A node answers the question
 *        WHY_CALL with one struct why_record for each task, and a last one about itself.
 * Owner: the schemas' objects own everything in them (sch_clear); why_facts_fini frees the facts.
 * Pure:  no state. Times of nodes are ages, so that their clocks do not matter.
 */
#pragma once

#include "base/core/map.h"
#include "control/model/objects/common.h"
#include "dataplane/state/outcomes.h"

#define WHY_CALL "why"    /* its arguments: "task=ID", "names" (with the outcomes), "watch", "requests=SERVICE_ID" */
#define WHY_WATCH_MS 1200 /* a client repeats a lost SYN after one second */
#define WHY_TASKS_MAX 256 /* of one node in one answer */
#define WHY_LOG_LINES 20
#define WHY_ERRORS_MAX 8
#define WHY_LINE_MAX 240
#define WHY_SOCKETS_MAX 32
#define WHY_DROPS_MAX 64
#define WHY_NAMES_MAX 256
#define WHY_REQUESTS_MAX 512

struct why_socket {
	int protocol; /* enum md_protocol */
	char *addr;
	uint16_t port;
	bool v6only;
};
/* As struct dp_queue. */
struct why_queue {
	uint64_t bits_per_s, bytes, drops;
};
/* An error in a log. Lines that differ only in numbers count as one. */
struct why_error {
	char *text;
	char *place;               /* the program's own frame in its stack trace; may be NULL */
	bool traced;               /* it came with a stack trace */
	uint32_t count, lines;     /* lines: all of the log since its first time, without frames */
	int64_t first_ns, last_ns; /* before the task's end, or before now */
};
struct why_task {
	task_id id;
	int64_t ran_ns; /* how long its program has run, until now or until its end */
	bool ended, paused;
	struct str_list log;               /* the last lines that are no frames, oldest first */
	SCH_LIST(struct why_error) errors; /* oldest first */
	/* Of its image: */
	struct str_list entrypoint, cmd, exposed, health_test;
	char *user;
	char *similar;     /* a program whose name is almost that of one that was not found */
	char *program;     /* where it has the file of why_missed_file */
	char *interpreter; /* what that script names after "#!", if the image lacks it */
	/* Of the paths in its errors (paths.h): those where the image has files, and those where it has none. */
	struct str_list filled, bare;
	/* Of its last health check: */
	uint32_t failed_checks; /* in a row */
	int64_t check_code;     /* -1: it took too long, or did not start */
	bool check_late;
	char *check_output;
	char *log_trouble;       /* why the receiver of its log driver takes nothing */
	char *blocked, *unblock; /* the firewall rule that closes its node's way out, and the remedy */
	char *uncounted;         /* why its node counts no connections */
	uint32_t stalled;        /* as in struct dp_accepted */
	int64_t stalled_ns;
	bool sockets_known;
	SCH_LIST(struct why_socket) sockets;    /* those that listen */
	struct why_queue *queue_in, *queue_out; /* NULL: not known */
	struct str_list written;                /* the names of its anonymous volumes in which it has written files */
};
/* A name that a task has asked for, and that did not resolve. */
struct why_name {
	task_id task;
	char *name;
	int64_t age_ns;
};
/* Packets that were dropped for one reason between the same two ends. The texts are those of struct dp_event. */
struct why_drop {
	char *reason, *text, *from, *from_name, *to, *to_name, *target, *network;
	uint64_t count;
	node_id node; /* set by the manager */
};
/* How the requests for a name have ended that one node's proxy has sent to a service. */
struct why_requests {
	service_id service;
	char *name;        /* a host, or a caller as in control/features/door/meter/line.h */
	uint32_t failures; /* since the last success; all of them are 4xx, or none is */
	uint32_t code;     /* of the last failure; 0: it had none; 200: it broke off; 3xx: it led in a circle */
	bool by_task;      /* a task has sent that status, and not the proxy */
	int64_t failed_ns, served_ns;   /* since the last failure and the last success; 0: there was none */
	int64_t succeeded_ns;           /* the same for a success that was no redirect and no 4xx */
	task_id succeeded_by;           /* empty: not known */
	uint32_t grpc;                  /* the status of the last failure, if that was a gRPC call */
	uint32_t recent, recent_failed; /* requests of the last minute */
	uint64_t recent_ms;             /* the sum of their latencies */
	uint32_t recent_streaks;        /* how often they have begun to fail */
	int64_t error_ns;               /* since the last one that recent_failed counts */
};
/* One node's proxy gives a task fewer requests, because of its errors. */
struct why_share {
	task_id task;
	uint32_t percent;
};
struct why_record {
	SCH_LIST(struct why_requests) requests;
	SCH_LIST(struct why_share) shares;
	struct why_task *task;
	struct task_outcomes *outcomes;
	SCH_LIST(struct why_name) names;
	SCH_LIST(struct why_drop) drops;
	SCH_LIST(struct why_drop) totals; /* of each reason since the node's start, without ends */
	struct str_list silent;           /* ids of the nodes that do not answer its probes */
};
extern const struct schema why_task_schema, why_record_schema;

/* The first failure of a service's spec. The store keeps only the last tasks of each slot. */
struct why_first {
	uint64_t spec_version;
	task_id task;
	int64_t time;
	char *text;
	bool sure; /* false: the store may have had earlier ones */
};
struct why_silence {
	node_id from, to;
};
struct why_outcomes {
	node_id node;
	struct task_outcomes of;
};
struct why_facts {
	struct map tasks;  /* task id -> struct why_task */
	struct map errors; /* node id -> why it has not answered */
	SCH_LIST(struct why_name) names;
	SCH_LIST(struct why_drop) drops;
	SCH_LIST(struct why_drop) totals;
	SCH_LIST(struct why_outcomes) outcomes;
	SCH_LIST(struct why_requests) requests;
	SCH_LIST(struct why_share) shares;
	SCH_LIST(struct why_silence) silences;
	const struct map *checked; /* of doctor_checked_make; borrowed. NULL: no connection was tried */
	const struct map *firsts;  /* service id -> struct why_first; borrowed, may be NULL */
	bool files_hidden;         /* by why_facts_hide_files */
};

/*
 * Adds a record of a node, within the limits above. tasks: task id -> id of its node, for the tasks that were asked for.
 * MESH_E_INVALID: it is no record.
 */
int why_facts_add(struct why_facts *f, const struct map *tasks, const char *node, const char *json,
                  size_t n) MESH_MUST_CHECK;
/* Drops what only a user may know who can read the files of images. */
void why_facts_hide_files(struct why_facts *f);
void why_facts_fini(struct why_facts *f);
