/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the state that the parts of the daemon share.
 * Thread: one loop, one thread. The data plane has its own thread; network_uv.c passes its reports on.
 */
#pragma once

#include <uv.h>

#include "control/agent/agent.h"
#include "control/api/api.h"
#include "control/effects/node.h"
#include "control/net/ca.h"
#include "control/meshd/config/options.h"
#include "control/model/wire/wire.h"
#include "control/meshd/node/state.h"
#include "control/rpc/leader.h"
#include "control/rpc/port.h"

struct manager;
struct session;
struct network;
struct disk;
struct tls_listener;

/* A clone that this leader has refused (clones.h). */
struct clone {
	node_id node;
	char addr[64], holder[64]; /* of the clone, and of the machine that is the node */
	uint64_t seen;             /* uv_now */
};

struct meshd {
	uv_loop_t *loop;
	const struct options *opt;
	const struct manager_ops *manager_ops;
	const struct session_ops *session_ops;
	struct mesh_rng rng;
	struct api *api;
	struct agent *agent;
	struct network *network; /* the data plane; never NULL while the loop runs */
	struct node_parts parts; /* of features */
	struct disk *disk;       /* NULL while the daemon starts and stops */
	struct seen_before *seen;
	struct outcomes *outcomes; /* NULL while the daemon starts and stops */
	/* In a swarm: */
	bool in_swarm, busy; /* busy: an init, join or leave is under way */
	struct node_state st;
	struct net_identity *identity;
	struct manager *manager; /* NULL on workers */
	struct session *session; /* with a manager; a manager has one with itself or the leader */
	struct rpc_leader leader;
	struct rpc_port port;
	int port_error; /* why it does not listen, or 0 */
	struct node_stop stop;
	bool locked;         /* a manager that needs the unlock key; lock.c */
	struct bytes unlock; /* the unlock key of data.key; empty: none is needed or known */
	char error[512];     /* reported by GET /info unless empty */
	bool stopping;
	bool role_changes; /* changing between manager and worker; role_uv.c */
	struct {
		enum wire_role role;
		uint64_t member;
	} role_said; /* the leader's last word on it */
	bool leaving;
	bool was_manager;     /* a worker that still has a manager's certificate */
	uv_timer_t renew;     /* of the certificate; certificate_uv.c */
	uint64_t renew_after; /* no attempt before; uv_now */
	unsigned renew_pause; /* after the last failed attempt; ms */
	int64_t cert_life_ns; /* from the leader's last welcome */
	bool clone;           /* this machine was refused as a clone */
	struct clone clones[8];
	uint64_t leads_since;            /* uv_now */
	struct bytes roots;              /* the roots in the leader's last welcome */
	struct shutdown *shutdown;       /* from the signal until the daemon begins to close; else NULL */
	struct tls_listener **listeners; /* of the API for other machines; NULL at the end */
	struct str_list api_names;       /* of this machine in their certificates */
	bool machine_leaves;             /* the machine shuts down: managers place this node's tasks elsewhere */
};

#define MESH_VXLAN_PORT 4789
