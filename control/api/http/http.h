/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    a request, and the ways to answer it: at once, later, as a stream, as a raw connection.
 * Life:    a handler is called once, when the request's body is complete, and must answer exactly once, now or later. A
 *          handler that answers later holds a reference (req_ref) and checks req_live first: the daemon may have
 *          answered 503 and closed meanwhile.
 * Loop:    everything runs on the API's loop. Only writing an uploaded archive to its temporary file blocks.
 * Errors:  req_fail turns a code and its text into {"message": ...} with the code's HTTP status.
 */
#pragma once

#include <microhttpd.h>
#include <uv.h>

#include "control/api/http/server.h"
#include "control/model/json.h"

#define API_VERSION "1.47"
#define API_MIN_VERSION "1.24"
#define API_MIN_MINOR 24
#define API_BODY_MAX (16u << 20) /* except with R_UPLOAD or R_BODY */

struct events;
struct execs;
struct listener;
struct req;

struct api {
	uv_loop_t *loop;
	const struct http_hooks *hooks;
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
	struct why_events *why;    /* NULL until a service has changed */
	struct str_list confirmed; /* These are the latest "NAME@DIGEST" that /distribution has given, oldest first. */
	bool closing;
	int handles; /* our uv handles that are not closed yet */
	void (*closed)(void *arg);
	void *closed_arg;
	unsigned long long requests; /* number answered, for /metrics */
};

/* The flags of a route go on in access/access.h and common/handler.h. */
enum {
	R_UPLOAD = 1 << 0, /* the body goes to a file, r->upload_path */
	R_BODY = 1 << 1,   /* the handler is called before the body and takes it in pieces: req_take_body */
};
typedef void api_handler(struct req *r);
struct route {
	const char *method, *pattern; /* "/services/{}/update"; {*} takes several segments */
	api_handler *fn;
	unsigned flags;
};

#define REQ_ARGS 2
/* What the server calls above itself. */
struct http_hooks {
	/* Sets r->route or answers, when the request's head is there. */
	void (*route)(struct req *r, const char *method, const char *url);
	/* Calls the handler, when the body is there. */
	api_handler *dispatch;
	/* As api_route_find, for handlers. */
	const struct route *(*find)(const char *method, const char *path, char *arg[REQ_ARGS], bool *known);
	/* Changes a JSON answer to a read-only user. */
	int (*mask)(struct buf *json, struct mesh_err *err);
	/* Frees events and execs, just before a is freed. */
	void (*release)(struct api *a);
	/* Closes the handles that belong to no request, when api_close begins. */
	void (*close)(struct api *a);
};
/* Starts the server of a, which has its loop and hooks. api_close frees a; after an error the caller does. */
[[nodiscard]] int api_server_open(struct api *a, const struct api_socket *at, struct mesh_err *err);

/* Takes a body in pieces, at the handler's speed; nothing of it is kept. */
struct body_ops {
	size_t (*data)(void *arg, const char *p,
	               size_t n); /* returns how much it took; after less than n, call req_body_more to go on */
	void (*end)(void *arg);   /* the body is complete */
	void (*gone)(void *arg);  /* the client left before the end of the body */
};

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
	char *user;  /* the name in the client's certificate, here or at that manager; may be NULL */
	char *stack; /* the request is limited to this stack; NULL: it is not */
	struct buf body;
	size_t body_bytes; /* received, also if dropped */
	json_t *json;      /* a large body, parsed before the handler is called; or else the error: */
	struct mesh_err json_err;
	const struct body_ops *taker; /* R_BODY: receives the body, until its end */
	void *taker_arg;
	bool had_taker;         /* until then the body waits, unless the request is answered */
	bool head;              /* the method is HEAD */
	struct str_map headers; /* extra headers of the answer */
	int upload_fd, upload_error;
	char *upload_path;
	bool dispatched, answered, suspended;
	unsigned status;
	struct MHD_Response *response;
	struct gone *gone;     /* of req_watch */
	struct hijack *hijack; /* answered with 101, but not open yet */
	void *data;            /* the handler's own */
	void (*data_free)(void *data);
	const struct schema *data_schema; /* of req_decode_data */
	void (*cancel)(void *job);        /* see req_own */
	void *job;
	struct str_list warnings;
};

/* ---- parse_uv.c ---- */

/* Parses a large body on a thread and then calls then. False: the body is small, and left to req_parse. */
bool api_parse_aside(struct req *r, void (*then)(struct req *r));
/* The body as JSON, borrowed from r; MESH_E_INVALID. */
[[nodiscard]] int req_parse(struct req *r, json_t **out, struct mesh_err *err);

/* Count our open uv handles; api_close waits until all are closed. */
void api_handle_opened(struct api *a);
void api_handle_closed(struct api *a);
/* Runs the HTTP library soon. It takes up a resumed connection only when it runs. */
void api_pump_soon(struct api *a);

/* ---- request ---- */

struct req *req_ref(struct req *r);
void req_unref(struct req *r);
/* Gives up a reference at the end of the scope: CLEAN_REQ struct req *r = arg; */
#define CLEAN_REQ __attribute__((cleanup(req_clean)))
void req_clean(struct req **r);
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
[[nodiscard]] int req_number(struct req *r, const char *key, int64_t def, int64_t *out, struct mesh_err *err);
/* A time of the query; 0 when absent. MESH_E_INVALID. */
[[nodiscard]] int req_time(struct req *r, const char *key, int64_t *out, struct mesh_err *err);
/* Decodes the body into obj. Unknown members go to r->warnings and the log. Nonzero: it has answered 400. */
[[nodiscard]] int req_decode(struct req *r, const struct schema *s, void *obj);
/* The same into a new object, which r owns as r->data. NULL: it has answered 400. */
void *req_decode_data(struct req *r, const struct schema *s);
/* The body as a JSON tree, {} when it is empty. NULL: it has answered 400. The caller calls json_decref. */
json_t *req_json(struct req *r);
/* For a handler with R_BODY: ops receives the body. A handler that answers without calling this drops it. */
void req_take_body(struct req *r, const struct body_ops *ops, void *arg);
void req_body_more(struct req *r);
void req_keep(struct req *r, void *data, void (*data_free)(void *));
/* r, which is live, owns a job: cancel is called if r ends first. The job calls this with NULL when it ends. */
void req_own(struct req *r, void (*cancel)(void *job), void *job);

/* ---- answers ---- */

/* Each takes ownership of the text, body or writer it is given. JSON for a read-only user passes hooks->mask. */
void req_reply(struct req *r, unsigned status, const char *type, struct buf *body);
void req_reply_json(struct req *r, unsigned status, struct jw *w);
void req_reply_close(struct req *r, unsigned status, struct jw *w); /* first closes what jw_begin has opened */
void req_reply_empty(struct req *r, unsigned status);
void req_reply_id(struct req *r, unsigned status, const char *key, const char *id);
void req_fail(struct req *r, int code, const struct mesh_err *err);
/* For the callback of an operation: answers with its error, if it has one. True: the client still waits. */
bool req_goes_on(struct req *r, int code, const struct mesh_err *err);
void req_error(struct req *r, unsigned status, const char *fmt, ...) MESH_PRINTF(3, 4);
/* An extra header of the coming answer; only between building and queueing, see ping. */
void req_answer(struct req *r, unsigned status, struct MHD_Response *response);
void api_response_headers(struct MHD_Response *response, const char *type);

/* ---- hangup_uv.c ---- */

/*
 * Calls fn once, when the client at fd has closed both directions. NULL: it cannot be watched; the next write will fail
 * instead.
 */
struct gone *gone_watch(struct api *a, int fd, void (*fn)(void *arg), void *arg);
/* No callback comes after it. g may be NULL. */
void gone_forget(struct gone *g);
/* The same for the client of a request, until the request is answered. */
void req_watch(struct req *r, void (*fn)(void *arg), void *arg);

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
