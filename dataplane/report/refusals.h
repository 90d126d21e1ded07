/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  a node's summary of the packets that policies have refused, and the part of it that "meshctl drops --since"
 *        shows. Pure.
 * Room:  each caller has its own rows. A row that has to give way is added to its caller's left_out, and a caller that
 *        has to give way to that of the node, so no packet is forgotten before REFUSALS_KEPT_NS.
 * Owner: the structs own what they hold (sch_clear).
 * Times: wall times.
 */
#pragma once

#include "base/core/schema.h"
#include "base/os/clock.h"

#define REFUSALS_KEPT_NS (7 * 24 * 3600 * NS_PER_SEC)
#define REFUSALS_CALLERS_MAX 256
#define REFUSALS_ROWS_MAX 1024      /* of the node */
#define REFUSALS_CALLER_ROWS_MAX 64 /* of one caller */
#define REFUSALS_SPANS_MAX 26       /* each of the last 25 hours with refusals, and all before them */
#define REFUSALS_TEXT_MAX 255
#define REFUSALS_FILE_MAX (4u << 20)

/* Who was refused, where, and by which rule. Texts that are not known are NULL. */
struct refusal {
	char *service, *task, *task_id; /* the caller */
	char *from;                     /* its address */
	bool outside;                   /* it is a client of a published port */
	char *to_service, *to;          /* the called service and address */
	char *host;                     /* the name for which the caller was given that address */
	uint16_t port;
	char *protocol;
	char *reason, *rule; /* "allow_to", "mesh.allow.to of web" */
};
struct refusal_span {
	int64_t first, last;
	uint64_t packets;
};
/* A span for each hour of the clock, the oldest first. The oldest may stand for several hours. */
struct refusal_spans {
	struct refusal_span *v;
	size_t n;
};
struct refusal_row {
	struct refusal what; /* the task's id and the addresses of services are those of the last packet */
	struct refusal_spans spans;
};
/* The tasks of a service; or else the outside clients of one service, or the containers that call it. */
struct refusal_caller {
	struct refusal who; /* has only service, or outside and to_service */
	SCH_LIST(struct refusal_row) rows;
	struct refusal_spans left_out;
};
struct refusals {
	SCH_LIST(struct refusal_caller) callers;
	struct refusal_spans left_out;
};
extern const struct schema refusal_schema, refusals_schema;

/* Adds refused packets. If r has no address in to, they are left out for its caller; if r is NULL, for the node. */
void refusals_add(struct refusals *all, const struct refusal *r, struct refusal_span span);
/* Forgets what is older than REFUSALS_KEPT_NS. Returns whether there was any. */
bool refusals_expire(struct refusals *all, int64_t now);
/* Reads what sch_encode has written into out, which is zeroed. MESH_E_CORRUPT, also beyond a limit; out is empty then. */
[[nodiscard]] int refusals_decode(const void *p, size_t n, struct refusals *out);

/* ---- a window of time ---- */

struct refusal_sum {
	struct refusal what;
	struct refusal_span span; /* if first is before the window, some of the packets are too */
};
struct refusals_window {
	int64_t kept_since;
	SCH_LIST(struct refusal_sum) refusals;
	SCH_LIST(struct refusal_sum) left_out; /* what is as a caller's who, and empty for the node */
};
extern const struct schema refusals_window_schema;

/* Sums up the spans that reach into the time from since on. out is zeroed. */
void refusals_since(const struct refusals *all, int64_t since, int64_t now, struct refusals_window *out);
