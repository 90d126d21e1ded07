/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    what a node must be able to route to, as plain objects. The manager sends these as one snapshot
 *          and then numbered deltas (docs/architecture.md); the data plane makes the kernel match them.
 * Owner:   a struct dp_delta owns its objects; dp_delta_free frees all. dp_submit takes it.
 * Scope:   a node gets the objects of the networks its own tasks are on, and of the ingress network.
 *          The backends of a service on a network are the endpoints there that name the service, or those of the
 *          services its split names.
 * Order:   ip_addr holds network byte order; ports are host order here and network order in BPF maps.
 */
#pragma once

#include "base/core/id.h"
#include "base/net/ip_addr.h"
#include "base/core/schema.h"
#include "dataplane/state/pairs.h"
#include "dataplane/state/port_fault.h"

enum dp_backend_state : int {
	DP_STARTING, /* has its address and name, gets no clients yet */
	DP_SERVING,
	DP_DRAINING, /* keeps old flows only; not in DNS */
	DP_BACKEND_STATE_MAX
};
extern const struct sch_enum dp_backend_state_names; /* "starting", "serving", "draining" */

/* How far a node is with a new WireGuard key (rekey.h). */
enum rekey_step {
	REKEY_REST,  /* there is one device */
	REKEY_READY, /* there are two, and packets are sent by the first */
	REKEY_AWAY,  /* packets are sent by the second */
	REKEY_DONE,  /* the first has its new key */
	REKEY_BACK,  /* packets are sent by the first again */
	REKEY_STEP_MAX
};

/* A machine of the cluster: where tunnelled packets for its tasks go. */
struct dp_node {
	node_id id;
	char *hostname;
	char *addr;             /* underlay address text */
	struct bytes wireguard; /* public key of the device that encrypts; empty: the node cannot */
	struct bytes second;    /* of the second one, while keys are renewed (rekey.h) */
	uint32_t turn, step;    /* of that; step: one more, and 0 for a node without keys */
	struct bytes hello_key; /* public, for paths through NAT (dataplane/parts/nat/hello.h) */
	struct bytes secret;    /* of the hellos with this node; the receiving node derives it from hello_key */
	bool missed;            /* the leader does not hear it, and wants to know whether it answers probes */
	bool answers; /* its tunnel's port is known to be open, so it is silent also if it has never answered here */
	struct str_map labels;   /* only those that a dp_service.near names, by that name */
	uint32_t prefix;         /* as in struct pair_end */
	enum dp_encrypt encrypt; /* the cluster's setting */
	uint32_t encrypt_turn;   /* It begins with 1, and grows with each change of the setting. */
	uint32_t joined_turn;    /* encrypt_turn when the node has joined; 0: the cluster had no such setting */
	bool has_nft;            /* It runs the nft driver. */
};
/* Does it choose tasks by other tables than a node with eBPF? One that the leader misses learns of no change. */
static inline bool dp_node_has_other_tables(const struct dp_node *n)
{
	return n->has_nft || n->missed;
}

/* The part of VNIs that networks have whose packets are encrypted between nodes. */
#define DP_VNI_ENCRYPTED 0x800000u
static inline bool dp_is_encrypted(uint32_t vni)
{
	return vni / DP_VNI_ENCRYPTED == 1;
}

/* A task's interface on a macvlan or ipvlan network. Its packets do not pass the host. */
struct dp_lan {
	char *driver;             /* "macvlan", "ipvlan" */
	char *parent;             /* "eth0"; "eth0.10" is made if it is missing */
	char *mode, *flag;        /* as in the options macvlan_mode, ipvlan_mode and ipvlan_flag; NULL: the default */
	char *gateway, *gateway6; /* may be NULL */
	bool internal;            /* it gives no default route */
};
extern const struct schema dp_lan_schema;

struct dp_network {
	network_id id;
	char *name;
	uint32_t vni;   /* 24 bits; above them: the node's own, never tunnelled */
	char *subnet;   /* "10.0.1.0/24" */
	char *gateway;  /* "10.0.1.1": our address on every node */
	char *subnet6;  /* "fd00:1::/64"; NULL: no IPv6. Addresses follow from IPv4's (ip_addr_in6) */
	bool ipv6_only; /* tasks have no IPv4 address there; their IPv6 addresses still follow from one */
	bool internal;  /* no way out */
	bool routed;    /* tasks keep their IPv6 addresses outside */
	bool ingress;   /* carries published ports */
	uint32_t mtu;   /* 0 = derived from the underlay */
	char *source;   /* the host's IPv4 address from which its tasks reach the outside; NULL: that of the route */
	bool multicast; /* an overlay that carries multicast and broadcast */
	bool closed;    /* who has no rules of its own (dataplane/state/policy.h) may be called by nobody */
	bool lan;       /* macvlan or ipvlan: it has no subnet here, and only its names are served */
	struct bytes object; /* the encoded md_network, which the node's API shows; the data plane does not read it */
};

/* A task's place on a network. Key: task + network. */
struct dp_endpoint {
	task_id task;
	network_id network;
	service_id service; /* empty for standalone containers */
	node_id node;       /* empty: this node */
	char *addr;         /* "10.0.1.5", no prefix */
	char *addr6;        /* on a macvlan or ipvlan network; may be NULL */
	enum dp_backend_state state;
	uint32_t weight;       /* percent, if its service is balanced by load; else 0, which counts as 1 */
	struct str_list names; /* names of this task alone: "web.1.<id>", container id, its own aliases */
	bool runs;             /* its process has been started, healthy or not */
	char *silent;          /* published ports that nothing in it listens on (dataplane/state/substitutes.h) */
	char *hostname;        /* the container's; a name on the network unless a service has it. May be NULL */
	bool router;           /* it has NET_ADMIN: other tasks of the network may have it as their gateway */
	uint32_t http_port;    /* on the ingress network: where the proxy of the front door calls it; 0: not known */
	bool proxy;            /* it is no task, but the proxy of its node */
	bool proxy_only; /* on the ingress network: it publishes no port, and exchanges packets with proxies alone */
	bool encrypted;  /* on the ingress network: its packets from and to proxies are encrypted between nodes */
	bool suspected;  /* it drains only because the leader misses its node */
	bool unready;    /* It has not passed its readiness check. It starts or drains, and is no last resort. */
	/* The TCP ports on which it has listened. At one with a fault it is ejected: other tasks get the new connections. */
	struct dp_port_states ports;
	char *listens; /* "80 9100": the TCP ports of its SRV records. May be NULL */
};
void dp_endpoint_set_unready(struct dp_endpoint *e);
/* The service of a proxy's endpoint, for rules of the policy. Its task is the id of its node. */
#define DP_PROXY_SERVICE "00000000000000000000proxy"

extern const struct sch_enum dp_protocol_names; /* "tcp" at IPPROTO_TCP, ... */
struct dp_port {
	int protocol; /* IPPROTO_TCP, IPPROTO_UDP, IPPROTO_SCTP */
	uint32_t published, target;
	/* The nodes' addresses on which it is open; none: all. If any port of a service has some, the service's do not count. */
	struct str_list addresses;
	bool awaited; /* in a watch for listeners: it is not published, but earlier tasks listened on it; target 0: any */
};
#define DP_ALL_IPV4 "0.0.0.0" /* among a port's addresses */
/* Has an address of one port's list to be open for the other's too? A range counts as all addresses. */
bool dp_addresses_meet(const struct str_list *a, const struct str_list *b);

/* May a published port's traffic leave the node it came in at? */
enum dp_local : int { DP_LOCAL_OFF, DP_LOCAL_PREFER, DP_LOCAL_REQUIRE, DP_LOCAL_MAX };
extern const struct sch_enum dp_local_names; /* "off", "prefer", "require" */

/* Bits. */
enum dp_measure {
	DP_MEASURE_LOAD = 1,    /* connections and CPU */
	DP_MEASURE_CONNECT = 2, /* time to connect */
	DP_MEASURE_QUIET = 4,   /* time since the last packet came */
};

struct dp_share {
	service_id service;
	uint32_t weight; /* of all its tasks together; 0: old flows only */
};

/* Clients of published ports whose new flows go to one service of a split, whatever the weights are. */
struct dp_split_range {
	char *range;        /* CIDR text; of several that have a client, the longest prefix decides */
	service_id service; /* while it has no serving task, or if this is empty, the weights decide */
	bool ended;         /* set by the node: the rule is gone, but flows that it has placed may be open */
};

/* How a service without tasks is woken: by whom packets from outside must come. */
enum dp_wake : int {
	DP_WAKE_OFF,       /* it does not sleep: packets that find no task are refused */
	DP_WAKE_HANDSHAKE, /* a client that has proved that it is there */
	DP_WAKE_SYN,       /* anybody */
	DP_WAKE_LOOKUP,    /* as HANDSHAKE, and tasks that ask for its name */
	DP_WAKE_MAX
};
extern const struct sch_enum dp_wake_names; /* "off", "handshake", "syn", "lookup" */

/* With whom a service's tasks may begin a connection (dataplane/state/policy.h). */
struct dp_rule {
	bool to;            /* whom they may call; else who may call them */
	service_id service; /* or: */
	char *range;        /* CIDR text of addresses outside the cluster's networks, "::/0": all */
	uint32_t port;      /* of the called task; 0: all */
};
/* A host name outside the cluster that a service's tasks may call. */
struct dp_name_rule {
	char *name;    /* lower case, without the last dot; "*.s3.example": every name below s3.example */
	uint32_t port; /* 0: all */
};
/* Bits: which rules decide. Without any of that kind, nobody is let through. */
enum dp_policy {
	DP_POLICY_FROM = 1,
	DP_POLICY_TO = 2,
	DP_POLICY_CLOSED = 4, /* as if the network were closed */
};

/* For these askers the names of a service resolve to its only member, and not to its virtual IP. */
enum dp_direct : uint32_t { DP_DIRECT_NOBODY, DP_DIRECT_PEERS, DP_DIRECT_ALL };

/* A service on one network. Key: service + network. */
struct dp_service {
	service_id id;
	network_id network;
	char *name;
	struct str_list aliases;        /* resolve like the name */
	char *vip;                      /* "10.0.1.2"; empty for dnsrr: names give the backends */
	SCH_LIST(struct dp_port) ports; /* routing mesh; only on the ingress network */
	bool direct_return;
	uint32_t affinity_s; /* client affinity timeout, 0 = none */
	enum dp_local local;
	struct str_list sources, addresses; /* CIDR texts: clients, and addresses they may connect to; none = all */
	SCH_LIST(struct dp_share) split;    /* the services whose tasks serve it; none = its own alone */
	enum dp_wake wake;
	bool stopped;      /* it was scaled to 0: nobody follows its tasks */
	bool encrypted;    /* its published ports are encrypted between nodes */
	uint32_t measured; /* enum dp_measure: what the manager wants to know of its tasks */
	uint32_t policy;   /* enum dp_policy */
	SCH_LIST(struct dp_rule) rules;
	SCH_LIST(struct dp_split_range) split_ranges; /* their services are in split, too */
	struct str_list
		near;  /* what a task should share with its caller, best first: DP_NEAR_NODE, or a node's label */
	char *stack;   /* its tasks prefer the names of this stack; may be NULL */
	bool stateful; /* Its tasks are members. The tasks of all such services are each other's peers. */
	enum dp_direct direct;
	SCH_LIST(struct dp_name_rule) names; /* beside the rules with "to" */
	struct str_list inside;              /* with names: the cluster's networks and addresses, which no name opens */
	struct str_map srv;                  /* the named ports of its SRV records: "_http._tcp" -> "80" */
};
#define DP_NEAR_NODE "node"

/* A slot of a stateful service has this name, also without a task. Key: id + network. Only nodes that know this kind get it. */
struct dp_member {
	char id[MESH_ID_LEN + 1];
	network_id network;
	service_id service;
	char *name;
	char *addr, *addr6; /* as in dp_endpoint */
	uint32_t rank;      /* So many of its networks are older than this one. Its name leads to the oldest. */
};
extern const struct schema dp_member_schema;

enum dp_direction { DP_IN, DP_OUT, DP_DIRECTION_MAX }; /* as a task sees it */
/* The limits of each task of a service, which may be on no network. Only nodes that know this kind get it. */
struct dp_bandwidth {
	service_id service;
	uint64_t bits_per_s[DP_DIRECTION_MAX]; /* 0: no limit */
};
extern const struct schema dp_bandwidth_schema;

/* Some of the clients that may use no published port (bans.h). Only nodes that know this kind get it. */
struct dp_bans {
	char id[MESH_ID_LEN + 1];
	struct str_list addresses; /* or ranges; sorted by strcmp */
};
extern const struct schema dp_bans_schema;

/*
 * The address of a task that stops on purpose, or has just done so. New connections of other services to it go to the
 * service's virtual address. Key: task + network. Only nodes that know this kind get it.
 */
struct dp_former {
	task_id task;
	network_id network;
	service_id service;
	char *addr;    /* as in dp_endpoint */
	int64_t until; /* by the leader's clock, to tell the later of two; INT64_MAX while the task stops */
};
extern const struct schema dp_former_schema;

/* An address of the cluster (docs/operations/addresses.md). Only nodes that know this kind get it. */
struct dp_address {
	char id[MESH_ID_LEN + 1];
	char *addr; /* "192.0.2.50", no prefix */
	/* Ids of the nodes that may serve it, best first. After a takeover the leader puts the new holder first. */
	struct str_list nodes;
	uint64_t turn; /* grows with each planned move, which gives it to the first of the nodes */
	bool checking; /* nobody takes it yet: the nodes ask their link whether another machine has it */
	bool routed;   /* it is on no link: all of its nodes answer for it, and one of them counts as its holder */
	struct str_list senders; /* ids of the nodes whose tasks reach the outside from it (egress.h) */
};
/* The value of mesh.egress. */
struct dp_egress {
	struct ip_addr by[2]; /* IPv4, IPv6; each may be none */
};
enum dp_address_state : int {
	DP_ADDRESS_OFF_LINK, /* this node cannot hold it */
	DP_ADDRESS_CHECKING,
	DP_ADDRESS_STANDBY, /* it could hold it; after a check: no other machine has answered */
	DP_ADDRESS_HELD,
	DP_ADDRESS_PASSING,  /* it has given it away, and still has connections from before */
	DP_ADDRESS_CONFLICT, /* another machine answers for it */
	DP_ADDRESS_STATE_MAX
};
/* What keeps a node from serving clients; a later one is worse. Heartbeats have two bits for it. */
enum dp_fault : uint32_t {
	DP_FAULT_NONE,
	DP_FAULT_PROXY_PROBLEM, /* its proxy answers, but lacks changes or a certificate */
	DP_FAULT_PROXY_SILENT,
	DP_FAULT_LINK_DEAF,
	DP_FAULT_MAX
};
/* What a node says about an address of the cluster. */
struct dp_address_status {
	char id[MESH_ID_LEN + 1];
	enum dp_address_state state;
	uint64_t turn;   /* the latest one that the node has acted on */
	char *addr;      /* as in dp_address */
	bool routed;     /* as in dp_address */
	uint64_t claims; /* grows when the node takes it, or keeps it against another holder */
	char *link;      /* "eth0"; may be NULL */
	char *detail;    /* of a conflict: the other machine's MAC address; may be NULL */
	enum dp_fault fault;
};
extern const struct sch_enum dp_address_state_names;
extern const struct schema dp_address_schema, dp_address_status_schema;

/* The ports that a task listens on, by number. */
#define DP_LISTENERS_MAX 16
struct dp_listeners {
	uint32_t n;
	struct dp_listener {
		uint16_t protocol, port; /* IPPROTO_TCP, IPPROTO_UDP */
	} v[DP_LISTENERS_MAX];
};

enum dp_kind : int {
	DP_NODE,
	DP_NETWORK,
	DP_SERVICE,
	DP_ENDPOINT,
	DP_BANS,
	DP_FORMER,
	DP_ADDRESS,
	DP_BANDWIDTH,
	DP_MEMBER,
	DP_GATEWAY,
	DP_DNS,
	DP_KIND_MAX
};

/* One change. For a removal only the key fields of the object are set. */
struct dp_change {
	enum dp_kind kind;
	bool del;
	struct dp_node *node; /* the one that kind names, others NULL */
	struct dp_network *network;
	struct dp_service *service;
	struct dp_endpoint *endpoint;
	struct dp_bans *bans;
	struct dp_former *former;
	struct dp_address *address;
	struct dp_bandwidth *bandwidth;
	struct dp_member *member;
	struct dp_gateway *gateway; /* gateway.h */
	struct dp_dns *dns;         /* dns.h */
};

struct dp_delta {
	uint64_t version; /* of the state after this; acknowledged with the same number; 0: the node's own change */
	bool snapshot;    /* the whole state: everything else is removed */
	node_id self;     /* which dp_node is this machine */
	SCH_LIST(struct dp_change) changes;
};

extern const struct schema dp_node_schema, dp_network_schema, dp_service_schema, dp_endpoint_schema, dp_change_schema,
	dp_delta_schema;

static inline void dp_delta_free(struct dp_delta *d)
{
	sch_free(&dp_delta_schema, d);
}

/* 02:42 and the four address bytes, so that a frame's MAC names its task (v6: a hash). */
void dp_mac_of(const struct ip_addr *ip, uint8_t mac[6]);
/* The one that was given, or when that is all zero the one that follows from the address. */
void dp_mac_given(const uint8_t given[6], const struct ip_addr *ip, uint8_t mac[6]);
/* The MAC address that a container asked for. False: no address of a single interface, "02:42:ac:11:00:0a". */
bool dp_mac_parse(const char *text, uint8_t mac[6]);
void dp_mac_format(const uint8_t mac[6], char out[18]);
/* Has a machine IPv6? addrs: its addresses, "2001:db8::1/64". Loopback and link-local ones do not count. */
bool dp_has_ipv6(const struct str_list *addrs);
