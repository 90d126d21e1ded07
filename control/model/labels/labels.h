/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   a service's mesh.* labels: settings that the Engine API has no fields for. One table has every label and its
 *         values.
 * Owner:  md_labels_fini frees what md_labels_parse filled, also after a failure.
 * Pure:   no state.
 * Errors: MESH_E_INVALID; err names the label, the value and what is allowed.
 */
#pragma once

#include "base/os/clock.h"
#include "base/core/err.h"
#include "base/core/schema.h"
#include "base/spec/routes/route.h"
#include "control/model/objects/common.h"
#include "control/model/routes/split.h"

#define MD_LABEL_STACK "com.docker.stack.namespace" /* the stack of a service, network, volume or secret */
#define MD_LABEL_SPLIT "mesh.split"
#define MD_LABEL_AUTOSCALE "mesh.autoscale"
#define MD_LABEL_BALANCED "mesh.autoscale.balanced"
#define MD_LABEL_ALLOW_FROM "mesh.allow.from"
#define MD_LABEL_ALLOW_TO "mesh.allow.to"
#define MD_LABEL_BANDWIDTH_IN "mesh.bandwidth.in"
#define MD_LABEL_BANDWIDTH_OUT "mesh.bandwidth.out"
#define MD_LABEL_AFFINITY "mesh.affinity"
#define MD_LABEL_BALANCE "mesh.balance"
#define MD_LABEL_EJECT "mesh.eject"
#define MD_LABEL_EJECT_ERRORS "mesh.eject.errors"
#define MD_LABEL_EGRESS "mesh.egress"
#define MD_LABEL_NEAR "mesh.near"
#define MD_NEAR_LABEL "node.labels." /* begins a part of mesh.near that names a label of nodes */
#define MD_AFFINITY_DEFAULT_S (3 * 3600)
#define MD_SHARE_MAX 10000
#define MD_SCALE_MAX 10000
/* Unless a label says otherwise. The first two are the targets of a service that names none. */
#define MD_SCALE_CONNECTIONS 200
#define MD_SCALE_CPU 70
#define MD_SCALE_UP (2 * NS_PER_SEC)
#define MD_SCALE_DOWN (120 * NS_PER_SEC)
#define MD_SCALE_IDLE (600 * NS_PER_SEC)

enum md_local : int { MD_LOCAL_OFF, MD_LOCAL_PREFER, MD_LOCAL_REQUIRE };

struct md_share {
	char *service; /* a name */
	uint32_t weight;
};
/* One part of mesh.allow.from or mesh.allow.to. Only one of the first four is set. */
struct md_policy_rule {
	char *service, *stack; /* names */
	char *range;           /* of addresses outside the cluster's networks; "::/0": all */
	char *host;            /* a name outside the cluster, as md_host_parse writes it */
	uint32_t port;         /* of the called task; 0: all */
	char *text;            /* as it was given */
};
struct md_policy_rules {
	SCH_LIST(struct md_policy_rule) part;
};
enum md_wake : int { MD_WAKE_HANDSHAKE, MD_WAKE_SYN, MD_WAKE_LOOKUP };
/*
 * mesh.autoscale and the labels below it. A target is what one task should have. With several, the one that needs most
 * tasks decides.
 */
struct md_autoscale {
	uint32_t min, max;    /* tasks; min 0: it sleeps while nobody asks; max 0: the service is not autoscaled */
	uint32_t connections; /* target: open connections; 0: none */
	uint32_t requests;    /* target: requests through the proxy, or new connections, a second; 0: none */
	uint32_t cpu;         /* target: percent of its limit, else of one CPU; 0: none */
	int64_t latency;      /* target: time to answer those requests, or else to connect, ns; 0: none */
	int64_t up, down;     /* how long more, or fewer, tasks must have been enough before their number changes, ns */
	int64_t idle;         /* without a connection for so long, the last task goes, ns */
	enum md_wake wake;    /* what proves that a client is there */
	bool balanced;        /* clients find new tasks by themselves, although they keep their connections */
};
struct md_labels {
	bool direct;         /* replies go straight to the client, not through the node it connected to */
	enum md_local local; /* may connections to a published port go to other nodes? */
	uint32_t affinity_s; /* how long a client keeps its task, in s; 0 = no affinity */
	struct str_list sources,
		addresses; /* CIDRs: allowed clients, and node addresses on which ports are published; none = all */
	SCH_LIST(struct md_share) split; /* none: all connections go to the service's own tasks */
	struct md_split_rules split_rules;
	struct str_list near; /* "node", "node.labels.zone": what a task should share with its caller, best first */
	uint64_t bandwidth_in, bandwidth_out; /* of each task, in bit/s; 0: no limit */
	struct md_autoscale autoscale;
	struct md_http http;
	struct md_policy_rules from,
		to; /* who may connect to the tasks, and to whom they may; they decide if the label is there */
};

/* Checks every mesh.* label; unknown ones are refused. */
[[nodiscard]] int md_labels_parse(const struct str_map *labels, struct md_labels *out, struct mesh_err *err);
void md_labels_fini(struct md_labels *t);
/* Do the labels limit with whom the tasks may connect? */
bool md_has_policy(const struct str_map *labels);
/* Do they limit the bandwidth of the tasks? */
bool md_has_bandwidth(const struct str_map *labels);
/* Do new connections go by the load of the tasks? */
bool md_by_load(const struct str_map *labels);
/* Does a task that answers with errors get fewer requests? */
bool md_avoids_errors(const struct str_map *labels);
/* Do they name other services, by mesh.split, mesh.split.* or mesh.allow.*? */
bool md_names_services(const struct str_map *labels);
/* Does the network deny by default: may nobody call its tasks unless mesh.allow.from names them? */
bool md_network_closed(const struct md_network_spec *n);
#define MD_NETWORK_DEFAULT "mesh.default" /* the option of a network: "allow" or "deny" */
/* Do its tasks keep their IPv6 addresses outside? */
bool md_network_routed(const struct md_network_spec *n);
#define MD_NETWORK_MULTICAST "mesh.multicast" /* the option of an overlay: "true" or "false" */
bool md_network_multicast(const struct md_network_spec *n);
#define MD_NETWORK_ROUTED "mesh.routed" /* the option of a network: "true" or "false" */
/* Are the service's tasks on the ingress network, for published ports or for the front door? */
bool md_service_on_ingress(const struct md_service_spec *s);
/* The same for a task, by what its service was when the task was created. */
bool md_task_on_ingress(const struct md_task *t);
/* The autoscale part alone, with defaults filled in. False: the service is not autoscaled. */
bool md_autoscale_of(const struct md_service_spec *s, struct md_autoscale *out);
/* Do both specs make the same tasks? Compares task templates and endpoints. */
bool md_template_equal(const struct md_service_spec *a, const struct md_service_spec *b);
