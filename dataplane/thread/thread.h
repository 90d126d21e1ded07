/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the data plane's thread: its queue, its loop and its pass. It calls the driver and the parts; they never call it.
 * Thread: everything here belongs to it, except what the lock guards.
 */
#pragma once

#include <pthread.h>

#include "dataplane/parts/part.h"
#include "dataplane/thread/journal.h"

enum cmd_kind {
	CMD_DELTA,
	CMD_ATTACH,
	CMD_DETACH,
	CMD_ATTACH_DONE,
	CMD_LEADERLESS,
	CMD_PROXIED,
	CMD_REFUSED,
	CMD_WATCH_LISTEN,
	CMD_WATCH_FLOWS,
	CMD_DELIVER,
	CMD_RESET,
	CMD_STATS,
	CMD_WATCH,
	CMD_UNWATCH,
};
struct cmd {
	enum cmd_kind kind;
	struct dp_delta *delta;
	struct dp_attach *attach;
	task_id task;
	struct dp_port *ports;
	size_t n_ports;
	bool leaderless;
	struct dp_proxied_list proxied;
	struct dp_refused_list refused;
	unsigned watcher;
	struct dp_filter filter;
	struct cmd *next;
};

/* A row of the table of parts. */
struct part_row {
	const struct part *part;
	void *self;
};
#define X(name) PART_##name,
enum { PARTS(X) PART_MAX };
#undef X
#define PARTS_EACH(d, row) for (const struct part_row *row = (d)->rows; row < (d)->rows + PART_MAX; row++)

struct dp {
	pthread_t thread;
	pthread_mutex_t lock;   /* guards the members up to the blank line */
	pthread_cond_t changed; /* is_open, is_loaded, stats_round, tail */
	struct cmd *head, *tail;
	bool stop;
	bool is_loaded; /* the driver has opened, or failed to */
	bool is_open;   /* or it could not be opened: open_code, open_err */
	int open_code;
	struct mesh_err open_err;
	unsigned stats_round;
	struct dp_fills fills;
	struct dp_stats stats; /* the last figures */

	struct node node;
	struct parts parts;
	struct part_row rows[PART_MAX];
	size_t opened; /* so many rows need their close */
	struct journal journal;
	int monitor; /* of links, addresses and routes */

	struct map problems;          /* plan.h */
	struct VEC(task_id) attached; /* to be reported after the next pass */
	char degraded[256];           /* as last reported */
	uint64_t applied;             /* the last version reported */
	bool version_due;
	int64_t retry_at;
	uint64_t ops, op_failures;

	struct {
		uint32_t generation, commits; /* of the ruleset and of compile.h, at the last comparison */
		bool settled;                 /* all tables were known then */
		int64_t tables_at, own_at, links_at;
	} keep;
};

/* queue.c. This takes the oldest command, or returns NULL. */
struct cmd *queue_pop(struct dp *d, bool *stop);
/* Takes the detaches at the front of the queue, so that their devices are deleted together. */
size_t queue_pop_detaches(struct dp *d, task_id *out, size_t n);
/* The command after c (NULL: the first), which stays in the queue. It waits for one; NULL: d->is_loaded. */
const struct cmd *queue_peek(struct dp *d, const struct cmd *c);
void cmd_free(struct cmd *c);
/* Takes c. Answers it for a data plane that could not be opened. */
void cmd_refuse(struct dp *d, struct cmd *c, const char *why);

/* parts.c. The operations of all parts, in their order. */
void parts_init(struct dp *d);
/* Opens the parts before the driver, or those after it. */
[[nodiscard]] int parts_open(struct dp *d, bool early, struct mesh_err *err);
void parts_apply(struct dp *d, enum stage stage, struct pass *pass);
/* Looks at links, addresses and routes, and shows them to the parts and the driver. */
void parts_observe(struct dp *d);
/* Compares what meshd has changed on the machine with the kernel, as often as that is cheap. */
void parts_keep(struct dp *d);
/* Closes the parts and the driver. remove: they remove their traces from the kernel first. */
void parts_close(struct dp *d, bool remove);

/* loop.c. Runs until dp_close(). */
void loop_run(struct dp *d);

/* pass.c. Makes the kernel and DNS match the desired state and the tasks, and reports the version. */
void pass_run(struct dp *d);

/* tasks.c */
bool tasks_networks_known(const struct node *node, const struct dp_attach *a);
void tasks_attach(struct dp *d, struct dp_attach *a, int64_t now); /* takes a */
/* Its networks must be known. Only a success is reported. */
[[nodiscard]] int tasks_attach_now(struct dp *d, const struct dp_attach *a, struct mesh_err *err);
bool tasks_is_attached(const struct node *node, const struct dp_attach *a);
void tasks_retry_waiting(struct dp *d, int64_t now);
void tasks_detach(struct dp *d, const task_id *tasks, size_t n);
void tasks_attach_done(struct dp *d);

/* gateway.c. Attaches and detaches the VPN's gateway and its peers, if they have changed. */
void gateway_follow(struct dp *d);

/* stats.c. Collects the statistics for dp_stats_get(). */
void stats_collect(struct dp *d);
void stats_note_fills(struct dp *d);
