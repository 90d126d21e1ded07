/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: state of the manager role, shared by the files that implement it. */
#pragma once

#include "control/manager/dispatcher/dispatcher.h"
#include "control/manager/orchestrator/orchestrator.h"
#include "control/manager/store/standby_ages.h"
#include "control/manager/swarm/joins.h"
#include "control/meshd/manager/commits.h"
#include "control/meshd/manager/peers.h"
#include "control/rpc/relay.h"

struct agent_session {
	struct manager *mgr;
	struct net_conn *conn;
	node_id node;
	bool hello;
	bool removed;                 /* the node is not in the store; only a PEER_HELLO is read from it */
	uint64_t member;              /* Raft id when the other end is a manager that said hello, else 0 */
	bool log_lost;                /* so its hello said */
	uint64_t moves_told;          /* hash of its last list of moves; 0: none was sent */
	struct late_refusal *refusal; /* It waits for its refusal; may be NULL. */
};

struct silent_member {
	uint64_t member;
	int64_t since; /* turns_now */
};

struct manager {
	struct meshd *m;
	struct store *store;
	struct raft_node *raft;
	struct seal_key *key; /* seals the log */
	struct orch *orch;    /* while leading */
	struct disp *disp;    /* while leading */
	struct jobs *jobs;    /* while leading */
	struct net_listener *listener;
	struct ca_server *ca;
	struct peers *peers;
	struct forward *forward;
	struct mux *mux;
	struct relay relay;
	struct standby_ages standby_ages;
	struct commits commits;      /* while leading */
	struct joins joins;          /* while leading */
	struct rpc_pending forwards; /* forward_uv.c */
	struct rpc_pending tours;    /* hand_over_uv.c */
	struct rpc_pending claims;   /* clones_uv.c */
	struct rpc_pending refusals; /* agents_uv.c */
	uint64_t member, relayed_by; /* Raft ids: of this manager; of the leader that relays our streams to nodes */
	struct map sessions;         /* node id -> struct agent_session, after its hello */
	struct VEC(struct agent_session *) open; /* all accepted connections except anonymous ones */
	struct map runs;                         /* run_requests.c: task id -> struct run_request */
	struct map finds;                        /* finds_uv.c: name of an image -> struct find */
	struct map questions;                    /* busy_uv.c: service id -> struct question */
	struct VEC(struct api_backup *) backups; /* backup_uv.c */
	struct map rate_limits;                  /* trust.c: node id -> struct rate_limit */
	struct map refused;                      /* versions.c: the ids of nodes */
	uv_timer_t timer;
	bool in_flight, closing;
	bool migrating;       /* It leads in Raft, and converts the store before it answers reads or takes sessions. */
	int migration_status; /* of the last commit of a conversion */
	bool knows;           /* orchestrator and disp know all tasks */
	bool tells;           /* there are more messages for nodes */
	bool moves_changed;   /* so may have the lists of moves */
	int64_t disp_at, orch_at;                /* next deadlines: turns_now, wall clock */
	int64_t members_at;                      /* next call of members_pass: turns_now */
	bool member_changes;                     /* a change of Raft's members is under way */
	bool hands_over;                         /* leadership is on its way to another manager */
	struct VEC(struct silent_member) silent; /* managers that do not answer this leader */
	struct raft_tuning tuning;               /* as the swarm's spec says */
	unsigned level;                          /* that state_mark wrote */
	bool synced; /* the store was up to date once: events from now on are new and go to the API */
	void (*closed)(void *arg);
	void *closed_arg;
};

/* ---- busy_uv.c ---- */
/* Sends the questions of the orchestrator's last step. */
void busy_ask(struct manager *mgr);
void busy_close(struct manager *mgr);

/* ---- manager_uv.c ---- */
/* The cluster's heartbeat period. */
int64_t manager_heartbeat_ns(const struct manager *mgr);
/* Commits tx, which it takes, without an answer. */
void manager_commit_only(struct manager *mgr, struct store_tx *tx);
/* While closing: frees mgr if none of its parts is open any more. */
void manager_gone(struct manager *mgr);

/* ---- leader_uv.c ---- */
/* This manager begins or ceases to lead. */
void leader_set(struct manager *mgr, bool leads);
/* Runs the leader's next pass soon. */
void manager_kick(struct manager *mgr);
/* Runs it at this time at the latest; wall clock. */
void manager_wake_at(struct manager *mgr, int64_t at);

/* ---- agents_uv.c ---- */
/* For net_listen. */
int agents_accept(void *arg, const struct net_peer *peer, const struct net_conn_ops **ops, void **conn_arg);
/* For mux_new: sends a frame over the node's session, or through the leader. arg is the manager. */
enum mux_sent agents_send(void *arg, const char *node, uint16_t type, uint32_t id, const void *p, size_t n);
/* Sends every node its role, the managers' addresses and the heartbeat period. */
void manager_welcome_all(struct manager *mgr);
/* The same for one node, if it is connected. */
void manager_welcome(struct manager *mgr, const char *node);
/* This manager leads no more: names the new leader to all agents and closes their sessions. */
void agents_send_elsewhere(struct manager *mgr);

/* ---- moves.c ---- */
void moves_on_store(struct manager *mgr, const struct store_event *ev);
/* Sends the lists of moves that have changed, and confirms the reports of volumes that are stored. */
void moves_tell(struct manager *mgr);

/* ---- members_uv.c ---- */
/* Is the store up to date about nodes? It may be behind without a leader, or before this leader is ready. */
bool members_known(const struct manager *mgr);
/* A node left the swarm: if it was a manager, its role becomes worker. */
void members_left(struct manager *mgr, const char *node);
/* On the leader: updates the managers' status in tx, and starts the next change of Raft's members. */
void members_pass(struct manager *mgr, struct store_tx *tx);
/* MESH_E_VERSION: tx has something that a manager does not understand yet, and err names it. */
[[nodiscard]] int members_all_know(const struct manager *mgr, struct store_tx *tx, struct mesh_err *err);
/* Is the other manager refused for its version? err says so, and the log does once. */
bool members_too_old(struct manager *mgr, const struct net_peer *peer, const struct peer_hello *h,
                     struct mesh_err *err);
/* Handles a frame of another manager. Nonzero: close the connection. */
int members_frame(struct agent_session *s, uint16_t type, const uint8_t *p, size_t n);
/* Is this the only member of Raft, and can it lead? */
bool members_sole(const struct manager *mgr);

/* ---- hand_over_uv.c ---- */
/* Sends a tour on to its next manager, or notes that it is back. */
void tours_pass(struct manager *mgr, const struct peer_tour *tour);
/* Stops waiting for tours. */
void tours_close(struct manager *mgr);

/* ---- admit.c: joining nodes and renewed certificates ---- */
extern const struct ca_server_ops admit_ops;
