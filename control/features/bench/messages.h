/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what a manager orders from the two nodes of a measurement, and what they report. Nothing of it is stored. Pure.
 * Call:  the only argument of BENCH_CALL is a bench_order in JSON. The receiver sends one bench_report when it listens,
 *        and serves until the call is cancelled. The sender sends one before each step and after the last, and ends the call.
 * Owner: the structs own what they hold (sch_clear).
 */
#pragma once

#include "base/core/id.h"
#include "base/core/schema.h"
#include "control/features/bench/helpers/protocol.h"

#define BENCH_CALL "bench"
#define BENCH_PORT 7947
#define BENCH_PORT_MIN 1024 /* mesh-bench is not root */
#define BENCH_PREFIX 29     /* of the overlay's subnet */

enum bench_path_kind { BENCH_BARE, BENCH_OVERLAY, BENCH_VIRTUAL_IP, BENCH_PATH_MAX };

/* Each figure is taken on all paths before the next, so that those which are compared are close in time. */
#define BENCH_STEPS (BENCH_MEASURE_MAX * BENCH_PATH_MAX)
static inline enum bench_path_kind bench_step_path(uint32_t step)
{
	return step % BENCH_PATH_MAX;
}

static inline enum bench_measure bench_step_measure(uint32_t step)
{
	return step / BENCH_PATH_MAX;
}

struct bench_order {
	bool sends;
	node_id peer;
	char *peer_addr; /* of a node behind NAT, the address that the managers see */
	char *subnet;    /* its first address */
	uint32_t port;
	char *token;
	bool skips_bare; /* the receiver cannot listen there */
};

/* What a node knows of its way to the other. */
struct bench_side {
	node_id node;
	char *hostname, *driver, *link;
	uint32_t mtu;       /* of the route to the other node; 0: it and its link are not known */
	uint32_t least_mtu; /* of the routes to all nodes, from which that of overlays follows */
	bool segments_tcp, segments_tunnels, merges, ignores_udp_ports; /* as in dp_card */
	bool cannot_segment_tcp, cannot_segment_tunnels, cannot_merge;  /* ethtool would not turn it on */
	uint32_t queues;
	bool behind_nat;            /* the manager adds this */
	bool relayed;               /* a third node passes its packets on, because of NAT */
	char *bulk_tcp, *fast_path; /* as in dp_host */
};

enum bench_way : int {
	BENCH_WAY_UNKNOWN,
	BENCH_WAY_LINK,
	BENCH_WAY_SHORTCUT,
	BENCH_WAY_TUNNEL,
	BENCH_WAY_DEVICE,
	BENCH_WAY_MAX
};
/* How a virtual IP becomes the address of a task. */
enum bench_translation : int { BENCH_UNTRANSLATED, BENCH_AT_CONNECT, BENCH_IN_PACKETS, BENCH_TRANSLATION_MAX };

struct bench_path {
	struct opt_u64 figures[BENCH_MEASURE_MAX]; /* in the units of bench_answer */
	enum bench_way way;
	enum bench_translation translation;
	uint32_t error;              /* the errno that has ended its measurement, or 0 */
	char *way_text, *error_text; /* the manager adds these */
};

struct bench_report {
	struct bench_side side;
	uint32_t step; /* the number of those that have ended */
	struct bench_path paths[BENCH_PATH_MAX];
};

/* A possible cause of a gap between the bare link and the overlay. */
struct bench_cause {
	char *code, *text, *mend;
};

struct bench_result {
	struct bench_side from, to;
	uint32_t port;
	struct bench_path paths[BENCH_PATH_MAX];
	bool gap;
	SCH_LIST(struct bench_cause) causes;
};

extern const struct schema bench_order_schema, bench_side_schema, bench_path_schema, bench_report_schema,
	bench_result_schema;

/* These check foreign bytes. out must be zeroed, and cleared also after an error. */
[[nodiscard]] int bench_order_parse(const char *json, struct bench_order *out, struct mesh_err *err);
[[nodiscard]] int bench_report_decode(const void *p, size_t n, struct bench_report *out);
