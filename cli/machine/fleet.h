/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   several machines at once: a thread for each, and a line that says how far it is.
 * Owner:  struct machine owns its fields.
 * Thread: machine_say and the functions given to fleet_each run in any thread, the others in the first one.
 */
#pragma once

#include <pthread.h>

#include "cli/machine/cluster.h"
#include "cli/machine/package.h"
#include "cli/core/screen.h"

struct fleet;
struct machine {
	struct fleet *fleet;
	struct remote at;
	char *name;               /* in messages; NULL: its target */
	json_t *record;           /* its entry of the book, if a driver has created it */
	const char *address;      /* that it advertises, borrowed; "": the one that reaches the managers */
	struct str_list labels;   /* of its node: "KEY=VALUE" */
	json_t *facts, *findings; /* findings is always an array */
	json_t *info;             /* its daemon's answer to /info, or NULL */
	json_t *data;             /* what would be lost with its disk, as "Data" of /_mesh/data; NULL: nobody says */
	bool answers_managers;    /* the cluster's managers have just got an answer from its node */
	int64_t ahead, error;     /* its clock is ahead of this machine's */
	unsigned work;            /* set of enum work */
	bool manager;
	const char *package; /* borrowed */
	char *node;          /* its id in the cluster, as soon as it has one */
	int rc;              /* < 0: it failed, and is left out from then on */
	struct mesh_err why;
};
struct fleet {
	struct VEC(struct machine) all;
	struct screen screen;
	bool tells_later;     /* failures are told later, with the findings */
	pthread_mutex_t lock; /* of screen */
	struct packages packages;
	/* What all machines get. */
	const json_t *join_tokens;
	const char *availability; /* NULL: active */
	json_t *managers;         /* their addresses */
	const char *release;
	unsigned data_path_port; /* 0: the default */
	/* These may be NULL. */
	json_t *swarm_labels; /* of a new cluster */
	void (*joined)(struct machine *m, const struct cluster *cl);
	void (*progress)(void *arg, const char *line); /* gets what the screen gets */
	void *arg;
};

void fleet_init(struct fleet *f, const struct str_list *packages, bool quiet);
void fleet_fini(struct fleet *f);
/* Adds a machine; r is taken over. */
struct machine *fleet_add(struct fleet *f, struct remote *r);
void fleet_remove(struct fleet *f, size_t index);
/* Gives r the flags --port, --identity and --option. */
void fleet_ssh_flags(const struct cli *c, struct remote *r);
/* Runs fn for each machine that has not failed, all at the same time. What it returns becomes the machine's rc. */
void fleet_each(struct fleet *f, int (*fn)(struct machine *m, struct mesh_err *err));
size_t fleet_failed(const struct fleet *f);
/* A line for each machine. dry: they were only checked. */
void fleet_print_json(const struct fleet *f, bool dry);
const char *machine_name(const struct machine *m);
void machine_say(struct machine *m, const char *fmt, ...) MESH_PRINTF(2, 3);
/* machine_say as a callback for progress. */
void machine_progress(void *machine, const char *line);
void machine_print_findings(const struct machine *m);

/* Steps, for fleet_each. */
[[nodiscard]] int machine_greet(struct machine *m, struct mesh_err *err);
[[nodiscard]] int machine_check(struct machine *m, struct mesh_err *err);
[[nodiscard]] int machine_install(struct machine *m, struct mesh_err *err);
/* Waits until the node's daemon has chosen its driver; then facts_assess_driver decides. */
[[nodiscard]] int machine_await_driver(struct machine *m, struct mesh_err *err);
