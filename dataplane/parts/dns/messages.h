/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the daemon (server.h), the resolver (resolver/main.h) and the opener (opener/main.h) tell each other, and
 *         the memory that the first two map. Pure.
 * Format: these structs as they are, because the programs are of one build. Only struct dns_memory goes to another one.
 * Trust:  the others use nothing of the resolver's before a function here has checked it.
 */
#pragma once

#include <stdatomic.h>

#include "base/os/channel.h"
#include "dataplane/parts/dns/asked.h"
#include "dataplane/parts/dns/dns.h"
#include "dataplane/parts/dns/unknown.h"
#include "dataplane/parts/dns/tally.h"
#include "dataplane/parts/dns/targets.h"
#include "dataplane/parts/dns/upstream.h"

#define DNS_NETWORKS_MAX 128  /* of one task */
#define DNS_FORWARDS_MAX 4096 /* questions that wait for upstream resolvers, all tasks together */
#define DNS_ASKS_MAX CHANNEL_FDS_MAX

/* ---- shared memory ---- */

#define DNS_SHARED_FD (CHANNEL_FD + 1) /* The next daemon looks for it there. */

/* A resolver inherits this from that of the daemon before, if the layout is the same. */
#define DNS_MEMORY_LAYOUT 1
struct dns_memory {
	uint64_t layout;
	struct dns_asked asked;
	struct dns_targets targets;
};
static_assert(sizeof(struct dns_memory) == 8 + 8192 * 312 + 2048 * 552, "another layout needs another number");

enum dns_counter {
	DNS_N_QUERIES,
	DNS_N_ANSWERED,
	DNS_N_FORWARDED,
	DNS_N_CACHED,
	DNS_N_TIMEOUTS,
	DNS_N_FAILED,
	DNS_N_DROPPED,
	DNS_COUNTER_MAX
};
struct dns_shared {
	struct dns_memory memory;
	/* The daemon only writes this. The resolver answers no question before it has had DNS_ORDER_VERSION with it. */
	_Atomic uint64_t version;
	_Atomic uint64_t counters[DNS_COUNTER_MAX];
	struct dns_unknowns unknown;
	struct dns_tallies tallies;
};

/*
 * Copies the entries that have a printable name and a task that is_known accepts. The resolver may write meanwhile, so
 * a name that it is replacing can be cut.
 */
void dns_unknowns_copy(const struct dns_unknowns *shared, bool (*is_known)(void *arg, const task_id *task), void *arg,
                       int64_t now, struct dns_unknowns *out);

/* ---- orders ---- */

/* Upstream servers. The resolver does not get their addresses. */
struct dns_servers {
	uint64_t scope; /* keeps cached answers of different resolvers apart */
	uint64_t n;
	uint64_t timeout_s;               /* as in dns_upstreams */
	uint64_t keys[DNS_UPSTREAMS_MAX]; /* of their tallies */
	uint64_t
		forward; /* They are those of the dns_opener_forward with this id. It is 0 for those of a node or task. */
};
struct dns_order_host {
	struct dns_servers servers;
	bool stays; /* The resolver goes on when the daemon has ended. */
};
/* A file with the zone comes along. */
struct dns_order_zone {
	network_id network;
	uint32_t size; /* 0: the network has no zone any more */
};
/* The UDP and the TCP socket come along, a pidfd if has_process says so, and a file with the links: alias, NUL, name, NUL. */
struct dns_order_task {
	task_id id;
	service_id service;
	uint32_t links_size;
	uint64_t serial;            /* a task with this id and another serial has gone; 0: no other takes its place */
	struct dns_servers servers; /* none: the host's */
	uint64_t key;               /* of its tally */
	bool has_process;           /* Without a daemon it is served while that process lives. */
	bool holds;                 /* its answers with addresses wait for DNS_ORDER_GRANTED */
	bool internal;              /* All its networks count as internal ones. */
	bool peer;                  /* as in dns_task */
	uint32_t n_networks;
	network_id networks[DNS_NETWORKS_MAX];
};
enum dns_order_kind {
	DNS_ORDER_HOST = 1,
	DNS_ORDER_ZONE,
	DNS_ORDER_TASK,
	DNS_ORDER_VERSION,
	DNS_ORDER_ECHO, /* the resolver returns the nonce when it has closed the sockets of the tasks that have gone */
	DNS_ORDER_INHERIT, /* a file with the struct dns_memory of an earlier resolver comes along */
	DNS_ORDER_GRANTED, /* answers DNS_REQUEST_GRANT; no other is sent before */
	DNS_ORDER_TABLE,   /* A file with a struct dns_table comes along, unless table_size is 0. */
};
struct dns_order {
	enum dns_order_kind kind;
	union {
		struct dns_order_host host;
		struct dns_order_zone zone;
		struct dns_order_task task;
		uint64_t version, nonce, table_size;
	};
};
size_t dns_order_size(const struct dns_order *o);

/* ---- requests ---- */

/* A daemon that only restarts is back by then, and grants the addresses of the answers that are held meanwhile. */
#define DNS_RESTART_NS (1500 * NS_PER_MS)

/* Addresses that a task is about to be given for a name. The daemon decides which of them it may call. */
#define DNS_GRANT_MAX 64
struct dns_grant {
	task_id task;
	char name[DNS_NAME_SIZE];
	uint16_t n;
	struct ip_addr addrs[DNS_GRANT_MAX];
};
enum dns_request_kind : uint32_t { DNS_REQUEST_ECHO = 1, DNS_REQUEST_WAKE, DNS_REQUEST_GRANT };
struct dns_request {
	enum dns_request_kind kind;
	union {
		uint64_t nonce;
		service_id service;
		struct dns_grant grant;
	};
};
/* 0: it is no request. */
size_t dns_request_size(const struct dns_request *r);
/* Are the first n bytes at r a request, with all ids terminated and all numbers in range? */
bool dns_request_is_valid(const struct dns_request *r, size_t n);

/* ---- the opener ---- */

#define DNS_OPENER_FD (CHANNEL_FD + 2)   /* In the resolver, this channel leads to the opener. */
#define DNS_RESOLVER_FD (CHANNEL_FD + 1) /* This is its other end. */

/* One try. Over UDP the opener sends the question, and the socket that it returns can only receive. */
struct dns_ask {
	uint64_t forward; /* as in dns_servers */
	task_id task;     /* It is empty if the node asks. */
	uint8_t server;   /* It is an index. */
	uint8_t tcp;
	uint8_t internal; /* The task has only internal networks, so the node must not ask for it. */
	uint16_t len;
	uint8_t question[DNS_ASK_MAX];
};
/* The resolver sends up to DNS_ASKS_MAX asks. The answer is a uint32_t with a bit for each whose socket comes along. */
bool dns_asks_are_valid(const struct dns_ask *asks, size_t bytes);

/* The servers of a forwarded domain. Other servers get another id, so no late ask goes to those of another domain. */
struct dns_opener_forward {
	uint64_t id;
	struct dns_upstreams servers;
};
struct dns_opener_forwards VEC(struct dns_opener_forward);

enum dns_opener_order_kind { DNS_OPENER_HOST = 1, DNS_OPENER_TASK, DNS_OPENER_ECHO, DNS_OPENER_FORWARDS };
/*
 * The network namespace of a task comes along if it has servers of its own, or if a domain is forwarded. Another task is
 * forgotten. The forwards come in a file.
 */
struct dns_opener_order {
	enum dns_opener_order_kind kind;
	task_id task;
	struct dns_upstreams servers;
	bool restricted; /* A policy limits whom the task may call. */
	size_t n_forwards;
};
/* The opener tells the daemon these in one byte. */
enum dns_opener_news {
	DNS_OPENER_ALIVE = 1, /* answers DNS_OPENER_ECHO */
	DNS_OPENER_BUSY,      /* It has opened another DNS_FORWARDS_MAX sockets. */
	DNS_OPENER_MALFORMED, /* The resolver has broken the rules. */
};
