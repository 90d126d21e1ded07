/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: shared by net_uv.c (connections), handshake_uv.c (their start) and listen_uv.c (listeners). Internal to control/net. */
#pragma once

#include "control/net/frame.h"
#include "control/net/net.h"
#include "control/net/preface.h"
#include "control/net/tls.h"
#include "control/net/tls_process.h"

#define CONN_ADDRS_MAX 4

/* Called once the peer's certificate is verified: fills ops and arg, or refuses with a code. */
typedef int (*conn_accept_fn)(struct net_listener *l, const struct net_peer *peer, const struct net_conn_ops **ops,
                              void **arg);
struct conn_owner_ops {
	conn_accept_fn accept;
	/* The proof of the first flight has held. It may be a recording. */
	void (*proved)(struct net_listener *l, struct net_conn *c);
	/* A connection has ended before accept returned 0 for it; err->code is 0 when the listener closed it. */
	void (*gone)(struct net_listener *l, struct net_conn *c, const struct mesh_err *err);
};

enum conn_state {
	CONN_RESOLVING,
	CONN_CONNECTING,
	CONN_HANDSHAKE,
	CONN_HELLO,
	CONN_OPEN,
	CONN_DRAINING,
	CONN_CLOSED,
};

/* docs/internals/identity.md explains the second call. */
enum conn_attempt {
	CONN_FIRST_CALL,  /* a node begins with a preface */
	CONN_SECOND_CALL, /* that got no answer, so the client has connected again and begun with plain TLS */
	CONN_INVITED,     /* the server has answered the second call with PREFACE_INVITATION */
};

struct net_conn {
	uv_loop_t *loop;
	uv_tcp_t tcp;
	uv_pipe_t pipe;      /* to the confined process */
	uv_stream_t *stream; /* tcp or pipe */
	uv_timer_t timer;
	uv_idle_t kick; /* calls read_frames and flush on the next turn of the loop */
	uv_getaddrinfo_t gai;
	uv_connect_t connect;
	uv_write_t write;
	uv_shutdown_t shut;
	unsigned busy; /* open handles and running requests */
	unsigned refs;

	enum conn_state state;
	bool server, paused, full, writing, shutting, notified, tcp_open;
	struct net_identity *id;
	unsigned trusted_in; /* generation of id at the last check of the peer's certificate */
	struct tls tls;
	struct preface preface;
	enum conn_attempt attempt;
	uint64_t progress_ms;        /* net_progress_ms */
	bool spared;                 /* a full listener does not close it */
	struct tls_process *process; /* NULL: TLS runs here */
	struct mesh_err process_err; /* why that has ended */
	struct bytes cert;           /* of the other end */
	struct frame_wr plain;       /* frames not yet encrypted */
	struct buf flight;           /* being written by uv_write */
	struct frame_rd frames;
	struct sockaddr_storage addrs[CONN_ADDRS_MAX];
	unsigned addrs_n, addr_next;
	uint16_t port;
	char expect[MESH_ID_LEN + 1];
	char target[280]; /* address as given, for messages */
	struct net_peer peer;
	struct mesh_err err;
	char *early;                   /* why the peer may only renew its certificate; NULL: it is valid */
	struct net_listener *listener; /* until accepted */
	const struct conn_owner_ops *owner;
	unsigned dead_ms; /* net_patience; 0: the default */
	const struct net_conn_ops *ops;
	void *arg;
};

/* ---- net_uv.c ---- */

/* Accepts one connection from the listening socket. */
[[nodiscard]] int conn_accept(uv_loop_t *loop, uv_stream_t *server, struct net_identity *id, struct net_listener *l,
                              const struct conn_owner_ops *owner, struct net_conn **out);
/* Closes at once, without telling the other end. */
void conn_abort(struct net_conn *c);
/* Closes because of an error found here, and sends the reason to the other end. */
void conn_refuse(struct net_conn *c, const struct mesh_err *why);
/* The other end or the network has closed the connection. An earlier error is kept. */
void conn_lost(struct net_conn *c, const struct mesh_err *why);
void conn_lost_uv(struct net_conn *c, int status);
/* Starts to read from c->stream. */
void conn_read(struct net_conn *c);
/* Handles what was read, and sends what is queued, in the next turn of the loop. */
void conn_kick(struct net_conn *c);
/* If this client's first call has got no preface, makes the second call and returns true. */
bool conn_call_again(struct net_conn *c);

/* ---- handshake_uv.c ---- */

/* TCP is connected. */
void conn_begin(struct net_conn *c);
/* Goes on with what has been read, until the state is CONN_HELLO. */
void conn_shake_hands(struct net_conn *c);
[[nodiscard]] int conn_take_hello(struct net_conn *c, const struct frame *f, struct mesh_err *err);
