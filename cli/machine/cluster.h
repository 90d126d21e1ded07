/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the cluster that a `machine` command is about: that of the daemon which meshctl asks, or else that of the
 *         machines which were added from here, through one of its managers.
 * Owner:  struct cluster owns its connection.
 * Thread: one. Blocks.
 */
#pragma once

#include "cli/machine/book.h"

struct cluster {
	struct cli *c;     /* asks a manager; NULL: there is no cluster yet */
	struct remote via; /* with own: the machine whose daemon is asked */
	struct cli own;
	json_t *book;  /* machines that this user knows */
	json_t *info;  /* what the manager answers to /info, /nodes and /networks; NULL without a cluster */
	json_t *nodes; /* sorted: workers first, the leader last */
	json_t *networks;
	int64_t ahead, error; /* its clock is ahead of this machine's, in ns */
	bool idle_here;       /* this machine's daemon answers, and is in no cluster */
};
/* May answer without a cluster: then c is NULL. Without with_labs, the daemons and machines of labs do not count. */
[[nodiscard]] int cluster_find(struct cli *c, bool with_labs, struct cluster *out, struct mesh_err *err);
/* The same with labs. It fails if there is no cluster and this machine's daemon could begin one. */
[[nodiscard]] int cluster_open(struct cli *c, struct cluster *out, struct mesh_err *err);
/* Asks this machine's daemon from now on, over the connection of r. It must be a manager. */
[[nodiscard]] int cluster_through(const struct remote *r, struct cluster *out, struct mesh_err *err);
/* Asks the first manager of the cluster with this id that the book has and that answers. */
[[nodiscard]] int cluster_through_book(struct cluster *cl, const char *id, struct mesh_err *err);
/* Is this the socket of a lab's node? host: as -H takes it. */
bool host_is_lab(const char *host);
/* Has the user named a daemon, by a flag, a variable or a context? */
bool cluster_is_chosen(const struct cli *c);
[[nodiscard]] int cluster_refresh(struct cluster *cl, struct mesh_err *err);
/* Adds labels, as KEY=VALUE, to a node. */
[[nodiscard]] int cluster_label(struct cluster *cl, const char *id, const struct str_list *labels,
                                struct mesh_err *err);
void cluster_close(struct cluster *cl);
const json_t *cluster_node(const struct cluster *cl, const char *id); /* borrowed; NULL: none */
size_t cluster_managers(const struct cluster *cl);
unsigned cluster_data_path_port(const struct cluster *cl); /* 0 without a cluster */
/* 0: a worker, 1: a manager, 2: the leader. */
int node_rank(const json_t *node);
/* Reads both clocks: the other one, asked between the times t0 and t1 here, said first and last. */
void clock_between(int64_t t0, int64_t t1, int64_t first, int64_t last, int64_t *ahead, int64_t *error);
