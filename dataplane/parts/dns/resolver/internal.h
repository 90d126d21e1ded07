/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what the files of the resolver share. Each calls only those declared above it: io.c (sockets), notes.c (what it
 *       remembers of answers), servers.c (whom to ask), answer.c (answers from zones, records and cache), held.c (answers that wait for the daemon), health.c
 *       (which servers answer), pairs.c (the two questions for a host), forward.c (questions to those), orders.c (the daemon's messages), conn.c (clients that ask
 *       over TCP), main.c (the loop).
 */
#pragma once

#include <netinet/in.h>

#include "base/core/buf.h"
#include "base/core/map.h"
#include "base/os/clock.h"
#include "dataplane/parts/dns/cache.h"
#include "dataplane/parts/dns/messages.h"
#include "dataplane/parts/dns/chain.h"
#include "dataplane/parts/dns/table.h"

#define BATCHES_MAX 8 /* requests for sockets that the opener has not answered yet */

/* What an epoll event is about: every source starts with its kind. */
enum src_kind { SRC_ORDERS, SRC_OPENER, SRC_SIGNAL, SRC_PROCESS, SRC_UDP, SRC_LISTEN, SRC_CONN, SRC_FWD };
struct src {
	enum src_kind kind;
	int fd;
};

struct task {
	struct src udp, tcp; /* fd -1: closed */
	struct src process;  /* It is a pidfd, or -1. */
	task_id id;
	uint64_t serial, key;
	struct dns_servers own;
	service_id service; /* the names of its stack go first */
	struct map links;   /* alias -> name, for this task alone */
	struct map hosts;   /* host name or wildcard -> struct ip_addr, for this task alone */
	network_id *networks;
	size_t n_networks;
	struct dns_zone **zones; /* of those networks that have one */
	size_t n_zones;
	size_t n_conns, n_forwards;
	bool holds, internal, peer;         /* as in dns_order_task */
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

enum fwd_purpose {
	FWD_CLIENT,
	FWD_PROBE,     /* It shows whether its server answers. */
	FWD_HANDSHAKE, /* It shows whether the machine of its server answers a SYN. */
};

/* The upstream servers that a task asks for a name. */
struct way {
	struct dns_servers servers;
	struct {
		uint8_t index;  /* as in dns_ask */
		bool from_task; /* Otherwise the node asks it. */
	} to[DNS_UPSTREAMS_MAX];
};

/* A client's question for a record whose target is an outside name. */
struct record_question {
	struct dns_query q;
	uint8_t msg[DNS_ASK_MAX];
};

/* One question for the upstream servers. It has one try at a time. */
struct fwd {
	struct src src;
	struct task *task;
	enum fwd_purpose purpose;
	struct conn *conn;         /* NULL: the client asked over UDP */
	struct sockaddr_in client; /* then its address */
	struct dns_query q;
	uint8_t msg[DNS_ASK_MAX]; /* as it is asked; its question is the client's, letter by letter */
	size_t len;
	bool edns;                      /* with an OPT record of ours */
	struct record_question *record; /* If it is not NULL, q asks for its target. */
	struct way way;
	unsigned tries;
	unsigned declined;    /* So many servers have answered that they do not serve such a name. */
	bool left;            /* A try has had a socket. */
	struct buf truncated; /* This answer has come over UDP, and the try over TCP is for all of it. */
	bool closing;
	struct fwd *prev, *next;

	/* The rest is about the try. */
	struct fwd **awaits; /* its place in a batch, until the opener has sent the socket */
	unsigned server;
	bool tcp;
	bool awaits_pair; /* The try has failed, and the server's answer for the IPv4 addresses decides what follows. */
	uint16_t id;
	int64_t sent_at;
	int64_t due;   /* The question goes on to the next server then. */
	size_t sent;   /* over TCP, of 2 + len */
	struct buf in; /* over TCP */
};

#define GRANTED_MAX 4096
#define PAIRS_MAX 4096

struct resolver {
	int epfd;
	struct src orders, opener, signal; /* A channel whose other end has gone has the fd -1. */
	struct dns_shared *shared;
	uint64_t version;        /* of the orders that it has applied */
	uint64_t nonce;          /* that the daemon waits for; 0: none */
	bool stays;              /* as in dns_order_host */
	bool retired;            /* Another resolver has taken over, so this one reads no new questions. */
	int64_t release_at;      /* Without a daemon, held answers leave at this time. It is 0 afterwards. */
	struct map zones;        /* network id -> struct dns_zone, mapped */
	struct map tasks;        /* id -> struct task */
	struct dns_table *table; /* mapped; may be NULL */
	struct task *graves;
	struct map woken;             /* service id -> when it was last added to wakes */
	struct VEC(service_id) wakes; /* that the daemon has not heard yet */
	struct conn *conns;
	struct fwd *fwd_head, *fwd_tail; /* A new try goes to the end. */
	struct fwd *unasked;             /* the opener has not heard of this try and those after it */
	size_t n_forwards;
	struct fwd *batches[BATCHES_MAX][DNS_ASKS_MAX]; /* a ring; NULL: the try has ended */
	unsigned batches_sent, batches_done;
	struct VEC(struct task *) holding; /* the tasks with held answers, which take turns */
	bool granting;                     /* the daemon has a request for a grant */
	struct task *grantee;              /* whose first answer it is for; NULL: that task has gone */
	struct {
		uint64_t hash; /* of a service, a name and an address */
		int64_t at;
	} granted[GRANTED_MAX];
	struct {
		uint64_t hash; /* of a name, and of a server that has given IPv4 addresses for it */
		int64_t until;
	} pairs[PAIRS_MAX];
	struct dns_cache *cache;
	uint16_t ids[128]; /* The kernel has drawn these for the next tries. */
	size_t ids_left;
	struct dns_servers host;
	unsigned rot;
};

/* Only this process writes a counter, so it needs no locked instruction. */
static inline void dns_count(struct resolver *s, enum dns_counter which)
{
	_Atomic uint64_t *c = &s->shared->counters[which];
	atomic_store_explicit(c, atomic_load_explicit(c, memory_order_relaxed) + 1, memory_order_relaxed);
}

static inline bool dns_has_daemon(const struct resolver *s)
{
	return s->orders.fd >= 0;
}

static inline bool dns_task_is_on(const struct task *t, const network_id *network)
{
	for (size_t i = 0; i < t->n_networks; i++)
		if (ID_EQ(t->networks[i], *network))
			return true;
	return false;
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

/* ---- notes.c */

/* Only such a question shows a fault: working servers fail for AAAA, or for a name without a dot. */
bool dns_asks_outside_host(const struct dns_query *q);
/* Counts the result, and keeps the table of unresolved names up to date. answer has a header at least. */
enum dns_source { FROM_ZONE, FROM_UPSTREAM };
void dns_note_answer(struct resolver *s, const struct task *t, const struct dns_query *q, const uint8_t *answer,
                     enum dns_source source, int64_t now);
/* A forwarded question has ended with this code of the server that has this key. answered: the code is not ours. */
void dns_note_forwarded(struct resolver *s, const struct task *t, const struct dns_query *q, uint64_t server, int rcode,
                        bool answered, int64_t now);
/* Adds the host names as whose addresses those of the chain count. */
void dns_names_of_chain(const struct resolver *s, const struct task *t, const struct dns_chain *c, int64_t now,
                        struct str_list *out);
/* Remembers the names of the addresses and targets in an answer of an upstream server or the cache. */
void dns_note_addresses(struct resolver *s, const struct task *t, const struct dns_query *q, const uint8_t *answer,
                        size_t n, int64_t now);

/* ---- servers.c */

bool dns_only_internal(const struct task *t);
/* It has no servers if the task can reach none of those that have the name. */
struct way dns_way_of(const struct resolver *s, const struct task *t, const struct dns_query *q);

/* ---- answer.c */

/*
 * Writes the answer to out (limit bytes, over UDP the client's). V_FORWARD: upstream resolvers have to be asked;
 * V_DROP: there is no answer. V_HOLD: the answer has to leave by dns_send_granted.
 */
enum dns_verdict { V_DROP, V_ANSWER, V_HOLD, V_FORWARD };
enum dns_verdict dns_handle(struct resolver *s, struct task *t, const uint8_t *msg, size_t n, struct dns_query *q,
                            size_t limit, bool tcp, uint8_t *out, size_t *out_len, int64_t now);
/* Makes an answer of an upstream server or the cache one of limit bytes for the client's question. Returns its length. */
size_t dns_pass_on(const uint8_t *question, const struct dns_query *q, uint8_t *msg, size_t n, size_t limit);
/*
 * The same for an answer to asked, which is the query for the target of the client's record. The client gets the addresses
 * under the record's name.
 */
size_t dns_pass_on_addresses(const uint8_t *question, const struct dns_query *q, const struct dns_query *asked,
                             uint8_t *msg, size_t n, size_t limit);

/* ---- held.c */

/* As dns_send, for an answer of an upstream resolver or the cache. If the task holds, the daemon gets its addresses first. */
void dns_send_granted(struct resolver *s, struct task *t, struct conn *c, const struct sockaddr_in *client,
                      const struct dns_query *q, const uint8_t *msg, size_t n);
/* Asks the daemon for the next grant. False: the channel has no room now. */
bool dns_held_ask(struct resolver *s);
void dns_held_take_granted(struct resolver *s);
/* Sends all held answers as they are. */
void dns_held_release(struct resolver *s);
void dns_held_drop_task(struct resolver *s, struct task *t);
void dns_held_drop_conn(struct conn *c);

/* ---- health.c */

struct dns_server_tally *dns_health(struct resolver *s, const struct dns_servers *all, unsigned server, int64_t now);
/* Returns how long a question of the task waits for a server that is not down. */
int64_t dns_health_whole_time(const struct resolver *s, const struct task *t);
/* Returns how long the try waits for its server. */
int64_t dns_health_patience(const struct resolver *s, const struct fwd *f);
/* Have all servers before that of the try been down for at least their whole time? */
bool dns_health_earlier_stay_down(const struct resolver *s, const struct fwd *f, int64_t now);
void dns_health_answered(struct resolver *s, const struct fwd *f, int64_t now);
/* Is a probe of the server due? Then the caller has to send one. */
bool dns_health_claim_check(struct dns_server_tally *h, int64_t now);

/* ---- pairs.c */

enum dns_pair {
	PAIR_NONE,
	PAIR_OPEN,     /* The task's question for the name's IPv4 addresses still waits for the same server. */
	PAIR_ANSWERED, /* That server has given such addresses. */
};
/* Call it when the try has got records, which are valid for so long. */
void dns_pair_note(struct resolver *s, const struct fwd *f, uint32_t ttl_s, int64_t now);
/* It is PAIR_NONE unless f asks for IPv6 addresses, and a later server would follow its try. */
enum dns_pair dns_pair_of(const struct resolver *s, const struct fwd *f, int64_t now);

/* ---- forward.c */

/*
 * Sends a query to an upstream resolver. c: the connection, if the client asked over TCP; client: its address, if it
 * asked over UDP. The question is copied from msg, the client's message.
 */
void dns_fwd_start(struct resolver *s, struct task *t, struct conn *c, const struct sockaddr_in *client,
                   const uint8_t *msg, const struct dns_query *q, int64_t now);
/* Asks the opener for the sockets of new tries. False: the channel has no room now. */
bool dns_fwd_ask(struct resolver *s, int64_t now);
/* Takes the opener's answers to those requests. */
void dns_fwd_take_sockets(struct resolver *s, int64_t now);
void dns_fwd_on_event(struct resolver *s, struct fwd *f, uint32_t events, int64_t now);
/* Returns when dns_fwd_expire has work, or INT64_MAX. */
int64_t dns_fwd_due(const struct resolver *s);
/* Asks the next server for each question that was not answered in time. */
void dns_fwd_expire(struct resolver *s, int64_t now);
void dns_fwd_free(struct resolver *s, struct fwd *f);

/* ---- orders.c */

void dns_orders_on_event(struct resolver *s, int64_t now);
/* Waits for every change that the daemon has made so far, and applies it. A task may be dead afterwards. */
void dns_orders_catch_up(struct resolver *s, int64_t now);
/* Closes the sockets of a task. It is freed after this round of events. */
void dns_task_bury(struct resolver *s, struct task *t);
void dns_task_free(struct task *t);

/* ---- conn.c */

void dns_conn_accept(struct resolver *s, struct task *t, int64_t now);
void dns_conn_on_event(struct resolver *s, struct conn *c, uint32_t events, int64_t now);
void dns_conn_free(struct resolver *s, struct conn *c);
