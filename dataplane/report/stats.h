/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the data plane of a node has counted, as plain objects with schemas: they go between nodes, into JSON
 *         and into Prometheus text. Pure.
 * Owner:  a struct dp_stats owns what it holds (sch_clear with dp_stats_schema).
 * Counts: since the programs were first loaded; a backend's since it got its place. They survive a restart of meshd.
 */
#pragma once

#include "base/core/buf.h"
#include "dataplane/state/state.h"

/* Of one backend, on this node. As struct abi_stats, bpf/abi.h. */
struct dp_counters {
	uint64_t packets_in, bytes_in, packets_out, bytes_out;                 /* published ports; in: to the task */
	uint64_t net_packets_in, net_bytes_in, net_packets_out, net_bytes_out; /* the rest on its network */
	uint64_t conns, failed;
	uint64_t opened, open_ns; /* completed handshakes, and how long they took together */
	uint64_t resets_task, resets_peer;
};

struct dp_backend_stats {
	task_id task;
	char *name; /* "web.1.<task id>" or the id */
	char *addr;
	node_id node;
	bool local; /* the task runs here */
	enum dp_backend_state state;
	uint32_t weight; /* as in dp_endpoint */
	struct dp_port_states ejected;
	struct dp_counters counters;
};
/* A published port and how many tasks serve it, anywhere. */
struct dp_port_stats {
	uint32_t port;
	int protocol;
	uint64_t serving;
	bool open; /* this node would serve a client now: a task takes it, or it wakes the service */
};
struct dp_service_stats {
	service_id id;
	char *name, *network;
	uint64_t refused; /* packets and sockets that found no serving task */
	SCH_LIST(struct dp_backend_stats) backends;
};
/* A counter of a family that differs by one label: a drop reason, an event. */
struct dp_count {
	char *id, *text;
	uint64_t n;
};
struct dp_table_stats {
	char *name;
	uint64_t used, max;
	uint64_t evicted; /* forgotten to make room, of tables that do that */
};
/* A table that is nearly full. */
struct dp_full_table {
	char *name;
	char *service; /* that has the most entries; NULL: not known */
};
/* Tells how full the tables are that refuse new entries when they have no room. */
#define DP_FILLS_MAX 12
#define DP_OWNER_MAX 64
struct dp_fill {
	const char *table; /* static */
	uint64_t used, max;
	struct ip_addr busiest;     /* a task of the service that has the most entries; none: not known */
	char service[DP_OWNER_MAX]; /* its name, while the table is nearly full; else "" */
};
static inline bool dp_is_nearly_full(const struct dp_fill *f)
{
	return f->max && f->used * 5 >= f->max * 4;
}
struct dp_fills {
	struct dp_fill v[DP_FILLS_MAX];
	size_t n;
};
/* A node that this one probes. */
struct dp_peer_stats {
	node_id node;
	char *hostname;
	bool silent;
	uint64_t rtt_ns; /* 0: it has never answered */
};
struct dp_stats {
	int64_t time;    /* ns since 1970 */
	char *driver;    /* "ebpf", "nft: why" */
	bool handshakes; /* false: this driver sees neither how a handshake ends nor how long it takes */
	bool taken_over; /* The kernel has had the whole wanted state since the start. */
	uint64_t version, tasks, passes, ops, failures;
	uint64_t sockets_closed; /* of tasks, because their peer is gone */
	SCH_LIST(struct dp_service_stats) services;
	SCH_LIST(struct dp_port_stats) ports;
	SCH_LIST(struct dp_count) drops;
	SCH_LIST(struct dp_count) events;
	SCH_LIST(struct dp_count) dns;
	SCH_LIST(struct dp_table_stats) tables;
	SCH_LIST(struct dp_full_table) nearly_full;
	SCH_LIST(struct dp_peer_stats) peers;
};
extern const struct schema dp_stats_schema;
/* Prometheus text of s, appended. */
void dp_stats_prom(const struct dp_stats *s, struct buf *out);
