/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the daemon (server.h) and the resolver (resolver/main.h) tell each other: orders to the resolver, requests
 *         to the daemon, and memory that both map. Pure.
 * Format: these structs as they are, because both programs are of one build.
 * Trust:  the resolver believes the daemon. The daemon uses nothing of the resolver's before a function here has checked it.
 */
#pragma once

#include <stdatomic.h>

#include "base/os/channel.h"
#include "dataplane/parts/dns/asked.h"
#include "dataplane/parts/dns/dns.h"
#include "dataplane/parts/dns/unknown.h"

#define DNS_NETWORKS_MAX 128  /* of one task */
#define DNS_FORWARDS_MAX 4096 /* questions that wait for upstream resolvers, all tasks together */
#define DNS_ASKS_MAX CHANNEL_FDS_MAX

/* ---- shared memory ---- */

#define DNS_SHARED_FD (CHANNEL_FD + 1)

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
	/* The daemon only writes this. The resolver answers no question before it has had DNS_ORDER_VERSION with it. */
	_Atomic uint64_t version;
	_Atomic uint64_t counters[DNS_COUNTER_MAX];
	struct dns_unknowns unknown;
	struct dns_asked asked;
};

/*
 * Copies the entries that have a printable name and a task that is_known accepts. The resolver may write meanwhile, so
 * a name that it is replacing can be cut.
 */
void dns_unknowns_copy(const struct dns_unknowns *shared, bool (*is_known)(void *arg, const task_id *task), void *arg,
                       int64_t now, struct dns_unknowns *out);

/* ---- orders ---- */

/* Upstream resolvers. Only the daemon knows their addresses. */
struct dns_servers {
	uint64_t scope; /* keeps cached answers of different resolvers apart */
	uint64_t n;
};
/* A file with the zone comes along. */
struct dns_order_zone {
	network_id network;
	uint32_t size; /* 0: the network has no zone any more */
};
/* The UDP and the TCP socket come along, and a file with the links: alias, NUL, name, NUL. */
struct dns_order_task {
	task_id id;
	service_id service;
	uint32_t links_size;
	uint64_t serial;            /* a task with this id and another serial has gone; 0: no other takes its place */
	struct dns_servers servers; /* none: the host's */
	bool holds;                 /* its answers with addresses wait for DNS_ORDER_GRANTED */
	uint32_t n_networks;
	network_id networks[DNS_NETWORKS_MAX];
};
enum dns_order_kind {
	DNS_ORDER_HOST = 1,
	DNS_ORDER_ZONE,
	DNS_ORDER_TASK,
	DNS_ORDER_VERSION,
	DNS_ORDER_ECHO, /* the resolver returns the nonce when it has closed the sockets of the tasks that have gone */
	DNS_ORDER_SOCKETS, /* answers the oldest DNS_REQUEST_SOCKETS */
	DNS_ORDER_GRANTED, /* answers DNS_REQUEST_GRANT; no other is sent before */
};
struct dns_order {
	enum dns_order_kind kind;
	union {
		struct dns_servers host;
		struct dns_order_zone zone;
		struct dns_order_task task;
		uint64_t version, nonce;
		uint32_t opened; /* a bit for each ask whose socket comes along */
	};
};
size_t dns_order_size(const struct dns_order *o);

/* ---- requests ---- */

/* One try. Over UDP the daemon sends the question, and the socket that it returns can only receive. */
struct dns_ask {
	task_id task;
	uint8_t server; /* among the upstream resolvers of the task */
	uint8_t tcp;
	uint16_t len;
	uint8_t question[DNS_ASK_MAX];
};
/* Addresses that a task is about to be given for a name. The daemon decides which of them it may call. */
#define DNS_GRANT_MAX 64
struct dns_grant {
	task_id task;
	char name[DNS_NAME_SIZE];
	uint16_t n;
	struct ip_addr addrs[DNS_GRANT_MAX];
};
enum dns_request_kind { DNS_REQUEST_ECHO = 1, DNS_REQUEST_WAKE, DNS_REQUEST_SOCKETS, DNS_REQUEST_GRANT };
struct dns_request {
	uint32_t kind;
	uint32_t n; /* of asks */
	union {
		uint64_t nonce;
		service_id service;
		struct dns_grant grant;
		struct dns_ask asks[DNS_ASKS_MAX];
	};
};
/* 0: it is no request. */
size_t dns_request_size(const struct dns_request *r);
/* Are the first n bytes at r a request, with all ids terminated and all numbers in range? */
bool dns_request_is_valid(const struct dns_request *r, size_t n);
