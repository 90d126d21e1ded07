/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what a node keeps on disk besides the Raft log, images and tasks.
 * Files: STATE/format ("meshd state N", the store's level), STATE/lock (held while running), STATE/swarm (struct node_state),
 *        STATE/identity/ (certificates), STATE/raft/ and STATE/raft.mark (managers); STATE/dataplane.state belongs to the data plane.
 *        Written to a temporary name, synced, renamed.
 */
#pragma once

#include "control/model/objects/node.h"
#include "control/model/wire/wire.h"

#define MESH_PORT 2377

/* It is in identity/, so that an earlier version which leaves the swarm removes it too. */
#define STATE_SWARM_COPY "identity/swarm.copy"
/* All files of the swarm; NULL ends it. In this order they can be removed, and that be interrupted. */
extern const char *const state_cluster_files[];

/* An address as it was given or chosen at first, and the link that had it (move.h). NULL: not known. */
struct node_home {
	char *addr, *link;
};
struct node_state {
	node_id node;
	cluster_id cluster;
	bool manager;
	char *advertise_addr, *listen_addr, *data_path_addr; /* address, address:port, address */
	uint32_t data_path_port;
	SCH_LIST(struct wire_manager) managers; /* from the latest welcome, and who was named since */
	enum md_availability availability;      /* requested at join */
	uint64_t member;                        /* Raft id of a manager; 0 means 1, the first manager */
	char *announced;                        /* address:port where other managers reach this one */
	SCH_LIST(struct wire_manager) nodes;    /* some others, with their addresses (discover.h) */
	struct node_home advertise_home, data_path_home;
	bool moved;                 /* announced has changed, and some nodes may not know */
	struct str_list translated; /* of the addresses above, those that were on no link: a router translates them */
	struct bytes hello_key;     /* private (control/net/pair.h) */
	bool joining;               /* as in the leader's last welcome */
};
extern const struct schema node_state_schema;

/* The address at which other nodes send tunnelled packets to this one; NULL outside a swarm. */
const char *state_data_path(const struct node_state *st);
/* Notes an address that other nodes are told, if it is on no link. */
void state_note_translated(struct node_state *st, const char *addr);
bool state_is_translated(const struct node_state *st, const char *addr);
/* The address of a link at which packets to addr arrive: addr itself, unless a router translates it. */
const char *state_on_link(const struct node_state *st, const char *addr, char out[64]);

/*
 * Makes DIR (0700), checks the format, takes the lock (held by the process). -EBUSY: "another meshd (pid N) uses
 * DIR"; MESH_E_VERSION: written by another version.
 */
[[nodiscard]] int state_open(const char *dir, struct mesh_err *err);
/* Meshd below this level of the store (store.h) refuses the directory from now on. */
int state_mark(const char *dir, unsigned level, struct mesh_err *err);
/*
 * Notes who the managers are: these only, or also these. An empty list says nothing. False: nothing new.
 */
bool state_take_managers(struct node_state *st, const struct wire_manager *v, size_t n, bool only);
/* Is the node among the managers, at any address? */
bool state_knows_manager(const struct node_state *st, const node_id *node);
/* MESH_E_NOT_FOUND outside a swarm. out must be zeroed. */
[[nodiscard]] int state_load(const char *dir, struct node_state *out, struct mesh_err *err);
/* The bytes of the file; MESH_E_CORRUPT. out must be zeroed. */
[[nodiscard]] int state_decode(const void *p, size_t n, struct node_state *out);
[[nodiscard]] int state_save(const char *dir, const struct node_state *st, struct mesh_err *err);
/* Removes state_cluster_files. */
void state_forget(const char *dir);
/* Removes a manager's log and its key. The mark stays: it knows the ids that this node has had. */
void state_forget_manager(const char *dir);
