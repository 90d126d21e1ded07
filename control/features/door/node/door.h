/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: this node's front door, shared by the files that do its jobs. It keeps its state, has a proxy run while that has a
 *       route, and says which version of the leader's messages is in force (docs/internals/front-door.md). The proxy
 *       outlives the daemon, and the next one adopts it.
 * Steps: the ports are opened and given to mesh-door, its network namespace is attached, and
 *       control/features/door/haproxy/proxy_uv.h writes the files and asks for a process.
 * Loop: libuv. door_uv.c owns the struct.
 */
#pragma once

#include "base/core/mem.h"
#include "control/effects/node.h"
#include "control/features/door/haproxy/proxy_uv.h"
#include "control/features/door/node/ack.h"
#include "control/features/door/node/handover.h"
#include "control/features/door/node/hung.h"
#include "control/features/door/node/probe.h"
#include "control/features/door/node/saved.h"
#include "control/features/door/node/supervisor.h"
#include "control/features/door/node/verdict.h"
#include "control/features/door/node/webhooks.h"

enum attachment { ATTACH_NONE, ATTACH_PENDING, ATTACH_DONE };

/* The door reports the first of these problems that has a text. */
enum problem {
	PROBLEM_START,
	PROBLEM_NETWORK,
	PROBLEM_PROCESS,
	PROBLEM_SILENT,
	PROBLEM_LINK,
	PROBLEM_STATE,
	PROBLEM_LATE,
	PROBLEM_MAX
};

struct door {
	uv_loop_t *loop;
	const struct node_env *env;
	char *dir;

	struct door_state state;
	bool saved; /* The directory has this state. */
	struct door_node node;
	struct map silent, lowered;
	struct door_ack ack;
	uint64_t acknowledged;
	uint64_t bans_version; /* This is the version of a change of bans that the proxy lacks, or 0. */

	struct supervisor *supervisor; /* It is NULL if no supervisor runs. */
	struct door_place place;       /* The supervisor has this place on the ingress network. */
	pid_t pid;                     /* The supervisor's pid is 0 until its namespace is known to exist. */
	enum attachment attachment;
	bool heard;               /* The supervisor has said whether HAProxy runs. */
	bool running;             /* HAProxy runs. */
	bool ever_ran;            /* HAProxy has run under this supervisor. */
	struct door_proxy *proxy; /* This exists once the supervisor is attached and heard, and the state is known. */
	struct door_webhooks *webhooks; /* This exists while `proxy` does and a stack takes webhooks. */
	struct door_handover handover;
	bool reload_waits; /* The data plane may still pass connections to a listener that the reload closes. */
	uint64_t linger_until;

	char *problems[PROBLEM_MAX];
	char *deaf_link;
	ino_t sockets[DOOR_PORT_SOCKETS]; /* This daemon opened these listening sockets last. */
	struct door_probe probe;
	struct door_verdict verdict;
	struct door_processes suspects;
	unsigned hung_polls; /* This many more polls search for hung processes. */
	uv_timer_t timer;
};

/* ---- status_uv.c ---- */

/* Returns why the proxy does not answer as it should, and what to do. Returns NULL if nothing is wrong. */
const char *door_problem(const struct door *d);
bool door_has_routes(const struct door *d);
/* No proxy runs, and no manager has said whether one should, as after a boot. */
bool door_is_unknown(const struct door *d);
void door_publish_fault(const struct door *d);
/* Until an adopted supervisor has reported its state, the data plane keeps the listeners that it has. */
void door_publish_listeners(struct door *d);
void door_notify_changed(const struct door *d);
void door_set_problem(struct door *d, enum problem kind, const char *text);
void door_clear_problem(struct door *d, enum problem kind);
/* Acknowledges the newest version that both the kernel and the proxy have. */
void door_acknowledge(struct door *d);

/* ---- changes_uv.c ---- */

void door_open_proxy(struct door *d);
/* changed has the DOOR_CHANGED_ bits of d->state. It is 0 if only d->node has changed. */
void door_update_proxy(struct door *d, unsigned changed);
/* Asks for a new process, once the data plane passes no connections to a listener that would close. arg is the door. */
void door_reload(void *arg);
void door_reload_if_waiting(struct door *d);
/* Notes that the data plane has applied a list of listeners. */
void door_on_proxied(struct door *d);

/* ---- health.c ---- */

void door_check_health(struct door *d);
void door_restart_probe(struct door *d);
void door_update_link_problem(struct door *d);

/* ---- process.c ---- */

/* Starts a supervisor at this place, and sets at->ports. */
int door_start(struct door *d, struct door_place *at, struct mesh_err *err);
/* Ends the supervisor and HAProxy. The door's files and problems stay. */
void door_stop(struct door *d);
/* Keeps the ports open only while there are host names. The proxy keeps the connections of tasks meanwhile. */
int door_follow_ports(struct door *d, struct mesh_err *err);
/* Asks the data plane to attach the proxy's namespace. door_on_attached gets the result. */
void door_attach(struct door *d);
/* error is NULL if the data plane has attached the proxy's namespace. */
void door_on_attached(struct door *d, const char *error);
void door_on_supervisor(void *arg, enum supervisor_event what, const char *text);

/* ---- reconcile_uv.c ---- */

void door_reconcile(struct door *d);
/* Stops the door, and removes its files and problems. */
void door_tear_down(struct door *d);
void door_save(struct door *d);
void door_start_polling(struct door *d);

/* ---- questions.c ---- */

void door_hook_describe(void *self, struct md_node_description *out);
void door_hook_check(void *self, struct findings *out);
const char *door_hook_listener(void *self, const struct dp_host_port *p);
const char *door_hook_health(void *self, unsigned port);
const struct door_state *door_hook_routes(void *self);
pid_t door_hook_process(void *self);
int door_hook_ask_route(void *self, const char *route);
int door_hook_route_answer(void *self, int fd);
