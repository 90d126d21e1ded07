/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the real connections of "meshctl doctor", between manager and node: what a node is to open, as lines of text,
 *        and what became of it, as JSON records. Pure.
 * Owner: the schemas' objects own everything in them (sch_clear).
 */
#pragma once

#include "base/core/buf.h"
#include "base/net/ip_addr.h"
#include "base/core/schema.h"
#include "dataplane/dp.h"

/* Between tasks, the daemon itself listens in the called one. The resolver has this port on 127.0.0.11 alone. */
#define DOCTOR_TASK_PORT DP_DNS_PORT
#define DOCTOR_TASK_BYTES 16384 /* what it sends there: more than a packet of any link */
#define DOCTOR_WAIT_S 5         /* for one connection */
#define DOCTOR_ORDERS_MAX 1024  /* of one node */
#define DOCTOR_PROXY "@proxy"   /* in the place of a container: the proxy of the front door */

enum doctor_verb : int {
	DOCTOR_OPEN,   /* connects once */
	DOCTOR_INSIST, /* connects again after a refusal */
	DOCTOR_FETCH,  /* the same, and reads DOCTOR_TASK_BYTES */
	DOCTOR_LISTEN, /* sends DOCTOR_TASK_BYTES to whoever connects */
	DOCTOR_ASK,    /* asks the node's proxy for a route, again while it has none; has no address */
	DOCTOR_ECHO,   /* sends datagrams until one returns */
	DOCTOR_VERB_MAX
};
struct doctor_order {
	enum doctor_verb verb;
	uint32_t number;
	struct ip_addr address;
	uint16_t port;
	char container[65]; /* whose network namespace is used; "": the node's */
	const char *route;  /* of DOCTOR_ASK: "HOST/PATH/"; borrowed */
};
void doctor_order_format(const struct doctor_order *o, struct buf *out);
/* out borrows from text. MESH_E_INVALID. */
[[nodiscard]] int doctor_order_parse(const char *text, struct doctor_order *out);

enum doctor_end : int {
	DOCTOR_UNTRIED, /* also when the task has ended */
	DOCTOR_OPENED,
	DOCTOR_REFUSED,
	DOCTOR_SILENT,
	DOCTOR_STALLED, /* it was opened, but its bytes did not come, or were not acknowledged */
	DOCTOR_FAILED,  /* with another error */
	DOCTOR_END_MAX
};
extern const struct sch_enum doctor_end_names;
struct doctor_result {
	uint32_t number;
	enum doctor_end end;
	char *error; /* of DOCTOR_FAILED */
	char *local; /* the socket's own address, "10.0.0.1:40000" */
};
/* A TCP packet that the node's programs dropped or refused meanwhile. */
struct doctor_drop {
	char *from, *to, *reason, *text;
};
/* A node sends drops as they happen, and once all its results, with done. */
struct doctor_news {
	bool done;
	SCH_LIST(struct doctor_result) results;
	SCH_LIST(struct doctor_drop) drops;
};
#define DOCTOR_DROPS_MAX 256 /* of one node */
extern const struct schema doctor_news_schema;

/* Writes "10.0.0.1:80" or "[fd00::1]:80", as packet events have it. */
#define DOCTOR_PLACE_MAX (IP_ADDR_TEXT_MAX + 8)
const char *doctor_place(const struct ip_addr *ip, unsigned port, char out[DOCTOR_PLACE_MAX]);
