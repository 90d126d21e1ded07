/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what handlers need from the store, the agent and the cluster. control/meshd fills in struct api_ops.
 * Loop: all ops are called on the loop's thread. Asynchronous ones call the given done function exactly once, now or
 *       later, even if the client has left.
 */
#pragma once

#include "control/agent/agent.h"
#include "control/agent/task/log.h"
#include "control/image/images.h"
#include "control/manager/store/store.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/node.h"
#include "control/model/wire/wire.h"
#include "control/rpc/ask.h"

typedef void (*api_done)(void *arg, int code, const char *text, const struct mesh_err *err);
/* needs: borrowed; NULL: no manager has answered. */
typedef void (*api_needs_done)(void *arg, const struct wire_needs *needs);

struct api_init_request {
	char *listen_addr, *advertise_addr, *data_path_addr;
	uint32_t data_path_port, subnet_size;
	struct str_list default_addr_pool;
	bool force_new_cluster, autolock;
	bool accept_data_loss; /* force_new_cluster also on a manager that has lost some of its log */
	enum md_availability availability;
	struct md_cluster_spec spec;
};
struct api_join_request {
	char *listen_addr, *advertise_addr, *data_path_addr, *token;
	struct str_list remote_addrs;
	enum md_availability availability;
};
#define API_LOCKED                                                                                                     \
	"Swarm is encrypted and needs to be unlocked before it can be used. Please use \"docker swarm unlock\" to "    \
	"unlock it."
struct api_swarm_update {
	uint64_t version;
	bool rotate_worker_token, rotate_manager_token, rotate_unlock_key;
	struct md_cluster_spec spec;
};
struct api_local_state {   /* what this node knows about itself, for /info and /_ping */
	const char *state; /* "inactive", "pending", "active", "error", "locked" */
	const char *error;
	bool manager;    /* ControlAvailable */
	uint64_t leader; /* on managers: the Raft id of the one that leads; 0: not known */
	const char *node_id, *node_addr, *hostname;
	const char *epoch;                 /* of the swarm that it manages or is connected to; may be NULL or "" */
	const char *data_plane;            /* "ebpf", or "nft: " and the reason */
	enum cause driver_cause;           /* why it is nft */
	const char *driver_failure;        /* why the ebpf driver did not start, or "" */
	const struct str_map *labels;      /* of the engine; may be NULL */
	const struct md_resources *offers; /* generic resources; may be NULL */
	bool public_acme;                  /* the option of that name */
	const struct md_disk *disk;        /* NULL: it has room */
	struct {                           /* known managers: node id, "addr:2377" */
		struct {
			const char *node_id, *addr;
		} v[16];
		size_t n;
	} managers;
};

/* One line of a log that is sent to a client. */
struct api_log_line {
	int stream;
	int64_t time_ns;
	const char *node, *service, *task;
	const char *text; /* without its newline */
	size_t n;
	bool open;          /* the line has no newline */
	const char *chosen; /* see log_chosen; may be NULL */
	bool lost; /* it is a notice: the followed log has broken off with its connection, and can be opened again */
};
struct api_logs; /* one reading of logs from several nodes */
struct api_logs_ops {
	bool (*on_line)(void *arg, const struct api_log_line *l); /* false: pause until resumed */
	/* Called once, last, from the loop. The struct api_logs is freed then and must not be closed. */
	void (*on_end)(void *arg, int code, const struct mesh_err *err);
};

/* A connection to another node's own API, see api_ops.pipe_open. */
struct api_pipe;
struct api_pipe_ops {
	bool (*on_data)(void *arg, const uint8_t *p, size_t n); /* false: pause until pipe_resume */
	void (*on_room)(void *arg);                             /* after pipe_write returned false */
	/*
	 * Called once, last, unless pipe_close came first. The struct api_pipe is freed then. code 0: the node closed
	 * it normally.
	 */
	void (*on_end)(void *arg, int code, const struct mesh_err *err);
};

/* The swarm in a file, see api_ops.backup_open. */
struct api_backup;
struct api_backup_ops {
	bool (*on_data)(void *arg, const uint8_t *p, size_t n); /* false: enough for now, backup_resume goes on */
	/* Once, last, unless closed before: the struct api_backup is gone then. code 0: that was all. */
	void (*on_end)(void *arg, int code, const struct mesh_err *err);
};
/* And from one. */
struct api_restore;
struct api_restore_request {
	const char *passphrase, *advertise_addr, *listen_addr, *data_path_addr; /* addresses may be NULL */
	bool paused;        /* this node gets the availability "pause" */
	const char *backup; /* The state is that of the repository's backup of this name. It may be NULL. */
	bool drill;
};
struct api_restore_ops {
	void (*on_more)(void *arg); /* after restore_data took less than it was given */
	/* Once, last, unless closed before: the struct api_restore is gone then. node: what this one is called. */
	void (*on_done)(void *arg, int code, const char *node, const struct mesh_err *err);
};

/* A certificate for a user, see api_ops.user_add. */
struct api_user_request {
	struct bytes key; /* public key, SubjectPublicKeyInfo */
	bool read_only;
	int64_t valid_ns; /* 0: the default */
};
struct api_user_made {   /* freed by the caller */
	char *cert, *ca; /* PEM */
	char *host;      /* "tcp://10.0.0.1:2376", where this node listens; "": nowhere */
	int64_t expires_at;
};

struct usage;
struct api_ops {
	/* NULL when this node is not a manager. Call sync() first when a read must be fresh. */
	struct store *(*store)(void *arg);
	void (*local)(void *arg, struct api_local_state *out);
	struct agent *(*agent)(void *arg);
	/* Random ids for new objects. */
	struct mesh_rng *(*rng)(void *arg);
	/*
	 * Takes ownership of tx. done(arg, 0, NULL, NULL) once it is committed and applied; else
	 * MESH_E_OUT_OF_SEQUENCE, MESH_E_CONFLICT (a name is taken), MESH_E_NO_LEADER.
	 */
	void (*commit)(void *arg, struct store_tx *tx, api_done done, void *done_arg);
	/*
	 * Calls done once the store holds everything that any manager committed before this call; with a code when that
	 * cannot be found out. Returns false when the store is fresh already: done is not called then. NULL: the store
	 * is always fresh.
	 */
	bool (*sync)(void *arg, api_done done, void *done_arg);
	/*
	 * Which image has this name on another manager? done gets its id as text, or MESH_E_NOT_FOUND. NULL: there are
	 * no other nodes.
	 */
	void (*find_image)(void *arg, const char *name, api_done done, void *done_arg);
	/* Asks which images services need. False, without a call of done: this node is in no swarm. May be NULL. */
	bool (*needs)(void *arg, api_needs_done done, void *done_arg);
	/* Asks the leader for the successor of a volume or path. False, without done: no leader can be asked. May be NULL. */
	bool (*find_successor)(void *arg, const char *volume, void (*done)(void *arg, const struct wire_found *found),
	                       void *done_arg);
	/* Waits until the managers know this node's volumes, and it knows their users. False, without done: no swarm. */
	bool (*sync_volumes)(void *arg, void (*done)(void *arg, int code, const struct mesh_err *err), void *done_arg);
	/* done gets the node id as its text. */
	void (*swarm_init)(void *arg, const struct api_init_request *r, api_done done, void *done_arg);
	void (*swarm_join)(void *arg, const struct api_join_request *r, api_done done, void *done_arg);
	void (*swarm_leave)(void *arg, bool force, api_done done, void *done_arg);
	void (*swarm_update)(void *arg, const struct api_swarm_update *r, api_done done, void *done_arg);
	/* Logs of tasks on any node. tasks: task ids. */
	struct api_logs *(*logs_open)(void *arg, const char *const *tasks, size_t n, const struct agent_log_opts *o,
	                              const struct api_logs_ops *ops, void *ops_arg);
	void (*logs_resume)(struct api_logs *l);
	void (*logs_close)(struct api_logs *l); /* no callback comes after it */
	/*
	 * Is this port free for publishing on every node? MESH_E_IN_USE: "port 8080/tcp is already in use on node n2 by
	 * sshd". Ports of other services are the allocator's to check.
	 */
	int (*check_published)(void *arg, const struct md_port *p, struct mesh_err *err);
	/* Tells the leader that a service has a client, so that it wakes or stays awake. May be NULL. */
	void (*wake)(void *arg, const char *service);
	/* The secret of a stack's webhook, borrowed; NULL: it has none. May be NULL. */
	const char *(*webhook_secret)(void *arg, const char *stack);
	/* Asks the leader to poll the stack's repository. False: no leader is connected. */
	bool (*pushed)(void *arg, const char *stack);
	/* On the leader: have all live nodes acknowledged every change? May be NULL. */
	bool (*delivered)(void *arg);
	/* Prometheus text for /metrics. */
	void (*metrics)(void *arg, struct buf *out);
	/* As rpc_ask, on managers only. NULL: not supported. */
	struct rpc_ask *(*ask)(void *arg, const struct rpc_question *q, const struct rpc_ask_ops *ops, void *ops_arg);
	/*
	 * A connection to another node's API, on managers only. Returns NULL when the node has no session. pipe_write
	 * with n = 0 ends the input. It always takes all bytes; false asks the caller to wait for on_room.
	 */
	struct api_pipe *(*pipe_open)(void *arg, const char *node, const struct api_pipe_ops *ops, void *ops_arg);
	bool (*pipe_write)(struct api_pipe *p, const void *data, size_t n);
	void (*pipe_resume)(struct api_pipe *p);
	void (*pipe_close)(struct api_pipe *p);
	/* On managers only, after sync(): the store as it is at one index. No callback comes from within backup_open. */
	struct api_backup *(*backup_open)(void *arg, const char *passphrase, const struct api_backup_ops *ops,
	                                  void *ops_arg);
	void (*backup_resume)(struct api_backup *b);
	void (*backup_close)(struct api_backup *b);
	/*
	 * On a node that is in no swarm. restore_data says how much it took; on_done may come from within restore_data and
	 * restore_end, never from within restore_open.
	 */
	struct api_restore *(*restore_open)(void *arg, const struct api_restore_request *r,
	                                    const struct api_restore_ops *ops, void *ops_arg);
	size_t (*restore_data)(struct api_restore *r, const void *p, size_t n);
	void (*restore_end)(struct api_restore *r);
	void (*restore_close)(struct api_restore *r);
	/* The key as docker prints it ("SWMKEY-1-..."). May be NULL: not supported. */
	void (*swarm_unlock)(void *arg, const char *key, api_done done, void *done_arg);
	/* On managers: what nodes and services use. It is measured more often for a while. May be NULL, and return it. */
	const struct usage *(*usage)(void *arg);
	/* Enters a user in c and signs a certificate. */
	int (*user_add)(void *arg, struct md_cluster *c, const char *name, const struct api_user_request *r,
	                struct api_user_made *out, struct mesh_err *err);
	/* False: there is nobody of that name. */
	bool (*user_remove)(void *arg, struct md_cluster *c, const char *name);
	/* As users_dashboard_cert in control/net/users/users.h. May be NULL. */
	int (*dashboard_cert)(const struct md_cluster *c, const struct bytes *key, const struct str_list *names,
	                      int64_t now_ns, char **pem, struct mesh_err *err);
};
