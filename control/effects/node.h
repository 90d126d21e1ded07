/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what features do on every node. A feature's part is open while the daemon runs, or while it has a session.
 * Loop: libuv.
 */
#pragma once

#include <uv.h>

#include "control/findings/finding.h"
#include "control/model/json.h"
#include "control/rpc/leader.h"
#include "dataplane/dp.h"

struct why_record;

struct node_part {
	const struct node_hooks *hooks;
	bool of_session;
	void *self;
};
struct node_parts VEC(struct node_part);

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
};

/* Only open and close are needed. */
struct node_hooks {
	void *(*open)(const struct node_env *env);
	void (*close)(void *self);
	/* Removes all that the part has made: the node is in no cluster. purge does so without a daemon, and blocks. */
	void (*alone)(void *self);
	void (*purge)(const char *run_dir);
	/* The machine shuts down, and other nodes have its addresses. */
	void (*dismiss)(void *self);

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
	/* A process in its network namespace; 0: that is not on the ingress network. */
	pid_t (*process)(void *self);
	/* Asks whether it has a route for "HOST/PATH/". Returns the socket of the answer; 0: none will come. */
	int (*ask_route)(void *self, const char *route);
	/* 1: it has. -ENOENT: it has not. -EAGAIN: no answer yet. -ECONNRESET: none will come. -ENOTSUP: it cannot tell. */
	int (*route_answer)(void *self, int fd);
};

/* NODE_PARTS_EACH(all, p, prom) p->hooks->prom(p->self, out); */
#define NODE_PARTS_EACH(all, p, hook)                                                                                  \
	VEC_EACH(all, const struct node_part, p)                                                                       \
		if (p->hooks->hook)
/* The first result of a hook that is not zero. */
#define NODE_PARTS_FIRST(all, hook, ...)                                                                               \
	({                                                                                                             \
		__typeof__((all)->data->hooks->hook(NULL, ##__VA_ARGS__)) first_ = 0;                                  \
		NODE_PARTS_EACH(all, p_, hook)                                                                         \
			if ((first_ = p_->hooks->hook(p_->self, ##__VA_ARGS__)))                                       \
				break;                                                                                 \
		first_;                                                                                                \
	})

void node_parts_open(struct node_parts *all, const struct node_env *env, bool of_session);
/* The parts of a session close before the others. */
void node_parts_close(struct node_parts *all, bool of_session);
/* The result of the hook routes; an empty state without a proxy. */
const struct door_state *node_routes(const struct node_parts *all);
