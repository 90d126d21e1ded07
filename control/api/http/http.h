/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    what the files of control/api share: the request, the ways to answer it (at once, later, as a stream, as a
 *          raw connection), the entries of the route table, committing changes.
 * Life:    a handler is called once, when the request's body is complete, and must answer exactly once, now or later. A
 *          handler that answers later holds a reference (req_ref) and checks req_live first: the daemon may have
 *          answered 503 and closed meanwhile.
 * Loop:    everything runs on the API's loop. Only writing an uploaded archive to its temporary file blocks.
 * Errors:  req_fail turns a code and its text into {"message": ...} with the code's HTTP status.
 */
#ifndef CONTROL_API_HTTP_HTTP_H
#define CONTROL_API_HTTP_HTTP_H

#include <microhttpd.h>
#include <uv.h>

#include "control/api/api.h"
#include "control/model/json.h"

#define API_VERSION "1.47"
#define API_MIN_VERSION "1.24"
#define API_MIN_MINOR 24
#define API_BODY_MAX (16u << 20) /* except with R_UPLOAD or R_BODY */
/* Names the read-only user of a relayed request. It only takes rights away, so anybody may send it. */
#define API_READ_ONLY_HEADER "X-Mesh-Read-Only"

struct events;
struct execs;
struct listener;

struct api {
	uv_loop_t *loop;
	const struct api_ops *ops;
	void *arg;
	struct listener *listener;
	struct MHD_Daemon *daemon;
	uv_poll_t poll;
	uv_timer_t timer;
	struct req *reqs;       /* all that are open */
	struct stream *streams; /* streaming answers */
	struct hijack *hijacks; /* raw connections */
	struct events *events;
	struct execs *execs;
	bool closing;
	int handles; /* our uv handles that are not closed yet */
	void (*closed)(void *arg);
	void *closed_arg;
	unsigned long long requests; /* number answered, for /metrics */
};

enum route_flag {
	R_MANAGER = 1 << 0, /* 503 unless this node is a manager; r->store is set */
	R_UPLOAD = 1 << 1,  /* the body goes to a file, r->upload_path */
	R_BODY = 1 << 2,    /* the handler is called before the body and takes it in pieces: req_take_body */
	R_FRESH = 1 << 3,   /* reads the store if this node has one: waits until it is fresh */
	R_TRY = 1
	        << 4, /* a change that depends on no other object: tried on the store as it is, refused only on a fresh one */
	R_READ_ONLY = 1 << 5, /* open to read-only users: it changes nothing, and gives no secret and no file */
	R_STARTED = 1 << 6,   /* waits while the container of its path is being made or started */
};
struct req;
struct route {
	const char *method, *pattern; /* "/services/{}/update"; {*} takes several segments */
	void (*fn)(struct req *r);
	unsigned flags;
};

/* Takes a body in pieces, at the handler's speed; nothing of it is kept. */
struct body_ops {
	size_t (*data)(void *arg, const char *p,
	               size_t n); /* returns how much it took; after less than n, call req_body_more to go on */
	void (*end)(void *arg);   /* the body is complete */
	void (*gone)(void *arg);  /* the client left before the end of the body */
};

#define REQ_ARGS 2
struct req {
	struct api *api; /* NULL once the API is closed */
	struct MHD_Connection *conn;
	struct req *next, *prev;
	unsigned refs;
	const struct route *route;
	char method[16];                 /* "GET" */
	char *path;                      /* decoded, without the version */
	char *arg[REQ_ARGS];             /* the text of each {} of the pattern */
	int minor;                       /* 41 for /v1.41; 0 without a version */
	struct store *store;             /* valid during the handler only */
	const struct api_client *client; /* NULL: it came through the unix socket */
	char *read_only_user;            /* who asks, here or at the manager that relays; NULL: it has all rights */
	struct buf body;
	size_t body_bytes; /* received, also if dropped */
	json_t *json;      /* a large body, parsed before the handler is called; or else the error: */
	struct mesh_err json_err;
	const struct body_ops *taker; /* R_BODY: receives the body, until its end */
	void *taker_arg;
	bool head;              /* the method is HEAD */
	struct str_map headers; /* extra headers of the answer */
	int upload_fd, upload_error;
	char *upload_path;
	bool dispatched, answered, suspended;
	unsigned status;
	struct MHD_Response *response;
	struct hijack *hijack; /* answered with 101, but not open yet */
	void *data;            /* the handler's own */
	void (*data_free)(void *data);
	struct str_list warnings;
};

/* ---- router.c ---- */

/* Splits "/v1.41/services/x" into version and path; *minor 0 without one. MESH_E_INVALID "client version ...". */
int api_path_split(const char *url, int *minor, const char **path, struct mesh_err *err) MESH_MUST_CHECK;
/*
 * The route for a method and path. arg: copies of its arguments, freed by the caller. *known: the path exists, perhaps
 * with another method.
 */
const struct route *api_route_find(const char *method, const char *path, char *arg[REQ_ARGS], bool *known);
/* The rows of the table; NULL after the last. */
const struct route *api_route_at(size_t i);
/* api_route finds the route when the request's head is there; api_dispatch calls the handler when the body is. */
void api_route(struct req *r, const char *method, const char *url);
void api_dispatch(struct req *r);

/* ---- users.c ---- */

/* Sets r->read_only_user. True: this client may not do that, and has been told. */
bool api_refuse_client(struct req *r);

/* ---- parse_uv.c ---- */

/* Parses a large body on a thread and then calls then. False: the body is small, and left to req_parse. */
bool api_parse_aside(struct req *r, void (*then)(struct req *r));
/* The body as JSON, borrowed from r; MESH_E_INVALID. */
int req_parse(struct req *r, json_t **out, struct mesh_err *err) MESH_MUST_CHECK;

/* Count our open uv handles; api_close waits until all are closed. */
void api_handle_opened(struct api *a);
void api_handle_closed(struct api *a);
/* Runs the HTTP library soon. It takes up a resumed connection only when it runs. */
void api_pump_soon(struct api *a);

/* ---- request ---- */

struct req *req_ref(struct req *r);
void req_unref(struct req *r);
/* Is the client still waiting for an answer? */
bool req_live(const struct req *r);
/* Decoded query parameter or NULL; header or NULL. Valid until answered. */
const char *req_query(struct req *r, const char *key);
const char *req_header(struct req *r, const char *key);
/* All values of a parameter that may be repeated. */
void req_query_all(struct req *r, const char *key, struct str_list *out);
/* In the engine's way: absent, "", 0, no, false and none are false. */
bool req_flag(struct req *r, const char *key);
/* A number of the query; def when absent. MESH_E_INVALID. */
int req_number(struct req *r, const char *key, int64_t def, int64_t *out, struct mesh_err *err) MESH_MUST_CHECK;
/* Decodes the body into obj. Unknown members go to r->warnings and the log. Nonzero: it has answered 400. */
int req_decode(struct req *r, const struct schema *s, void *obj) MESH_MUST_CHECK;
/* The body as a JSON tree, {} when it is empty. NULL: it has answered 400. The caller calls json_decref. */
json_t *req_json(struct req *r);
/* For a handler with R_BODY: ops receives the body. A handler that answers without calling this drops it. */
void req_take_body(struct req *r, const struct body_ops *ops, void *arg);
void req_body_more(struct req *r);
void req_keep(struct req *r, void *data, void (*data_free)(void *));

/* ---- answers ---- */

/* Each takes ownership of the text, body or writer it is given. JSON for a read-only user passes mask_json. */
void req_reply(struct req *r, unsigned status, const char *type, struct buf *body);
void req_reply_json(struct req *r, unsigned status, struct jw *w);
void req_reply_empty(struct req *r, unsigned status);
void req_reply_id(struct req *r, unsigned status, const char *key, const char *id);
void req_fail(struct req *r, int code, const struct mesh_err *err);
void req_error(struct req *r, unsigned status, const char *fmt, ...) MESH_PRINTF(3, 4);
/* An extra header of the coming answer; only between building and queueing, see ping. */
void req_answer(struct req *r, unsigned status, struct MHD_Response *response);
void api_response_headers(struct MHD_Response *response, const char *type);

/* ---- list_uv.c: objects of the store as a JSON list, written in pieces when it is long ---- */

struct list;
typedef void (*list_write_fn)(struct jw *w, const struct store *s, const void *obj, uint64_t how);
struct list *list_new(enum store_kind kind, list_write_fn write, uint64_t how);
void list_add(struct list *l, const void *obj);
void req_reply_list(struct req *r, struct list *l);

/* ---- hangup_uv.c ---- */

/*
 * Calls fn once, when the client at fd has closed both directions. NULL: it cannot be watched; the next write will fail
 * instead.
 */
struct gone *gone_watch(struct api *a, int fd, void (*fn)(void *arg), void *arg);
/* No callback comes after it. g may be NULL. */
void gone_forget(struct gone *g);

/* ---- stream_uv.c: a chunked answer of any length ---- */

struct stream_ops {
	void (*drained)(void *arg); /* there is room again after stream_write returned false; may be NULL */
	void (*closed)(void *arg);  /* once, last: all is sent, or the client has left */
};
struct stream *req_stream(struct req *r, unsigned status, const char *type, const struct stream_ops *ops, void *arg);
/* It always takes all bytes; false asks the caller to wait for drained. */
bool stream_write(struct stream *s, const void *p, size_t n);
void stream_end(struct stream *s);
/* Breaks the connection off, so that the client does not take a part for the whole answer. */
void stream_fail(struct stream *s);
void streams_fail(struct api *a);

/* ---- hijack_uv.c: the raw connection after 101 ---- */

struct hijack_ops {
	void (*open)(void *arg, struct hijack *h);
	void (*data)(void *arg, const uint8_t *p, size_t n); /* n = 0: the client has ended its input */
	void (*drained)(void *arg); /* there is room again after hijack_write returned false; may be NULL */
	void (*closed)(void *arg);  /* once, last */
};
/* headers: those of the 101, with Upgrade. False: the client did not ask for an upgrade; it has got a 400. */
bool req_hijack(struct req *r, const struct str_map *headers, const struct hijack_ops *ops, void *arg);
/* It always takes all bytes; false asks the caller to wait for drained. */
bool hijack_write(struct hijack *h, const void *p, size_t n);
/* hold: stops reading from the client until called with false. */
void hijack_hold(struct hijack *h, bool hold);
/* 1: the client has not yet read all that was sent; 0: it has; -1: its kind of socket does not tell. */
int hijack_unread(struct hijack *h);
/* Sends what is queued, then closes. */
void hijack_end(struct hijack *h);
/* The request has ended: closes the connection if it was never opened. */
void hijack_abandon(struct hijack *h);
void hijacks_close(struct api *a);

/* ---- changes to the store (change.c) ---- */

/* Puts changes into tx. Called again when another change came first. Nonzero: the request fails with this error. */
typedef int (*change_fn)(struct req *r, struct store_tx *tx, struct mesh_err *err);
void req_change(struct req *r, change_fn build, void (*finish)(struct req *r));
/* Words an error as the engine does: "rpc error: code = <grpc> desc = ...". Returns code. */
int api_rpc_fail(struct mesh_err *err, int code, const char *grpc, const char *fmt, ...) MESH_PRINTF(4, 5);
/* Compares ?version=N with the object's version. */
int api_check_version(struct req *r, const struct md_meta *meta, struct mesh_err *err) MESH_MUST_CHECK;
/* Finds the object that the request's first argument names. */
int api_find(struct req *r, enum store_kind k, const void **out, struct mesh_err *err) MESH_MUST_CHECK;
/* Sets the engine's error text for a node that is not a manager. */
int api_not_manager(struct api *a, struct mesh_err *err);
void api_new_id(struct api *a, char out[MESH_ID_LEN + 1]);
void api_new_hex(struct api *a, char out[65]);
void api_local(struct api *a, struct api_local_state *out);
/* NULL when this node has no agent. */
struct agent *api_agent(struct api *a);

/* ---- events.c, exec.c: state that outlives a request ---- */
struct events *events_new(struct api *a);
void events_free(struct events *e);
struct execs *execs_new(void);
void execs_free(struct execs *e);
/* Remembers that an exec is on another node; requests about it are forwarded there. */
void execs_elsewhere(struct execs *all, const char *id, const char *node);

/* ---- stats.c: one question to all nodes ---- */

/* Writes the whole answer. records: node id -> its JSON text; errors: node id -> why it has none. */
typedef void (*api_collected)(struct jw *w, const struct store *s, const struct map *records, const struct map *errors);
/* Asks all nodes (control/meshd/worker/serve_uv.c) and answers the request within two seconds. */
void api_collect(struct req *r, const char *what, const struct str_list *args, api_collected write);
/* Why the node has no record; NULL: it has one. */
const char *api_collect_error(const struct map *records, const struct map *errors, const char *node);

/* ---- policy.c ---- */

/* The rule that dropped the packet of an event of /_mesh/trace; NULL: none did. The caller frees it. */
char *api_policy_rule(const struct store *s, const json_t *event);

/* ---- forward.c: containers of other nodes, on a manager ---- */

/* Sends r to the API of another node, under path (not escaped), and answers with the reply. */
void forward_to(struct req *r, const char *node, const char *path);
/* If r's first argument names a container of another node, that node answers. False: it does not. */
bool forward_container(struct req *r);

/* ---- handlers ---- */
typedef void api_handler(struct req *r);
api_handler api_ping, api_version, api_info, api_df, api_auth, api_metrics, api_events, api_mesh_stats, api_mesh_trace,
	api_mesh_doctor, api_mesh_policy, api_mesh_policy_test, api_mesh_policy_seen, api_mesh_node,
	api_mesh_node_inspect, api_mesh_service_inspect, api_mesh_service_rebalance, api_swarm_inspect, api_swarm_init,
	api_swarm_join, api_swarm_leave, api_swarm_update, api_swarm_unlockkey, api_swarm_unlock, api_node_list,
	api_node_inspect, api_node_update, api_node_remove, api_service_list, api_service_inspect, api_service_create,
	api_service_update, api_service_remove, api_service_logs, api_task_list, api_task_inspect, api_task_logs,
	api_network_list, api_network_inspect, api_network_create, api_network_remove, api_network_prune,
	api_network_connect, api_network_disconnect, api_secret_list, api_secret_inspect, api_secret_create,
	api_secret_update, api_secret_remove, api_config_list, api_config_inspect, api_config_create, api_config_update,
	api_config_remove, api_container_list, api_container_inspect, api_container_inspect_link, api_container_logs,
	api_container_top, api_container_stats, api_container_kill, api_container_stop, api_container_start,
	api_container_restart, api_container_remove, api_container_wait, api_container_create, api_container_rename,
	api_container_resize, api_container_archive, api_container_archive_put, api_container_export,
	api_container_changes, api_container_attach, api_container_attach_ws, api_container_prune,
	api_container_unsupported, api_exec_create, api_exec_start, api_exec_resize, api_exec_inspect, api_image_list,
	api_image_inspect, api_image_history, api_image_create, api_image_load, api_image_import, api_image_save,
	api_image_push, api_commit, api_build, api_image_tag, api_image_remove, api_image_prune,
	api_distribution_inspect, api_volume_list, api_volume_inspect, api_volume_create, api_volume_remove,
	api_volume_prune;
api_handler api_build_prune, api_mesh_backup, api_mesh_restore, api_mesh_image_load;
api_handler api_mesh_user_list, api_mesh_user_add, api_mesh_user_remove;
api_handler api_plugin_list, api_container_pause, api_container_unpause, api_container_update;
api_handler api_no_search, api_no_buildkit, api_no_link, api_no_plugin; /* left out: docs/engine.md */

#endif
