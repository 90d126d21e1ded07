/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what a node's proxy should have, in HAProxy's terms: backends with servers, one map with all routes and rules,
 *        bans and certificates. Pure.
 * Trust: every text of the state is checked or encoded here. What fails is left out, and named in problem.
 * Owner: a struct door_want owns all of it; a zeroed one is empty.
 */
#pragma once

#include "base/net/ban.h"
#include "control/features/door/haproxy/text.h"
#include "control/model/routes/state.h"

#define DOOR_V4_MAPPED_BITS 96 /* The prefix of ::ffff:a.b.c.d has this length. */

/* These facts about this node are not in the state. */
struct door_node {
	node_id self;
	const struct map *silent;  /* This set has the ids of the nodes that do not answer probes. It may be NULL. */
	bool leaderless;           /* Without a leader, no task is ejected. */
	bool encrypts;             /* The node can encrypt packets to other nodes. */
	bool portless;             /* The proxy does not have the ports 80 and 443. */
	bool ipv6;                 /* The kernel has IPv6. */
	const struct map *lowered; /* This maps a task's id to its percent of a share, as a pointer. It may be NULL. */
};

/* Clients from outside come to one of these two frontends. */
enum door_frontend { DOOR_FRONTEND_HTTP, DOOR_FRONTEND_HTTPS };

/* The mode says what the proxy speaks to the servers of a backend. */
enum door_mode {
	DOOR_MODE_HTTP,
	DOOR_MODE_H2C,
	DOOR_MODE_TLS,
	DOOR_MODE_ACME,     /* Tasks that end TLS get their ACME challenges by HTTP. */
	DOOR_MODE_CHECK,    /* The proxy only tries a handshake (control/features/door/haproxy/checks.h). */
	DOOR_MODE_CHECK_H2, /* The check also sends the preface of HTTP/2. */
};

#define DOOR_NAME_MAX 96 /* The name of a backend or server fits into this, with its NUL. */
struct door_server {
	/* The name is "TASK:ADDRESS:PORT", where TASK may also be "vip" or "none". A mark may follow. */
	char name[DOOR_NAME_MAX];
	char addr[IP_ADDR_TEXT_MAX];
	uint32_t port;
	uint32_t id; /* The id is the same on every node, so that all hash a client to one task. Checks have 0. */
	bool h2;     /* The server gets HTTP/2 in any backend of HTTP. */
	enum door_proxy_protocol proxy_protocol;
	const char *tls;   /* The words for TLS are borrowed from door_want.tls_words, or are NULL. */
	uint32_t withheld; /* This percentage of the server's share is withheld, for its errors or its slowness. */
	bool first;        /* The server gets every first attempt. The others are paused, and get only retries. */
};

/*
 * A backend has the tasks of one service. Its name begins with the service's id, and changes with every setting that
 * needs a reload.
 */
struct door_backend {
	char name[DOOR_NAME_MAX];
	enum door_mode mode;
	bool sleeps, by_load, avoids_errors;
	uint32_t affinity_s;
	uint32_t slot_port;                     /* Its slots (slots.h) have this port. With 0 it has none. */
	char *rules;                            /* These lines apply the options of its route. They may be NULL. */
	struct VEC(struct door_server) servers; /* These take requests. A service's backend has at least one. */
};

/* A listener is a port of a virtual IP. */
struct door_listener {
	struct ip_addr ip;
	uint16_t port;
};

struct door_pem {
	char *file;  /* The path is relative to the working directory, and changes with the filter. */
	char *names; /* These are the options and the SNI filter of its line in the crt-list. */
	char *host;  /* Messages name the certificate by this host, its first. */
	struct door_text pem;
};

struct door_want {
	struct map backends;              /* This maps a name to its struct door_backend. */
	struct door_text routes;          /* routes.h describes this map. */
	struct str_list headers, cookies; /* The rules of splits read these names, which are sorted. */
	struct map clients;               /* This has the keys "=client/..." of routes, with NULL for "no". */
	bool webhooks;                    /* Some stack takes webhooks of pushes. */
	bool peers;                       /* Some route is open to peers of the VPN. */
	bool passthrough;                 /* Some name's TLS is passed through. */
	struct door_text bans;            /* The lines are "RANGE 1", sorted by strcmp. */
	struct map certs;                 /* This maps a file to its struct door_pem. */
	char *problem, *cert_problem;     /* Each names the first thing that was left out, or is NULL. */

	bool portless;                              /* This is copied from struct door_node. */
	struct VEC(struct door_listener) listeners; /* internal.h describes them. */

	struct ban_list trusted, proxy_protocol; /* The ranges come from struct md_door_setup. */
	bool access_log;
	uint32_t header_bytes;

	bool options;          /* Some route has options. */
	size_t header_room;    /* Options add at most this many bytes to a message, beyond HAProxy's own reserve. */
	struct map sections;   /* This has, by name, the text of each table or list of users that rules refer to. */
	struct map roots;      /* This has, by file, the certificates that servers and the crt-list trust. */
	struct map handshakes; /* This maps a host to a private struct of handshakes.c. */
	struct map tls_words;  /* This set owns the texts of door_server.tls. */
	bool asks_clients;     /* Some route needs a client certificate. */
	struct str_map guards; /* Each pair is a host and a backend of a protected route on it. Hosts repeat. */
};

/*
 * Makes w follow the state. changed (enum door_changed) spares the work for bans and certificates. refused has the
 * marks of certificates that HAProxy does not load, each with the reason.
 */
void door_want_update(struct door_want *w, const struct door_state *s, unsigned changed, const struct door_node *node,
                      const struct map *refused);
/* Wipes the keys. */
void door_want_fini(struct door_want *w);
