/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what features do on every node. Parts open stage by stage, in the order of the features' table. They stop and
 *       close in the reverse order.
 * Loop: libuv.
 */
#pragma once

#include <uv.h>

#include "control/findings/finding.h"
#include "control/model/json.h"
#include "control/rpc/leader.h"
#include "control/rpc/port.h"
#include "dataplane/dp.h"

struct store;
struct why_record;
struct wire_moves;

/* A part is open while the daemon runs, while its agent does, or while it has a session. */
enum node_stage { NODE_DAEMON, NODE_AGENT, NODE_SESSION };

struct node_part {
	const struct node_hooks *hooks;
	enum node_stage stage;
	void *self;
};
struct node_parts VEC(struct node_part);

/* The node leaves its cluster, or its daemon stops. */
struct node_stop {
	const struct node_parts *parts;
	const struct mesh_err *why;
	bool keep; /* the next daemon goes on from what is on the disk */
	void (*done)(void *arg);
	void *arg;
	size_t left; /* parts that have not stopped */
};

/* The daemon as a part sees it. It outlives all parts. What a member points to may be NULL, and may change. */
struct node_env {
	uv_loop_t *loop;
	const char *run_dir, *shim, *haproxy;
	const struct node_parts *parts;
	struct rpc_leader *leader;
	struct agent *const *agent;
	struct api *const *api;
	struct dp *const *dp;
	const char *why_no_dp;
	struct dp_host *const *host; /* from the data plane's latest report */
	/* The data plane's counters. False: none runs. out is to be cleared either way. */
	bool (*stats)(void *arg, struct dp_stats *out);
	/* What the part adds to the node's description has changed. */
	void (*changed)(void *arg);
	/* Acknowledges a version of the leader's messages. */
	void (*applied)(void *arg, uint64_t version);
	void *arg;
	const char *address_program;
	int64_t keep_images_ns;
	const bool *in_swarm;
	struct mesh_rng *rng;
	struct rpc_port *port;
	/* The tunnel's settings. False: they are not known yet. */
	bool (*tunnel)(void *arg, char out[DP_TUNNEL_TEXT_MAX]);
	uint64_t (*room_for_images)(void *arg);
	/* The store of this manager, and its calls to nodes; NULL on a worker. mux may be NULL. */
	const struct store *(*manager)(void *arg, struct mux **mux);
};

#define NODE_LAST_WORK_MS 60000

/* Only open and close are needed. */
struct node_hooks {
	void *(*open)(const struct node_env *env);
	void (*close)(void *self);
	/* Removes all that the part has made: the node is in no cluster. purge does so without a daemon, and blocks. */
	void (*alone)(void *self);
	void (*purge)(const char *run_dir);
	/* Ends its calls to other nodes, and then calls node_stop_next. */
	void (*stop)(void *self, struct node_stop *stop);
	const struct rpc_method *methods; /* the calls that it answers, with self as their context */

	/* Have other nodes taken the cluster's addresses, while connections to them remain? Then dismiss follows. */
	bool (*passed)(void *self);
	void (*dismiss)(void *self);
	/* Must a stop still wait, so many ms after the node has resigned? machine: that stops too. */
	bool (*awaited)(void *self, bool machine, int64_t ms);
	/* The machine shuts down, and its containers have ended. works names what goes on, or returns NULL. */
	void (*last_work)(void *self);
	const char *(*works)(void *self);

	void (*welcomed)(void *self, const struct wire_welcome *w); /* by a leader, once for each connection */
	void (*moves)(void *self, const struct wire_moves *orders);
	void (*host_changed)(void *self);
	void (*volumes_changed)(void *self); /* one may have been created, removed or written */
	/* Calls done when the leader has stored this node's volumes, or after some seconds. */
	void (*sync_volumes)(void *self, rpc_ran_fn done, void *arg);
	/* Every few seconds. wanted: the bytes that images should give up. */
	void (*disk)(void *self, uint64_t wanted);
	/* What nodes and tasks use, borrowed. Somebody watches for the next ten seconds. */
	const struct usage *(*usage)(void *self);

	/* A whole message of the leader, before the data plane gets it. */
	void (*follow)(void *self, const struct wire_assign *a);
	/* The node has heard no leader for some seconds, or hears one again (dp_set_leaderless). */
	void (*leaderless)(void *self, bool is);
	/* A new data plane opens. It has to hear of all interfaces before it removes those that nobody has. */
	void (*dp_opens)(void *self);
	/* True: the part has taken the report. One that takes DP_APPLIED calls env.applied in its own time. */
	bool (*report)(void *self, const struct dp_report *r);

	void (*describe)(void *self, struct md_node_description *d);
	void (*check)(void *self, struct findings *out);
	void (*prom)(void *self, struct buf *out);
	/* Writes members of the node's statistics. */
	void (*stats)(void *self, struct jw *w);
	/* Adds what "meshctl why" needs about the services with these ids (control/why/facts.h). */
	void (*explain)(void *self, const struct str_list *services, struct why_record *out);
	/* Does the manager want the request rates of the service? */
	bool (*measures)(void *self, const char *service);

	/* The rest is for a proxy. Its name if it is what listens there, or did when the port was seen; else NULL. */
	const char *(*listener)(void *self, const struct dp_host_port *p);
	/* Why clients of the port get no answer; "": they do; NULL: the port is not its own. */
	const char *(*health)(void *self, unsigned port);
	/* Its routes and settings, until the next message. */
	const struct door_state *(*routes)(void *self);
	/* Gives tasks fewer requests, and all others their share: task id -> percent, as a pointer. It takes the map. */
	void (*lower_shares)(void *self, struct map *percent);
	/* A process in its network namespace; 0: that is not on the ingress network. */
	pid_t (*process)(void *self);
	/* Asks whether it has a route for "HOST/PATH/". Returns the socket of the answer; 0: none will come. */
	int (*ask_route)(void *self, const char *route);
	/* 1: it has. -ENOENT: it has not. -EAGAIN: no answer yet. -ECONNRESET: none will come. -ENOTSUP: it cannot tell. */
	int (*route_answer)(void *self, int fd);
};

#define NODE_PARTS_EACH(all, p, hook)                                                                                  \
	VEC_EACH(all, const struct node_part, p)                                                                       \
		if (p->hooks->hook)
/* Calls a hook of all parts. */
#define NODE_PARTS_CALL(all, hook, ...)                                                                                \
	NODE_PARTS_EACH(all, p_, hook)                                                                                 \
	p_->hooks->hook(p_->self, ##__VA_ARGS__)
/* The first result of a hook that is not zero. */
#define NODE_PARTS_FIRST(all, hook, ...)                                                                               \
	({                                                                                                             \
		typeof((all)->data->hooks->hook(NULL, ##__VA_ARGS__)) first_ = 0;                                      \
		NODE_PARTS_EACH(all, p_, hook)                                                                         \
			if ((first_ = p_->hooks->hook(p_->self, ##__VA_ARGS__)))                                       \
				break;                                                                                 \
		first_;                                                                                                \
	})

void node_parts_open(struct node_parts *all, const struct node_env *env, enum node_stage stage);
/* Closes the parts of that stage and of later ones. */
void node_parts_close(struct node_parts *all, enum node_stage stage);
/* Stops the next part, and calls done after the last. */
void node_stop_next(void *stop);
/* The part that has these hooks; NULL if it is not open. */
void *node_part(const struct node_parts *all, const struct node_hooks *hooks);
/* Finds a call among those of the parts, and sets its context. */
const struct rpc_method *node_method(const struct node_parts *all, struct rpc_call *call, bool node_port);
/* The result of the hook routes; an empty state without a proxy. */
const struct door_state *node_routes(const struct node_parts *all);
