/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the files of the dispatcher share. */
#pragma once

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/manager/dispatcher/breaks.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/manager/dispatcher/presence.h"
#include "control/manager/dispatcher/world.h"
#include "control/model/objects/task.h"

/* An object, as every node that may see it should have it. */
struct item {
	const struct world_list *list;
	void *change;
	bool serves;  /* an endpoint that is SERVING, or would be if it were ready */
	uint64_t sig; /* hash of its encoding */
	size_t bytes; /* of its encoding */
	bool served;  /* an endpoint that has been SERVING */
};

/* What a node was last sent for a key. */
struct sent {
	uint64_t sig;
	uint64_t version; /* version of that message */
	bool gone;        /* its removal was sent, but is not acknowledged yet */
};
struct gone {
	char key[WORLD_KEY_MAX];
	uint64_t version;
};

struct session { /* one for every node of the store, connected or not */
	node_id node;
	struct presence is;
	struct breaks breaks;
	bool fresh;
	bool met;                   /* it has connected to this leader */
	bool probed;                /* the other nodes are asked to probe it */
	bool was_silent;            /* It was missed on its present connection, and its verdicts are not current yet. */
	bool missed, missed_before; /* It has no connection, or its heartbeats are missed: at the last two steps. */
	bool stored_absent;         /* before the last step */
	unsigned level; /* of its release, which would refuse a whole message with a kind that it does not know */
	enum world_node state;
	uint64_t version, acked;
	uint64_t whole;               /* version of the last part of the last whole state */
	bool parts;                   /* more of it follow */
	bool unfinished;              /* its last message has said that more follow */
	bool waits;                   /* for disp_drained */
	struct map sent;              /* key -> struct sent */
	struct VEC(struct gone) gone; /* removals to be acknowledged, oldest first */
	struct map dirty;             /* keys to compare with what was sent */
	struct map tasks;             /* task id -> signature of what was sent, as a pointer */
	struct map dirty_tasks;
	struct map nets; /* network id -> number of the node's tasks that use it, and 1 for the gateway */
	char *addr;      /* not in the store yet: */
	struct md_node_description *desc;
	bool news_in_flight; /* addr and desc are in the transaction under way */
};

struct pending_status {
	node_id node;
	task_id task;
	struct md_task_status status;
};

struct disp {
	struct store *store;
	struct disp_config config;
	struct map sessions; /* node id -> struct session */
	struct map items;    /* key -> struct item */
	struct map net_keys; /* network id ("" for nodes) -> struct map of keys */
	struct map dirty;    /* keys whose item must be rebuilt */
	uint64_t learnt;     /* place of the last task that disp_learn has taken */
	bool knows;          /* it has taken all */
	struct map first;    /* the keys that were dirty then */
	size_t built;        /* number of entries of first that have been rebuilt */
	struct map draining; /* ids of tasks that must stop and are not drained yet */
	struct map unknown;  /* ids of tasks that serve and are not known yet */
	struct VEC(struct pending_status) statuses;
	size_t in_flight; /* number of statuses in the transaction under way */
	bool stepping;    /* a transaction is under way */
	bool wake;        /* disp_step has work although nothing is queued */
	uint64_t version;
	struct map old_verdicts; /* This maps a task's id to its enum verdict_age, as a pointer. */
	node_id gateway;         /* These two are as given to disp_set_gateway. */
	struct str_list gateway_nets;
	struct doubt doubt;
	bool doubts;
};

/* May the node have the object of this key? */
bool disp_sees(const struct disp *d, const struct session *s, const char *key);
/* Marks the endpoints of the task, and of the other tasks of its pod. */
void disp_mark_pod(struct disp *d, const struct md_task *t);
/* Rebuilds the marked items. */
void disp_refresh(struct disp *d);
void disp_set_state(struct disp *d, struct session *s, enum world_node state);
