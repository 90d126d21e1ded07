/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the proxy of every node needs besides endpoints and bans, as plain objects. They travel in a wire_assign,
 *         with the changes of the data plane.
 * Owner:  a struct door_change owns its object.
 * Secret: a door_cert has a private key, so none of this is written to a node's state directory.
 */
#pragma once

#include "base/core/id.h"
#include "base/spec/routes/route.h"
#include "dataplane/state/state.h"

/* A service whose tasks answer requests of a route. They are its endpoints on the ingress network. */
struct door_target {
	service_id service;
	char *name;
	uint32_t weight;         /* of all its tasks together; 0: it gets only what a rule gives it */
	char *vip;               /* its virtual IP on the ingress network; NULL: it has none */
	bool sleeps;             /* while no task serves, a connection to vip and port wakes it */
	uint32_t port;           /* for vip: of its label or its last tasks, or any; 0: 80. Each endpoint has its own */
	bool closed;             /* its policy admits only the clients below, which may be none */
	struct str_list clients; /* addresses or ranges of mesh.allow.from; "::/0": all, also of IPv4 */
	bool avoids_errors;      /* a task that answers with errors gets fewer requests */
};
#define DOOR_SHARE_FULL 100 /* percent; what a task of such a target gets otherwise */

enum door_match : int { DOOR_MATCH_HEADER, DOOR_MATCH_COOKIE, DOOR_MATCH_RANGE, DOOR_MATCH_MAX };
extern const struct sch_enum door_match_names; /* "header", "cookie", "range" */
/* Requests that match go to one target. If that is missing, or has no task and does not sleep, the weights decide. */
struct door_rule {
	enum door_match match;
	char *name;         /* of the header or cookie; NULL for a range */
	char *value;        /* an address or range, or the exact value; NULL: any value */
	service_id service; /* one of the route's targets; empty: it does not exist */
};

/* Tasks that were made from an earlier spec, and how the route called them then. The fields are those of the route. */
struct door_earlier {
	struct str_list tasks; /* ids */
	uint32_t port;
	enum door_protocol protocol;
	enum door_proxy_protocol proxy_protocol;
	struct str_map options; /* only backend.tls* */
	char *roots;
};

/* An update waits until the proxy of the task's node has completed a handshake with it. */
struct door_check {
	task_id task;
	uint32_t port;
};

/* A service with names. Each host with each path leads to it. An exact host goes before a wildcard, then the longest path. */
struct door_route {
	service_id service;                   /* the key */
	char *name;                           /* of the service */
	struct str_list hosts, paths;         /* as in struct md_http; at least one of each */
	enum door_protocol protocol;          /* for all targets */
	enum door_tls tls;                    /* routes of one host agree on whether it is passed through */
	SCH_LIST(struct door_target) targets; /* the service alone, or those of its split; one at least has a weight */
	SCH_LIST(struct door_rule) rules;     /* the first one that matches decides */
	uint32_t affinity_s;                  /* how long a client's address keeps its task; 0: not at all */
	struct str_list sources;              /* addresses or ranges of the clients that may use it; none: all */
	struct str_list addresses;            /* addresses or ranges of the node on which it answers; none: all */
	bool encrypted;                       /* packets to its tasks must be encrypted between nodes */
	enum dp_local local;                  /* may requests go to tasks on other nodes? */
	enum door_proxy_protocol proxy_protocol; /* for all targets */
	bool by_load;                            /* a request goes to the task that has the fewest */
	SCH_LIST(struct door_earlier) earlier;   /* of its own service */
	SCH_LIST(struct door_check) checks;

	/*
	 * A service with options or further routes has all its routes here. The fields above then have all their hosts and
	 * paths, but an address that no node has. So a node that knows no options answers 404.
	 */
	SCH_LIST(struct door_route) routes;
	/* Only the elements of that list have the rest. */
	char *route_name;         /* NULL: the main one */
	uint32_t port;            /* of the tasks; 0: the http_port of each */
	struct str_map options;   /* base/spec/routes/options.h */
	struct bytes users;       /* lines of htpasswd, for basic authentication; none: nobody gets in */
	char *roots;              /* PEM, for the certificates of its tasks; NULL: nobody gets in if it names some */
	char *authority;          /* PEM, for the certificates of clients; NULL: nobody gets in if it names one */
	struct door_target *auth; /* the service of forward authentication; NULL: nobody gets in */
	struct str_list peers;    /* IPv4 addresses of the VPN's peers that its option sources admits */

	/*
	 * Only a variant has these (control/features/door/routes/variants.h). One with further rules has no paths, because a
	 * node that knows no variants would give it too many requests.
	 */
	char *base_path;      /* the path of its route, by which it is ranked */
	char *within;         /* its own path */
	struct str_list also; /* "KEY=VALUE": further rules */

	/*
	 * A change DOOR_INTERNAL has no hosts, but a route for each virtual IP and each port of mesh.http.internal. Its addresses
	 * are that virtual IP, by IPv4 and perhaps IPv6, and only it has these.
	 */
	network_id network;
	struct str_list near; /* as in dp_service */
};

/* Visits the routes of a service. */
#define DOOR_ROUTE_EACH(of, r)                                                                                         \
	for (const struct door_route *r = (of)->routes.n ? (of)->routes.v : (of),                                      \
	                             *r##_end = r + ((of)->routes.n ? (of)->routes.n : 1);                             \
	     r != r##_end; r++)

struct door_cert {
	char id[MESH_ID_LEN + 1]; /* the key */
	struct str_list hosts;    /* of routes: the names for which the proxy presents it */
	struct bytes pem;         /* the chain, leaf first, and the private key */
};

/* There is one for the cluster. */
struct door_settings {
	char *thumbprint;            /* of the ACME account's key, base64url; NULL: there is no account */
	struct str_map webhooks;     /* stack -> the secret of its webhook (follow.h) */
	struct md_door_setup *setup; /* setup.h; NULL: the defaults */
	bool only_tokens;            /* challenges with other tokens go to the tasks */
	struct str_list tokens;
};

enum door_kind : int { DOOR_ROUTE, DOOR_CERT, DOOR_SETTINGS, DOOR_INTERNAL, DOOR_KIND_MAX };

/* One change. For a removal only the key of the object is set. */
struct door_change {
	enum door_kind kind;
	bool del;
	struct door_route *route; /* the one that kind names, others NULL; DOOR_INTERNAL has a route too */
	struct door_cert *cert;
	struct door_settings *settings;
};
struct door_delta {
	SCH_LIST(struct door_change) changes;
};

extern const struct schema door_target_schema, door_rule_schema, door_route_schema, door_cert_schema,
	door_settings_schema, door_change_schema, door_delta_schema;
