/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the parts of the daemon and how they are wired. Each part has a header of its own; only this folder knows all
 *         of them. One loop, one thread; the data plane has its own thread (network_uv.c passes its reports on).
 */
#ifndef CONTROL_MESHD_NODE_MESHD_H
#define CONTROL_MESHD_NODE_MESHD_H

#include <uv.h>

#include "control/agent/agent.h"
#include "control/api/api.h"
#include "control/net/ca.h"
#include "control/meshd/options.h"
#include "control/model/wire.h"
#include "control/meshd/node/state.h"

struct manager;
struct session;
struct network;
struct share;
struct loads;
struct gate;
struct claim;

/* A clone that this leader has refused (clones.h). */
struct clone {
	node_id node;
	char addr[64], holder[64]; /* of the clone, and of the machine that is the node */
	uint64_t seen;             /* uv_now */
};

struct meshd {
	uv_loop_t *loop;
	const struct options *opt;
	struct mesh_rng rng;
	struct api *api;
	struct agent *agent;
	struct network *network; /* the data plane; never NULL while the loop runs */
	/* In a swarm: */
	bool in_swarm, busy; /* busy: an init, join or leave is under way */
	struct node_state st;
	struct net_identity *identity;
	struct manager *manager; /* NULL on workers */
	struct session *session; /* with a manager; a manager has one with itself or the leader */
	struct share *share;     /* images from and for other nodes */
	struct loads *loads;     /* while there is a session */
	bool locked;             /* a manager that needs the unlock key; lock.c */
	struct bytes unlock;     /* the unlock key of data.key; empty: none is needed or known */
	char error[512];         /* reported by GET /info unless empty */
	bool stopping;
	bool role_changes; /* changing between manager and worker; role_uv.c */
	struct {
		uint32_t role; /* enum wire_role */
		uint64_t member;
	} role_said; /* the leader's last word on it */
	bool leaving;
	bool was_manager;     /* a worker that still has a manager's certificate */
	uv_timer_t renew;     /* of the certificate; certificate_uv.c */
	uint64_t renew_after; /* no attempt before; uv_now */
	int64_t cert_life_ns; /* from the leader's last welcome */
	bool clone;           /* this machine was refused as a clone */
	struct clone clones[8];
	struct claim *claims;      /* clones_uv.c */
	uint64_t leads_since;      /* uv_now */
	struct bytes roots;        /* the roots in the leader's last welcome */
	struct shutdown *shutdown; /* while tasks move away before the machine stops; else NULL */
	struct gate **gates;       /* of the API for other machines; NULL at the end */
	struct str_list api_names; /* of this machine in their certificates */
	bool machine_leaves;       /* the machine shuts down: managers place this node's tasks elsewhere */
};

#define MESH_PORT 2377
#define MESH_VXLAN_PORT 4789

/* ---- cluster_uv.c: init, join, leave, resuming after a restart ---- */
int cluster_resume(struct meshd *m, struct mesh_err *err) MESH_MUST_CHECK;
void cluster_init(struct meshd *m, const struct api_init_request *r, api_done done, void *arg);
void cluster_join(struct meshd *m, const struct api_join_request *r, api_done done, void *arg);
void cluster_leave(struct meshd *m, bool force, api_done done, void *arg);
/* Removes what a failed init, join or restore left behind. */
void cluster_undo(struct meshd *m);
/* Fills the addresses in m->st, and its list of managers with this node alone. */
int cluster_addresses(struct meshd *m, const char *advertise, const char *listen, const char *data_path,
                      struct mesh_err *err) MESH_MUST_CHECK;
/* Opens the manager role, the data plane and the session as m->st says. */
int cluster_start(struct meshd *m, struct mesh_err *err) MESH_MUST_CHECK;
/* Called when this manager becomes the leader: a waiting init commits the first objects. */
void cluster_leads(struct meshd *m);
/* Called at the first welcome of a session: a worker's join is complete. */
void cluster_welcomed(struct meshd *m);
/* Called when this manager's store is up to date: a manager's join is complete as soon as it votes. */
void cluster_managed(struct meshd *m);

/* ---- certificate_uv.c: this node's certificate ---- */
/* Starts or restarts the timer that renews the certificate. */
void certificate_watch(struct meshd *m);
void certificate_unwatch(struct meshd *m);
/* Signs a certificate for this node with the cluster's key; managers only. */
int certificate_issue(struct meshd *m, const struct md_cluster *c, bool manager, struct bytes *key, struct bytes *cert,
                      struct mesh_err *err) MESH_MUST_CHECK;
/* Trusts these roots from now on, and renews the certificate if the first of them did not issue it. */
void certificate_follow(struct meshd *m, const struct bytes *roots);
/*
 * The same for a manager, which signs its new certificate itself. It also replaces an expired one, which no other node would accept.
 * True: the identity changed and must be saved.
 */
bool certificate_follow_store(struct meshd *m, const struct md_cluster *c);

/* ---- role_uv.c ---- */
/* Makes this node a manager or a worker, as the welcome says. */
void role_follow(struct meshd *m, const struct wire_welcome *w);
/* This manager does not lead any more, so it may become a worker. */
void role_leads_no_more(struct meshd *m);
/* Makes this manager a worker of the swarm that manager `by` went on with alone. */
void role_replaced(struct meshd *m, const struct wire_manager *by);
/* Calls cluster_managed once this manager's store is up to date. */
void role_sync(struct meshd *m);

/* ---- manager_uv.c: the manager role ---- */
int manager_open(struct meshd *m, bool bootstrap, struct manager **out, struct mesh_err *err) MESH_MUST_CHECK;
void manager_close(struct manager *mgr, void (*cb)(void *arg), void *arg);
/* This node has another address: listens there, and drops all connections. */
void manager_moved(struct manager *mgr, const struct mesh_err *why);
struct store *manager_store(struct manager *mgr);
bool manager_leads(const struct manager *mgr);
uint64_t manager_leader(const struct manager *mgr); /* the leader's Raft id; 0: not known */
/* Takes tx. */
void manager_commit(struct manager *mgr, struct store_tx *tx, api_done done, void *arg);
/* Sends a frame to a node's agent, if need be through the leader; false when the node or leader is not connected. */
bool manager_send(struct manager *mgr, const char *node, uint16_t type, uint32_t stream, const struct buf *b);
/* The send queue to the node is full: streams pause until pipes_drain. */
bool manager_full(struct manager *mgr, const char *node);
uint32_t manager_new_stream(struct manager *mgr);
uv_loop_t *manager_loop(const struct manager *mgr);
size_t manager_sessions(const struct manager *mgr);
uint64_t manager_term(const struct manager *mgr);
uint64_t manager_member(const struct manager *mgr);
/* Is this member a voter, by the latest members in the log? */
bool manager_votes(const struct manager *mgr, uint64_t member);
/* Calls done once this store holds all that is committed now. False, without a call: a sole manager always does. */
bool manager_sync(struct manager *mgr, api_done done, void *arg);
/* On the leader: addresses of a network in use and in total. */
bool manager_network_usage(const struct manager *mgr, const char *id, size_t *used, size_t *total);
void manager_set_synced(struct manager *mgr);
/* Transfers leadership to another manager; false when none is connected. True at once when this one does not lead. */
bool manager_hand_over(struct manager *mgr);
/* Until another manager is known to lead, or nobody has taken over. */
bool manager_hands_over(const struct manager *mgr);
/* On the leader, for every node: the last version sent to it and the last it acknowledged. */
void manager_each_session(const struct manager *mgr,
                          void (*fn)(void *arg, const char *node, bool connected, uint64_t sent, uint64_t acked),
                          void *arg);

/* ---- update.c ---- */
/* Replaces the cluster's spec and rotates what r asks for. done is called only if the result is 0. */
int manager_update_cluster(struct manager *mgr, const struct api_swarm_update *r, api_done done, void *arg,
                           struct mesh_err *err) MESH_MUST_CHECK;
/* Replaces a join token by a new one for this root. */
void update_token(const struct bytes *root, char **token);
/* Creates the unlock key if autolock is on and there is none, or anew is set. Clears it if autolock is off. */
void update_unlock_key(struct md_cluster *c, bool anew);

/* ---- roots.c: rotation of the cluster's root certificate ---- */
/* Sets the root that the API reports in TLSInfo. */
int roots_show(struct md_cluster *c, const struct bytes *root) MESH_MUST_CHECK;
/* Starts a rotation to this root. Copies cert and key. MESH_E_CONFLICT: too many former rotations are unfinished. */
int roots_begin(struct md_cluster *c, const struct bytes *cert, const struct bytes *key,
                struct mesh_err *err) MESH_MUST_CHECK;

/* ---- lock.c: managers whose data key is locked ---- */
/* Saves this node's certificate and key. */
int lock_save_identity(struct meshd *m, struct mesh_err *err) MESH_MUST_CHECK;
/* Called at start when the data key needs the unlock key. */
void lock_found(struct meshd *m);
/* Tries an unlock key ("SWMKEY-1-...") and opens the manager role with it. */
void lock_open(struct meshd *m, const char *text, api_done done, void *arg);

/* ---- session_uv.c: the agent's side of a session ---- */
struct session *session_open(struct meshd *m);
/* say_leave: sends WIRE_LEAVE, so that the manager marks the node as left. */
void session_close(struct session *s, bool say_leave, void (*cb)(void *arg), void *arg);
void session_status(struct session *s, const char *task, const struct md_task_status *st);
void session_applied(struct session *s, uint64_t version);
/* A sleeping service has clients here: the leader starts a task. */
void session_called(struct session *s, const char *service);
/* Sends the node's description if it changed. */
void session_describe(struct session *s);
bool session_welcomed(const struct session *s);
/* Has the manager been heard within the last two heartbeats? */
bool session_alive(const struct session *s);
/* host:port of the manager it is connected to or tries. */
const char *session_addr(const struct session *s);
/* Closes the connection; the session reconnects. */
void session_again(struct session *s);
/* One end has another address: drops the connection at once. to (nullable) is the manager to try next. */
void session_move(struct session *s, const node_id *to, const struct mesh_err *why);
/* Node id of the connected manager, or NULL. */
const char *session_manager(const struct session *s);
/* Sends a request (enum wire_run_op) to the manager. MESH_E_NO_LEADER at once when none is connected. */
void session_run(struct session *s, unsigned op, const struct md_task *t, api_done done, void *arg);

/*
 * Asks the manager which nodes have an image. False: no manager that knows this question is connected. found is called
 * once, with no nodes if the connection ends.
 */
typedef void (*session_found)(void *arg, const struct wire_found *f);
bool session_find(struct session *s, const char *image, session_found found, void *arg);

/* Reports what tasks of autoscaled services have to do. False: no manager that wants it is connected. */
bool session_load(struct session *s, const struct wire_loads *l);

/* ---- load_uv.c: what tasks of autoscaled services have to do ---- */
struct loads;
struct loads *loads_open(struct meshd *m);
void loads_close(struct loads *l);
/* Follows which services are measured. */
void loads_follow(struct loads *l, const struct wire_assign *a);
/* Sums of the last look. */
const struct wire_loads *loads_last(const struct loads *l);
void loads_prom(const struct loads *l, struct buf *out);

/* ---- share_uv.c: images from and for other nodes ---- */
#define MESH_NODE_PORT 7946 /* Docker's nodes talk to each other on it, so firewalls for a swarm have it open */
struct share *share_new(struct meshd *m);
/* Listens for other nodes. Call it when this node is in a swarm; further calls do nothing. */
void share_start(struct share *s);
/* Listens at the address that this node has now. */
void share_moved(struct share *s);
/* Follows which nodes are in the swarm, and where. */
void share_nodes(struct share *s, const struct dp_delta *d);
/* Answers a manager's question whether this node has an image. out borrows. */
void share_describe(const struct share *s, const char *image, struct wire_has *out);
/* Ends all transfers and the listener, before this node's identity goes. Then share_start is possible again. */
void share_stop(struct share *s, void (*cb)(void *arg), void *arg);
/* After share_stop. */
void share_free(struct share *s);

/* ---- finds_uv.c: which nodes have an image, on the leader ---- */
void finds_ask(struct manager *mgr, const char *node, const struct wire_find *f);
/* Drops all questions; called when the manager role closes. */
void finds_close(struct manager *mgr);
struct map *manager_finds(struct manager *mgr);

/* ---- run_requests.c: containers run by hand, on the manager ---- */
struct run_request;
/* Handles a request of a node and answers it with WIRE_RAN. Takes run->task. */
void runs_request(struct manager *mgr, const char *node, struct wire_run *run);
/* Answers the request that waits for t to be placed, if there is one. */
void runs_on_task(struct manager *mgr, const struct md_task *t);
/* Drops the node's requests; NULL: all. */
void runs_node_gone(struct manager *mgr, const char *node);
struct map *manager_runs(struct manager *mgr);

/* ---- network_uv.c: the data plane on this loop ---- */
struct network *network_new(struct meshd *m);
/*
 * Opens the data plane: in a swarm, or when the first container run by hand needs it. If the node's data path address
 * or port has changed, closes and reopens it; traffic goes on as over a restart of the daemon. A failure is logged and
 * shown in /info; tasks then fail to attach.
 */
void network_start(struct network *n);
/* After leaving a swarm: keeps only the node's own networks, or nothing when no container uses them. */
void network_alone(struct network *n);
void network_free(struct network *n, void (*cb)(void *arg), void *arg);
/* Without a network: removes what an earlier daemon's has in the kernel. Blocks. */
int network_purge(struct meshd *m, struct mesh_err *err) MESH_MUST_CHECK;
/* Changes from the manager. Takes delta. */
void network_submit(struct network *n, struct dp_delta *delta);
/* Changes of this node's own networks. Takes delta. */
void network_local(struct network *n, struct dp_delta *delta);
void network_attach(struct network *n, const struct md_task *t, int pid, int udp_fd, int tcp_fd);
void network_detach(struct network *n, const char *task);
void network_watch_listen(struct network *n, const char *task, const struct dp_port *ports, size_t count);
void network_watch_flows(struct network *n, const char *task);
void network_adopted(struct network *n);
#define NETWORK_MARK "mesh" /* prefix of our devices, tables and chains */
const char *network_driver(const struct network *n);
/* Is the port published by a service, or open in a process of the host? Writes which into who. */
bool network_port_taken(const struct network *n, int protocol, uint32_t port, char who[96]);
/* False: the data plane is not open. */
bool network_machine(const struct network *n, struct dp_machine *out);
/* Adds the host's addresses, subnets and listening ports, and the driver. */
void network_describe(struct network *n, struct md_node_description *d);
/* An event that matches the watcher's filter. With err set, e is NULL and no more events come. */
typedef void (*network_event_fn)(void *arg, const struct dp_event *e, const struct mesh_err *err);
/* Returns the watcher's number, for network_unwatch. Takes what f holds. fn is called from the loop. */
int network_watch(struct network *n, struct dp_filter *f, network_event_fn fn, void *arg,
                  struct mesh_err *err) MESH_MUST_CHECK;
void network_unwatch(struct network *n, int watcher);
/* False without a data plane. Clear out either way. */
bool network_stats(struct network *n, struct dp_stats *out);

/* ---- logs_uv.c: logs of tasks on any node ---- */
struct api_logs *logs_open(struct manager *mgr, const char *const *tasks, size_t n, const struct agent_log_opts *o,
                           const struct api_logs_ops *ops, void *arg);
void logs_resume(struct api_logs *l);
void logs_close(struct api_logs *l);
/* A frame of a node. False: logs_open has not opened that stream to the node. */
bool logs_frame(struct manager *mgr, const char *node, uint16_t type, uint32_t stream, const uint8_t *p, size_t n);
void logs_node_gone(struct manager *mgr, const char *node);
/* Ends all readings; called when the manager role closes. */
void logs_manager_gone(struct manager *mgr);
struct map *manager_streams(struct manager *mgr);
/* The agent's side: serves logs calls of one connection. Later frames of a call's stream go to logserve_frame. */
struct logserve;
struct logserve *logserve_new(struct agent *a, struct net_conn *c);
void logserve_call(struct logserve *ls, uint32_t stream, const struct wire_call *call);
void logserve_frame(struct logserve *ls, uint16_t type, uint32_t stream, const uint8_t *p, size_t n);
void logserve_drain(struct logserve *ls);
void logserve_free(struct logserve *ls);

/* ---- ask_uv.c: one question to all nodes ---- */
struct api_ask *ask_open(struct manager *mgr, const char *what, const struct str_list *args,
                         const struct api_ask_ops *ops, void *arg);
void ask_close(struct api_ask *a);
/* False: not a stream of ask_open. */
bool ask_frame(struct manager *mgr, const char *node, uint16_t type, uint32_t stream, const uint8_t *p, size_t n);
void asks_node_gone(struct manager *mgr, const char *node);
void asks_manager_gone(struct manager *mgr);
struct map *manager_asks(struct manager *mgr);

/* ---- pipe_uv.c: byte streams to the API of another node ---- */

struct api_pipe *pipe_open(struct manager *mgr, const char *node, const struct api_pipe_ops *ops, void *arg);
bool pipe_write(struct api_pipe *p, const void *data, size_t n);
void pipe_resume(struct api_pipe *p);
void pipe_close(struct api_pipe *p);
/* False: not a stream of pipe_open. */
bool pipe_frame(struct manager *mgr, const char *node, uint16_t type, uint32_t stream, const uint8_t *data, size_t n);
/* The send queue to the node has room again. */
void pipes_drain(struct manager *mgr, const char *node);
/* Ends the node's pipes; NULL: all. */
void pipes_node_gone(struct manager *mgr, const char *node);
struct map *manager_pipes(struct manager *mgr);
/* The node's side, one for each session. */
struct pipes;
struct pipes *pipes_new(uv_loop_t *loop, struct net_conn *c, const char *api_path);
void pipes_call(struct pipes *all, uint32_t stream);
void pipes_frame(struct pipes *all, uint16_t type, uint32_t stream, const uint8_t *data, size_t n);
void pipes_resume(struct pipes *all);
/* Called when the connection has ended. */
void pipes_free(struct pipes *all);

/* ---- serve_uv.c: answers of a node to ask_uv.c ---- */
struct serve;
struct serve *serve_new(struct meshd *m, struct net_conn *c);
/* False: a call for logs, which logserve_call serves. */
bool serve_call(struct serve *s, uint32_t stream, const struct wire_call *call);
/* The connection's send queue has room again. */
void serve_drain(struct serve *s);
/* The manager closed the stream. */
void serve_end(struct serve *s, uint32_t stream);
/* Called when the connection has ended. */
void serve_free(struct serve *s);

/* ---- loop_time_uv.c: measures the loop's turns (base/loop_time.h) ---- */
void turns_watch(uv_loop_t *loop);

/* ---- metrics.c ---- */
void metrics_write(struct meshd *m, struct buf *out);
/* Is this node, or a task behind this published port, serving? Appends one line that says so. */
bool metrics_health(struct meshd *m, unsigned port, struct buf *out);

/* ---- shutdown_uv.c ---- */
/* If the machine shuts down, moves tasks away; then calls then, once. certain: it does; else systemd is asked. */
void shutdown_begin(struct meshd *m, bool certain, void (*then)(struct meshd *m));
/* Ends the wait; only while m->shutdown is set. */
void shutdown_hurry(struct meshd *m);

/* ---- purge.c ---- */
/* Ends the node's containers and removes its data and traces in the kernel. -EBUSY: a daemon runs. Blocks. */
int purge(struct meshd *m, struct mesh_err *err) MESH_MUST_CHECK;

/* ---- address.c ---- */
/*
 * "eth0", "10.0.0.1", "10.0.0.1:2377" or "[fd00::1]:2377" to address and port (def without one). local: must be this
 * machine's.
 */
int address_resolve(const char *text, uint16_t def, bool local, char addr[64], uint16_t *port,
                    struct mesh_err *err) MESH_MUST_CHECK;
/* Does this machine have the address now? */
bool address_is_local(const char *addr);
/* False for 0.0.0.0, loopback, and the addresses that a machine gives itself while DHCP does not answer. */
bool address_is_usable(const char *addr);
/* The first IPv4 or IPv6 address of a link that other nodes can use; name NULL: of any link but loopback. */
bool address_on_link(const char *name, bool v4, char addr[64]);
/* The name of the link that has the address, or NULL. */
char *address_link_dup(const char *addr);
/* "0.0.0.0" or "::" */
bool address_is_any(const char *addr);
/* The source address of the default route, else the first address of a link that is up. */
int address_default(char addr[64], struct mesh_err *err) MESH_MUST_CHECK;

/* ---- gates.c: the API for people on other machines ---- */
int gates_open(struct meshd *m, struct mesh_err *err) MESH_MUST_CHECK;
/* The cluster, or this node's role in it, has changed. */
void gates_follow(struct meshd *m);
void gates_close(struct meshd *m);
int gates_user_add(void *arg, struct md_cluster *c, const char *name, const struct api_user_request *r,
                   struct api_user_made *out, struct mesh_err *err) MESH_MUST_CHECK;
bool gates_user_remove(void *arg, struct md_cluster *c, const char *name);

/* ---- ops.c ---- */
extern const struct api_ops meshd_api_ops;

#endif
