/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what a node's resolver has seen: the results of each service's lookups, and whether each upstream server answers.
 * Pure: times are ages in ns, so that the node's clock does not matter.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/schema.h"

#define NAME_SERVERS_MAX 3 /* The C library takes no more. */

enum lookup_result {
	LOOKUP_CLUSTER, /* The cluster has the name. */
	LOOKUP_FOUND,   /* An upstream server has it. */
	LOOKUP_UNKNOWN, /* The name does not exist. */
	LOOKUP_FAILED,  /* No server has answered, or the last one with an error. */
	LOOKUP_RESULT_MAX
};

struct name_server {
	char *address;
	uint64_t answers, losses; /* A loss is a question without an answer. */
	int64_t needed_ns;        /* A task has looked up an outside host so long ago. It is 0 if none has. */
	int64_t silent_ns;        /* It has left questions and probes unanswered for so long. It is 0 if it answers. */
};
struct name_servers {
	struct name_server *v;
	size_t n;
};

struct service_lookups {
	char *id;   /* It is that of a service, or of a standalone container. */
	char *name; /* It is NULL if the node has no container of it. */
	uint64_t cluster, found, unknown, failed;
	struct name_servers servers; /* These are those of its "dns". Without any it uses the node's. */
	/* The rest is about lookups of outside hosts since the last one that a server has answered properly. */
	uint64_t failed_in_row;
	int64_t failing_ns, failed_ns; /* These are the ages of the first and the last. */
	char *server;                  /* It was asked last. */
	uint32_t rcode;                /* It is 0 if that has not answered. */
};

struct node_lookups {
	struct name_servers servers;
	SCH_LIST(struct service_lookups) services;
};
extern const struct schema service_lookups_schema, node_lookups_schema;

/* Does the server not answer, and was it needed lately? */
bool name_server_is_silent(const struct name_server *s);
/* Returns the first silent one, or NULL. */
const struct name_server *name_servers_silent(const struct name_servers *all);
/* Have the last lookups of outside hosts all failed, lately? */
bool lookups_fail(const struct service_lookups *l);
/* Appends the Prometheus text. */
void lookups_prom(const struct node_lookups *all, struct buf *out);
