/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what nodes tell a manager for "meshctl why", and what the manager keeps of it. A node answers the question
 *        WHY_CALL with one struct why_record for each task, and a last one about itself.
 * Owner: the schemas' objects own everything in them (sch_clear); why_facts_fini frees the facts.
 * Pure:  no state. Times of nodes are ages, so that their clocks do not matter.
 */
#pragma once

#include "base/core/map.h"
#include "control/findings/finding.h"
#include "control/model/objects/common.h"
#include "control/model/objects/endpoint.h"
#include "dataplane/state/outcomes.h"

/*
 * The arguments of the call are "task=ID", "names" (which includes the outcomes and the history), "watch", "requests=SERVICE_ID",
 * "faults" (for the node's own) and "brief" (no logs, queues, open connections or disks of mounts). "closely=ID" gets these for
 * one task of a brief question, and of its log only the verdicts.
 */
#define WHY_CALL "why"
#define WHY_WATCH_MS 1200 /* A client repeats a lost SYN after one second. */
#define WHY_TASKS_MAX 256 /* A node reports at most so many tasks in one answer. */
#define WHY_LOG_LINES 20
#define WHY_ERRORS_MAX 8
#define WHY_LINE_MAX 240
#define WHY_SOCKETS_MAX 32
#define WHY_DROPS_MAX 64
#define WHY_NAMES_MAX 256
#define WHY_REQUESTS_MAX 512
#define WHY_FAULTS_MAX 64
#define WHY_DISKS_MAX 8
#define WHY_HISTORY_MAX 1500
#define WHY_UNREAD_MAX 256
#define WHY_RESOLVED_MAX 256

struct why_socket {
	enum md_protocol protocol;
	char *addr;
	uint16_t port;
	bool v6only;
};

/* The members mean the same as in struct dp_queue. */
struct why_queue {
	uint64_t bits_per_s, bytes, drops;
};

/* What the words of an error say about its cause. */
enum why_verdict : uint32_t {
	VERDICT_UNKNOWN, /* The error still has its text. */
	VERDICT_UNCLEAR, /* It may be the mistake of a client. */
	VERDICT_REFUSAL, /* A connection was refused. */
	VERDICT_NONE,    /* It may be no error at all. */
	VERDICT_OWN,     /* The program itself fails. */
};

/* Lines of a log that differ only in numbers count as one error. */
struct why_error {
	char *text;
	char *place; /* This is the program's own frame in the stack trace, or NULL. */
	bool traced; /* The error came with a stack trace. */
	enum why_verdict verdict;
	uint32_t count;
	uint32_t lines;            /* So many lines, without frames, have followed its first occurrence. */
	int64_t first_ns, last_ns; /* The ages count from the task's end, or from now. */
};

/* A task writes to this mount, whose disk has little room. */
struct why_disk {
	char *target, *room;
	bool full;
};

struct why_task {
	task_id id;
	int64_t ran_ns; /* The program has run so long, until now or until its end. */
	bool ended, paused;

	/* Both lists have the oldest entry first. The log has only the last lines, and no frames of stack traces. */
	struct str_list log;
	SCH_LIST(struct why_error) errors;

	/* These members describe the task's image. */
	struct str_list entrypoint, cmd, exposed, health_test;
	char *user;
	char *similar;     /* This program has almost the name of one that was not found. */
	char *program;     /* The image has the file of why_missed_file at this path. */
	char *interpreter; /* That file names this program after "#!", and the image lacks it. */
	/* Of the paths in the log (paths.h), the image has files at those in filled, and none at those in bare. */
	struct str_list filled, bare;

	/* These members describe the last health check. */
	uint32_t failed_checks; /* So many checks have failed in a row. */
	int64_t check_code;     /* The code is -1 if the check took too long or did not start. */
	bool check_late;
	char *check_output;

	char *log_trouble;       /* This says why the receiver of the log driver takes nothing. */
	char *blocked, *unblock; /* These name the firewall rule that blocks the node's egress, and the remedy. */
	char *uncounted;         /* This says why the node counts no connections. */
	uint32_t stalled;        /* So many connections have a request without an answer (struct dp_accepted). */
	int64_t stalled_ns;
	int64_t answered_ns; /* This is the age of the last answer on a connection that is still open, or 0. */
	bool start_failed;   /* The log, which was left out, ends with a fatal error at the start. */
	SCH_LIST(struct why_disk) disks;
	bool sockets_known;
	SCH_LIST(struct why_socket) sockets;    /* Only listening sockets are reported. */
	struct why_queue *queue_in, *queue_out; /* A queue that is not known is NULL. */
	struct str_list written;                /* The task has written files into these anonymous volumes. */
};

/* A task has asked for this name, and it did not resolve. */
struct why_name {
	task_id task;
	char *name;
	int64_t age_ns;
	uint64_t count; /* It is 0 from a node of 0.5.0. */
};

/* Counts the packets that were dropped for one reason between two ends. The texts are those of struct dp_event. */
struct why_drop {
	char *reason, *text, *from, *from_name, *to, *to_name, *target, *network;
	uint64_t count;
	node_id node;  /* The manager sets this member. */
	char *to_host; /* The sender was given the address for this name. */
};

/* Sums up the requests for one name that one node's proxy has sent to a service. */
struct why_requests {
	service_id service;
	char *name;        /* The name is a host, or a caller as in control/features/door/meter/line.h. */
	uint32_t failures; /* So many have failed since the last success. Either all of them are 4xx, or none is. */
	/* The last failure's status is 0 without one, 2 if it was not HTTP, 200 if it broke off, 3xx for a loop. */
	uint32_t code;
	bool by_task;                 /* A task has sent that status, and not the proxy. */
	int64_t failed_ns, served_ns; /* These are the ages of the last failure and success, or 0 without one. */
	int64_t succeeded_ns;         /* Unlike served_ns, this age counts no redirect and no 4xx. */
	task_id succeeded_by;         /* The id is empty if the task is not known. */
	uint32_t grpc;                /* This is the status of the last failure, if that was a gRPC call. */

	int64_t pause_ns;    /* This is the longest pause between two of the failures. */
	bool answers_others; /* The last failure was a client that gave up on a task that answers others. */

	/* These members cover the last minute. */
	uint32_t recent, recent_failed;
	uint64_t recent_ms;      /* This is the sum of the latencies. */
	uint32_t recent_streaks; /* Requests have begun to fail so many times. */
	int64_t error_ns;        /* This is the age of the last failure that recent_failed counts. */
};

/* One node's proxy gives a task fewer requests, because of its errors or its slowness. */
struct why_share {
	task_id task;
	uint32_t percent; /* Its errors leave it this part of its share. */
	bool slow;        /* It is paused, because it is slow. */
};

/* What one node has seen of a service's clients outside the proxy. Each member is an age, or 0 without such a client. */
struct why_clients {
	service_id service;
	int64_t served_ns; /* A task has last answered one at this time. */
	/* The last one, and the second before it, have found no serving task at these times or later. */
	int64_t refused_ns, third_refused_ns;
};

/* Data waits in the sockets at one port of a task, which has sent nothing there since the data came. */
struct why_unread {
	task_id task;
	uint16_t port;
	bool udp;
	int64_t waited_ns;
	node_id node; /* The manager sets this member. */
};

/* An outside name server has given this address to a task of the service. */
struct why_resolved {
	service_id service;
	char *name, *address;
};

struct why_record {
	SCH_LIST(struct why_unread) unread;
	SCH_LIST(struct why_resolved) resolved;
	SCH_LIST(struct why_clients) clients;
	struct str_list history; /* history.h has these entries. */
	SCH_LIST(struct why_requests) requests;
	SCH_LIST(struct why_share) shares;
	struct why_task *task;
	struct task_outcomes *outcomes;
	struct service_lookups *lookups; /* They fail, or one of the service's own servers is silent. */
	SCH_LIST(struct why_name) names;
	SCH_LIST(struct why_drop) drops;
	SCH_LIST(struct why_drop) totals; /* These count each reason since the node's start, and name no ends. */
	struct str_list silent;           /* The nodes with these ids do not answer its probes. */
	struct findings faults;           /* The node finds these with itself. */
};
extern const struct schema why_task_schema, why_record_schema;

/* Records the first failure of a service's spec, because the store keeps only the last tasks of each slot. */
struct why_first {
	uint64_t spec_version;
	task_id task;
	int64_t time;
	char *text;
	bool sure; /* The store cannot have dropped an earlier failure. */
};

struct why_silence {
	node_id from, to;
};

struct why_outcomes {
	node_id node;
	struct task_outcomes of;
};

struct why_lookups {
	node_id node;
	struct service_lookups of;
};

struct why_facts {
	struct map tasks;  /* This maps a task id to its struct why_task. */
	struct map errors; /* This maps a node id to the reason why the node has not answered. */
	SCH_LIST(struct why_name) names;
	SCH_LIST(struct why_drop) drops;
	SCH_LIST(struct why_drop) totals;
	SCH_LIST(struct why_outcomes) outcomes;
	SCH_LIST(struct why_lookups) lookups;
	SCH_LIST(struct why_requests) requests;
	SCH_LIST(struct why_share) shares;
	SCH_LIST(struct why_silence) silences;
	SCH_LIST(struct why_clients) clients;
	SCH_LIST(struct why_unread) unread;
	SCH_LIST(struct why_resolved) resolved;
	struct map history;        /* This has the entries of all nodes as its keys. */
	struct findings faults;    /* The name of each is the id of the node that has reported it. */
	const struct map *checked; /* This is borrowed from doctor_checked_make, or NULL if nothing was tried. */
	const struct map *firsts;  /* This maps service ids to struct why_first. It is borrowed, and may be NULL. */
	bool files_hidden;         /* why_facts_hide_files has run. */
};

/*
 * Adds a record of a node, within the limits above. tasks maps the id of each task that was asked for to that of its node.
 * Returns MESH_E_INVALID if the JSON is no record.
 */
[[nodiscard]] int why_facts_add(struct why_facts *f, const struct map *tasks, const char *node, const char *json,
                                size_t n);
/* Drops the facts about the files of images, for a user who may not read those. */
void why_facts_hide_files(struct why_facts *f);
/* Drops all that programs have written: their logs, and the output of their health checks. The verdicts stay. */
void why_facts_hide_logs(struct why_facts *f);
void why_facts_fini(struct why_facts *f);
