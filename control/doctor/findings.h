/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   "meshctl doctor": each node's report about itself and its connections to the others, and what a manager
 *         concludes from all reports. doctor_find is pure: reports in, findings out.
 * Owner:  the schemas' objects own everything in them (sch_clear).
 */
#pragma once

#include "control/findings/finding.h"
#include "control/model/objects/node.h"

#define DOCTOR_WIREGUARD_PORT 1 /* added to the tunnel's port */
#define DOCTOR_RENEWAL_PORT 4   /* added to the tunnel's port: that of WireGuard while keys are renewed */
#define DOCTOR_NAT_PORT 3       /* added to the tunnel's port: that of nodes behind NAT (dataplane/parts/nat/) */

/* The two results of a way that decisions read. They are values of the API, and never change. */
#define DOCTOR_WAY_OK "ok"
#define DOCTOR_WAY_SILENT "no answer"

#define DOCTOR_WAY_OUT "or give up the encryption: meshctl swarm update --encrypt=never"
#define DOCTOR_OLD_END_TEXT "%s runs meshd 0.5.0, which sends in clear" /* of doctor_old_end() */
#define DOCTOR_OLD_END_MEND "upgrade that node; " DOCTOR_WAY_OUT

/* The connection from a node to another one. */
struct doctor_peer {
	node_id node;
	char *control;       /* TCP to its control port: "" not tried, "ok", or the error */
	char *images;        /* the same for the port on which it gives images to other nodes */
	char *tunnel;        /* probes to its tunnel port: "ok", "no answer", or why none was sent */
	uint32_t size_max;   /* largest IPv4 packet that arrived; 0: none */
	uint32_t size_tried; /* MTU of our own link */
	uint64_t rtt_ns;     /* the shortest of all probes */
	char *encryption;    /* "ok", "no answer", or "" if this node has nothing to encrypt for it */
};
/* A firewall rule of the node that has dropped a packet of ours. */
struct doctor_rule {
	char *what;            /* "UDP port 4789 in"; "client 7" for that attempt of connections.h */
	char *where;           /* "table inet filter, chain input" */
	char *text;            /* "udp dport 4789 drop", "policy drop" */
	struct str_list peers; /* ids of the nodes whose packets it drops; none: not known */
};
struct doctor_report {
	int64_t time; /* ns since 1970, when the node received the question */
	char *version, *kernel, *driver, *cgroup, *wolfssl;
	enum cause driver_cause;
	char *device; /* the link that carries the data path */
	uint32_t mtu;
	struct str_list leftovers;
	SCH_LIST(struct doctor_peer) peers;
	SCH_LIST(struct doctor_rule) rules;
	char *listen;              /* managers: the address the control port listens on, "0.0.0.0:2377" */
	struct findings problems;  /* that the node finds with itself */
	struct str_list strangers; /* addresses of no node, from which tunnel packets came during the check */
};
extern const struct schema doctor_report_schema;

/* A link or route of the node whose addresses overlap with a network of the cluster. */
struct doctor_overlap {
	char *range; /* "10.0.0.0/24" */
	char *network, *subnet;
	bool ingress;
};

/* What a manager knows about one node, its report included. */
struct doctor_node {
	node_id id;
	const char *hostname;
	bool manager, down, shut_down;
	bool too_old;        /* The leader refuses it for its version. */
	bool keeps_breaking; /* The leader says so of its sessions. */
	const char *error;   /* why there is no report; NULL: there is one */
	bool reconnects;     /* its connection has ended or was missing, but the leader counts it as ready */
	int64_t offset_ns;   /* the node's clock minus the manager's */
	int64_t error_ns;    /* largest error of offset_ns: half of the round trip */
	struct doctor_report report;
	struct str_list shadowed; /* published ports that another program has: "8080/tcp of service web, by nginx" */
	struct str_list silent; /* ports of its tasks without a listener: "service logs: nothing listens on 1514/tcp" */
	const char *clear_why;  /* why it cannot encrypt, if there are encrypted networks; else NULL */
	bool keys_wait;         /* it has been ready for new keys for minutes, but others are not */
	const char *announced;  /* managers: the address that other nodes connect to, "10.0.0.1:2377" */
	SCH_LIST(struct doctor_overlap) overlaps;
	struct str_list
		pathless; /* behind NAT: ids of the nodes that answer its hellos neither directly nor by a relay */
	const char
		*seen_at; /* the source of its connection, if that is no address that it has or advertises; else NULL */
	enum dp_encrypt setting; /* It is unknown if the node has no present report of its pairs. */
	bool lacks_pairs;        /* Its release cannot encrypt all traffic with a node. */
	struct pair_end end;
	struct dp_pairs pairs;
};

/* nodes[0] is the manager that asks; versions are compared with its own. port: the tunnel's UDP port. */
void doctor_find(const struct doctor_node *nodes, size_t n, uint32_t port, struct findings *out);

/* Does the traffic of the two need only WireGuard's port? Their probes then take that way, too. */
bool doctor_is_encrypted(const struct doctor_node *d, const struct doctor_node *to);
/* Returns the one of the two that runs 0.5.0 although the other takes only encrypted packets from it, or NULL. */
const struct doctor_node *doctor_old_end(const struct doctor_node *d, const struct doctor_node *to);
/* Is one of the two behind NAT, and has no path to the other? */
bool doctor_lacks_path(const struct doctor_node *d, const struct doctor_node *to);
/* What d reports of its way to another node; NULL: nothing. */
const struct doctor_peer *doctor_peer_of(const struct doctor_node *d, const node_id *to);
/*
 * Appends the firewall rules of two nodes that drop their packets of a kind, "UDP port 4789". Rules that only may drop
 * them are named if none does for sure.
 */
void doctor_blame(struct buf *b, const struct doctor_node *d, const struct doctor_node *to, const char *what);
