/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what the files of the resolver share. Each calls only those declared above it: io.c (sockets), answer.c (answers
 *       from zones and cache), held.c (answers that wait for the daemon), forward.c (questions to upstream resolvers),
 *       orders.c (the daemon's messages), conn.c (clients that ask over TCP), main.c (the loop).
 */
#pragma once

#include <netinet/in.h>

#include "base/core/buf.h"
#include "base/core/map.h"
#include "base/os/clock.h"
#include "dataplane/parts/dns/cache.h"
#include "dataplane/parts/dns/messages.h"

#define BATCHES_MAX 8 /* requests for sockets that the daemon has not answered yet */

/* What an epoll event is about: every source starts with its kind. */
enum src_kind { SRC_ORDERS, SRC_UDP, SRC_LISTEN, SRC_CONN, SRC_FWD };
struct src {
	enum src_kind kind;
	int fd;
};

struct task {
	struct src udp, tcp; /* fd -1: closed */
	task_id id;
	uint64_t serial;
	struct dns_servers own;
	service_id service; /* the names of its stack go first */
	struct map links;   /* alias -> name, for this task alone */
	network_id *networks;
	size_t n_networks;
	struct dns_zone **zones; /* of those networks that have one */
	size_t n_zones;
	size_t n_conns, n_forwards;
	bool holds;                         /* as in dns_order_task */
	struct held *held_head, *held_tail; /* oldest first */
	size_t held_bytes;
	bool dead; /* its sockets are closed, and it is freed after this round of events */
	struct task *next;
};

struct conn {
	struct src src;
	struct task *task;
	int64_t deadline;
	struct buf in, out;
	bool closing; /* freed after this round of events */
	struct conn *prev, *next;
};

/* One question that an upstream resolver is asked. */
struct fwd {
	struct src src;
	struct task *task;
	struct conn *conn;         /* NULL: the client asked over UDP */
	struct sockaddr_in client; /* then its address */
	struct dns_query q;
	uint8_t msg[DNS_ASK_MAX]; /* as it is asked; its question is the client's, letter by letter */
	size_t len;
	bool edns; /* with an OPT record of ours */
	struct dns_servers servers;
	struct fwd **awaits; /* its place in a batch, until the daemon has sent the socket */
	unsigned tries;
	uint16_t id; /* of this try */
	int64_t deadline;
	size_t sent;   /* over TCP, of 2 + len */
	struct buf in; /* over TCP */
	bool closing;
	struct fwd *prev, *next;
};

struct resolver {
	int epfd;
	struct src orders;
	struct dns_shared *shared;
	uint64_t version; /* of the orders that it has applied */
	uint64_t nonce;   /* that the daemon waits for; 0: none */
	bool ended;       /* the daemon has closed the channel */
	struct map zones; /* network id -> struct dns_zone, mapped */
	struct map tasks; /* id -> struct task */
	struct task *graves;
	struct map woken;             /* service id -> when it was last added to wakes */
	struct VEC(service_id) wakes; /* that the daemon has not heard yet */
	struct conn *conns;
	struct fwd *fwd_head, *fwd_tail; /* in the order of their deadlines: all tries last equally long */
	struct fwd *unasked;             /* the daemon has not heard of this try and those after it */
	size_t n_forwards;
	struct fwd *batches[BATCHES_MAX][DNS_ASKS_MAX]; /* a ring; NULL: the try has ended */
	unsigned batches_sent, batches_done;
	struct VEC(struct task *) holding; /* the tasks with held answers, which take turns */
	bool granting;                     /* the daemon has a request for a grant */
	struct task *grantee;              /* whose first answer it is for; NULL: that task has gone */
	struct dns_cache *cache;
	struct mesh_rng rng;
	struct dns_servers host;
	unsigned rot;
};

/* Only this process writes a counter, so it needs no locked instruction. */
static inline void dns_count(struct resolver *s, enum dns_counter which)
{
	_Atomic uint64_t *c = &s->shared->counters[which];
	atomic_store_explicit(c, atomic_load_explicit(c, memory_order_relaxed) + 1, memory_order_relaxed);
}

static inline const struct dns_servers *dns_servers_of(const struct resolver *s, const struct task *t)
{
	return t->own.n ? &t->own : &s->host;
}

/* ---- io.c */

void dns_watch(struct resolver *s, struct src *src, uint32_t events, int op);
void dns_src_close(struct resolver *s, struct src *src);
/* Sends an answer, now or as the client reads. */
void dns_conn_send(struct resolver *s, struct conn *c, const uint8_t *msg, size_t n);
void dns_conn_flush(struct resolver *s, struct conn *c);
/* The same over the connection c, or without one over UDP to client. */
void dns_send(struct resolver *s, struct task *t, struct conn *c, const struct sockaddr_in *client, const uint8_t *msg,
              size_t n);
/* False: the channel has no room now. */
bool dns_request_send(const struct dns_request *r);

/* ---- answer.c */

/*
 * Writes the answer to out (limit bytes, over UDP the client's). V_FORWARD: upstream resolvers have to be asked;
 * V_DROP: there is no answer. V_HOLD: the answer has to leave by dns_send_granted.
 */
enum dns_verdict { V_DROP, V_ANSWER, V_HOLD, V_FORWARD };
enum dns_verdict dns_handle(struct resolver *s, struct task *t, const uint8_t *msg, size_t n, struct dns_query *q,
                            size_t limit, bool tcp, uint8_t *out, size_t *out_len, int64_t now);
/* Keeps the table of unresolved names up to date. answer: has a header at least. */
void dns_note_answer(struct resolver *s, const struct task *t, const struct dns_query *q, const uint8_t *answer,
                     int64_t now);
/* Remembers the name of each address in an answer of an upstream resolver or the cache. */
void dns_note_addresses(struct resolver *s, const struct task *t, const struct dns_query *q, const uint8_t *answer,
                        size_t n, int64_t now);
/* The answer of an upstream resolver or the cache to a client that asked over UDP: cut, in tmp, when it is too long. */
size_t dns_fit_udp(const struct dns_query *q, const uint8_t *client_msg, const uint8_t **msg, size_t n, uint8_t *tmp);

/* ---- held.c */

/* As dns_send, for an answer of an upstream resolver or the cache. If the task holds, the daemon gets its addresses first. */
void dns_send_granted(struct resolver *s, struct task *t, struct conn *c, const struct sockaddr_in *client,
                      const struct dns_query *q, const uint8_t *msg, size_t n);
/* Asks the daemon for the next grant. False: the channel has no room now. */
bool dns_held_ask(struct resolver *s);
void dns_held_take_granted(struct resolver *s);
void dns_held_drop_task(struct resolver *s, struct task *t);
void dns_held_drop_conn(struct conn *c);

/* ---- forward.c */

/*
 * Sends a query to an upstream resolver. c: the connection, if the client asked over TCP; client: its address, if it
 * asked over UDP. The question is copied from msg, the client's message.
 */
void dns_fwd_start(struct resolver *s, struct task *t, struct conn *c, const struct sockaddr_in *client,
                   const uint8_t *msg, const struct dns_query *q, int64_t now);
/* Asks the daemon for the sockets of new tries. False: the channel has no room now. */
bool dns_fwd_ask(struct resolver *s);
/* Takes the daemon's answer to the oldest of those requests. */
void dns_fwd_take_sockets(struct resolver *s, uint32_t opened, const int *fds, int64_t now);
void dns_fwd_on_event(struct resolver *s, struct fwd *f, uint32_t events, int64_t now);
/* Asks the next resolver for each query that was not answered in time. */
void dns_fwd_expire(struct resolver *s, int64_t now);
void dns_fwd_free(struct resolver *s, struct fwd *f);

/* ---- orders.c */

void dns_orders_on_event(struct resolver *s, int64_t now);
/* Waits for every change that the daemon has made so far, and applies it. A task may be dead afterwards. */
void dns_orders_catch_up(struct resolver *s, int64_t now);
void dns_task_free(struct task *t);

/* ---- conn.c */

void dns_conn_accept(struct resolver *s, struct task *t, int64_t now);
void dns_conn_on_event(struct resolver *s, struct conn *c, uint32_t events, int64_t now);
void dns_conn_free(struct resolver *s, struct conn *c);
