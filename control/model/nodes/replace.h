/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  nodes that the leader does not hear, and how long their tasks wait for them (docs/internals/liveness.md).
 * Pure:  no state.
 * Units: ns.
 */
#pragma once

#include "base/os/clock.h"
#include "control/model/objects/node.h"

#define MD_LABEL_REPLACE_AFTER "mesh.replace.after"
#define MD_REPLACE_NEVER INT64_MAX
#define MD_DOWN_PERIODS 3 /* heartbeat periods of silence until a node is DOWN */

#define MD_FENCED_NS (12 * NS_PER_SEC) /* of silence to most nodes, after which a fence has surely frozen its tasks */

/* Has the leader stopped counting on the node? It gets no tasks and answers no calls. Only a DOWN one is lost. */
static inline bool md_node_absent(const struct md_node *n)
{
	return n->status.state == MD_NODE_DISCONNECTED || n->status.state == MD_NODE_DOWN;
}

/* Is only the node's daemon absent? Its tasks may still run then, unless it has stopped them for a shutdown. */
static inline bool md_node_answers(const struct md_node *n)
{
	return md_node_absent(n) && n->status.cause == CAUSE_MACHINE_ANSWERS && !n->description.leaving;
}

/* What only the leader knows of an absent node. */
struct md_absence {
	int64_t silent_ns;
	bool unreached; /* the other nodes' probes get no answer from it either */
	bool excused;   /* the fault may be the leader's, or the node is on its way back: nothing is replaced */
	bool left;      /* it has left the cluster, and has stopped its tasks */
	int64_t gone_ns; /* for so long most nodes have found its kernel silent, if that has made its fence freeze; else 0 */
	bool missed;   /* An order would not reach its daemon. This begins before the node is absent. */
	bool answers;  /* Its machine answers probes, or has only just stopped doing so. */
	bool unprobed; /* The first results of the probes may still come. */
};

/* The silence after which the service's tasks are replaced, by its label. 0: it has none. */
int64_t md_replace_after(const struct str_map *labels);
/* May its tasks write something that outlasts them: a volume that is not disposable, or a path with data? */
bool md_keeps_data(const struct md_service_spec *s);
/* Must each task of the service have ended before another takes its place? Data may also bind a task of other services. */
bool md_runs_once(const struct md_service *s);
/* Why a task of the service still waits for its absent node n, and what ends the wait. ref: n in a command. Caller frees. */
char *md_replace_why(const struct md_service *s, const struct md_task *t, const struct md_node *n, const char *ref);
