/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the scheduler records of nodes, services and tasks. Private to control/manager/scheduler. */
#pragma once

#include "base/core/map.h"
#include "control/manager/scheduler/bits.h"
#include "control/manager/scheduler/constraint.h"
#include "control/manager/scheduler/drivers.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/model/objects/node.h"
#include "control/model/objects/task_spec.h"

/* A hash table from node index to number of tasks, for one service. */
struct counts {
	struct {
		uint32_t key; /* key + 1; 0 = free */
		uint32_t value;
	} *slots;
	uint32_t cap, used;
};
uint32_t counts_get(const struct counts *c, uint32_t key);

struct snode {
	struct md_node *node; /* NULL: removed; the entry stays for its tasks */
	bool ready;
	enum md_disk_state disk;
	bool cut_off;        /* from nodes that accept only encrypted packets */
	int64_t cpu, memory; /* of the machine */
	int64_t cpu_used, memory_used;
	uint32_t tasks;                          /* number of wanted tasks */
	struct VEC(struct md_generic *) generic; /* taken by tasks, borrowed from their records */
	struct VEC(uint32_t) ports;              /* protocol << 16 | port, one entry for each task */
};

struct sfail {
	uint32_t node, count;
	int64_t since;
};
struct sservice {
	struct counts on; /* node index -> wanted tasks */
	struct VEC(struct sfail) failures;
	uint32_t refs; /* number of task records */
};

/* What only some tasks take. */
struct sextra {
	struct md_generic *generic;
	size_t n_generic;
	uint32_t *ports;
	size_t n_ports;
};
struct stask {
	struct sservice *service;
	struct sextra *extra;
	int64_t cpu, memory;
	uint32_t node;
	bool wanted;
};

struct sched {
	struct mesh_rng *rng;
	struct VEC(struct snode) nodes;
	struct bits ready;
	struct bits last_resorts;
	bool last_resort;
	struct VEC(struct bits) by_tasks; /* number of wanted tasks -> nodes with that number */
	struct map fits;                  /* placement as text -> struct fit */
	struct map node_index;            /* id -> index + 1 */
	struct map services;              /* id -> struct sservice */
	struct map policy_networks;       /* ids of networks that deny by default */
	struct map tasks;                 /* id -> struct stask */
	sched_publisher_fn publisher;     /* may be NULL */
	void *publisher_arg;
	sched_network_fn network; /* may be NULL */
	void *network_arg;
	sched_room_fn has_room; /* may be NULL */
	void *room_arg;
	sched_volume_fn volume;
	void *volume_arg;
};

struct snode *sched_snode(const struct sched *s, const char *id, uint32_t *index);
struct sservice *sched_service(struct sched *s, const char *id);
/* Records t on its node, whatever its state. */
void sched_task_count(struct sched *s, const struct md_task *t);

/* ---- fit.c: nodes that match a placement, grouped by its preferences ---- */

#define NO_BRANCH UINT32_MAX
/* The nodes with one value of a spread preference; the root has all. */
struct branch {
	char *value;
	uint32_t parent;
	struct VEC(uint32_t) children;
	struct bits nodes; /* leaves only */
};
struct fit {
	bool needs_policy; /* only nodes that enforce policies */
	struct md_placement *placement;
	struct constraints constraints;
	const char **words; /* the label of each preference, borrowed from placement */
	size_t depth;
	struct VEC(struct branch) branches; /* the first is the root */
	struct VEC(uint32_t) leaf;          /* node index -> branch; NO_BRANCH: the node does not match */
	uint32_t refs;
};
struct fit *fit_ref(struct sched *s, const struct md_placement *p, bool needs_policy);
void fit_unref(struct fit *f);
uint32_t fit_leaf(const struct fit *f, uint32_t index);
void fits_node_changed(struct sched *s, uint32_t index);
void fits_free(struct sched *s);

/* What tasks of one spec need. */
struct ask {
	const struct sched *sched;
	const struct md_task *like;
	struct fit *fit;
	int64_t cpu, memory;
	uint64_t max_replicas;
	bool rare;               /* needs generic resources or host ports */
	bool lan;                /* is on a macvlan or ipvlan network */
	bool secret;             /* is on an encrypted network */
	enum md_disk_state disk; /* the worst that it accepts */
	struct driver_needs drivers;
	struct sservice *service;
};
bool platform_ok(const struct md_placement *p, const struct md_node *node);
void ask_init(struct ask *a, struct sched *s, const struct md_task *like);
void ask_fini(struct ask *a);
/*
 * ask_static: filters that stay the same during a batch. A node passes them if it is ready and has a leaf in ask.fit.
 * ask_dynamic: filters that depend on the tasks placed so far.
 */
enum sched_filter ask_static(const struct ask *a, const struct snode *n);
enum sched_filter ask_dynamic(const struct ask *a, const struct snode *n, uint32_t of_service);
/* ports.c: the first host-mode port of t that is taken on n, and by whom; NULL: all are free. */
const struct md_port *ports_taken(const struct sched *s, const struct md_task *t, const struct snode *n, char who[96]);
/* Assigns generic resources of n to t, after ask_dynamic succeeded. */
void ask_take_generic(const struct ask *a, const struct snode *n, struct md_task *t);

#define SCHED_MAX_FAILURES 5
/* Are there enough recent failures to avoid the node? */
bool sched_fail_counts(const struct sfail *f, int64_t now);
/* The number of failures if the node is to be avoided, else 0. */
uint32_t sched_penalty(const struct sservice *svc, uint32_t node, int64_t now);
