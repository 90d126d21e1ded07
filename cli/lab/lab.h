/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   a cluster on one machine, with real daemons. Each node is a network namespace; another is the switch between
 *         them, another a client outside the cluster. Some topologies put a router before a node.
 * Owner:  everything of a lab carries its name: namespaces mesh-<name>-*, /run/mesh/<name>, /var/lib/mesh/<name>,
 *         cgroups mesh-<name>-nK. lab_sweep removes exactly that.
 * Thread: one; blocks. Needs root.
 * Errors: the text names the log or command that tells more.
 */
#pragma once

#include <sys/types.h>

#include "base/core/buf.h"
#include "base/core/err.h"
#include "base/core/schema.h"

#define LAB_RUN "/run/mesh"
#define LAB_STATE "/var/lib/mesh"
#define LAB_NODES_MAX 64
#define LAB_NAME_MAX 32
#define LAB_PLANE_MAX 255

enum lab_topology : int {
	LAB_FLAT,   /* all nodes are on the switch */
	LAB_ROUTED, /* each node is behind a router */
	LAB_CLOUD,  /* each node's router translates its public address, 1:1 */
	LAB_NAT,    /* each worker is behind a home router */
	LAB_VPN,    /* the nodes' addresses are on links without Ethernet */
	LAB_TOPOLOGY_MAX
};
extern const struct sch_enum lab_topology_names;

/* A node that the machine driver has added. */
struct lab_machine {
	char name[64]; /* empty: there is none with this number */
	char cluster[64], pool[64], token[33];
	char data_plane[8];              /* empty: the lab's */
	int64_t nano_cpus, memory_bytes; /* 0: the host's */
	bool complete;                   /* false while it is created or removed */
};

/* The contents of /run/mesh/<name>/lab.json. */
struct lab {
	char name[LAB_NAME_MAX + 1];
	int index;           /* third octet of 172.31.<index>.0/24 */
	int nodes, managers; /* of "lab up"; 0 if the machine driver has made the lab */
	enum lab_topology topology;
	bool ready; /* "lab up" has completed */
	bool init;
	bool xdp;                                       /* runs meshd --xdp on, with links that allow it */
	bool ipv6;                                      /* the nodes have no IPv4 addresses */
	char data_plane[LAB_PLANE_MAX + 1];             /* "nft", or "n2=nft,n3=ebpf"; empty: the daemon chooses */
	struct lab_machine machines[LAB_NODES_MAX + 1]; /* by their numbers as nodes, which are above nodes */
};

/* These write paths and names; out must have room for LAB_STR bytes. */
#define LAB_STR 128
void lab_netns(const struct lab *l, int node, char *out);        /* mesh-<name>-nK; 0 = client, -1 = switch */
void lab_router_netns(const struct lab *l, int node, char *out); /* mesh-<name>-rK */
void lab_port_name(int node, char *out);                         /* of the switch; 0 = client */
void lab_cgroup(const struct lab *l, int node, char *out);       /* mesh-<name>-nK */
/* 172.31.<i>.<host>, or fd31:<i>::<host> with both numbers in hexadecimal; the resolver is host 2 */
void lab_host_address(const struct lab *l, int host, char *out);
void lab_address(const struct lab *l, int node, char *out); /* the one that it advertises; 0 = client */
void lab_run_dir(const struct lab *l, int node, char *out); /* node 0: the lab's own directory */
void lab_state_dir(const struct lab *l, int node, char *out);
void lab_socket(const struct lab *l, int node, char *out);
/* The host name; false if the lab has no such node. */
bool lab_node_name(const struct lab *l, int node, char *out);
/* The node with this host name; 0 = client, -1 = none. */
int lab_node_find(const struct lab *l, const char *name);

bool lab_name_valid(const char *name);
/* The driver that the text of --data-plane gives a node: "auto", "ebpf", "nft". NULL: the text is wrong. */
const char *lab_data_plane(const char *text, int node);
[[nodiscard]] int lab_load(const char *name, struct lab *l, struct mesh_err *err);
[[nodiscard]] int lab_save(const struct lab *l, struct mesh_err *err);
/* The names of all labs. */
void lab_names(struct str_list *out);
/* Adds the labs of which only the disk has something, as after a reboot. */
void lab_names_on_disk(struct str_list *out);
/* Taken while a lab is created or removed, so that two never choose the same subnet. Released when the fd closes. */
[[nodiscard]] int lab_lock(struct mesh_err *err);
/* Finds a third octet that no lab and no route of the host uses. */
[[nodiscard]] int lab_choose_index(struct mesh_err *err);

/* topology.c. The plans append commands for "ip -batch" in that namespace; node 0 is the client. */
bool lab_has_router(const struct lab *l, int node);
void lab_plan_switch(const struct lab *l, struct buf *b);
void lab_plan_port(const struct lab *l, int node, struct buf *b); /* in the switch's namespace */
void lab_plan_router(const struct lab *l, int node, struct buf *b);
void lab_plan_host(const struct lab *l, int node, struct buf *b);
/* Appends the router's rules for nft, if it has any. */
void lab_plan_translation(const struct lab *l, int node, struct buf *b);

/* Chooses the subnet, saves the lab, and creates namespaces, switch, links, addresses and bpffs. Needs lab_lock. */
[[nodiscard]] int lab_net_up(struct lab *l, struct mesh_err *err);
/* Connects one more node to a flat lab. */
[[nodiscard]] int lab_net_add(const struct lab *l, int node, struct mesh_err *err);
/* "ip netns add" leaves a mount at /run/netns. If a lab caused it, it is removed with the last lab. */
void lab_netns_dir_note(void);
void lab_netns_dir_restore(void);
[[nodiscard]] int lab_link_set(const struct lab *l, int node, bool up, struct mesh_err *err);
/* 1 up, 0 down, -1 unknown. */
int lab_link_get(const struct lab *l, int node);
/* The same, by a socket of the switch's namespace. */
int lab_port_state(int sock, int node);
/* Moves this process into a network namespace, numbered as for lab_netns. */
[[nodiscard]] int lab_enter_netns(const struct lab *l, int node, struct mesh_err *err);

/* A process that ends with the lab. open runs in it, and must leave it in one of the lab's namespaces. */
struct lab_server {
	const char *name;
	int (*open)(const struct lab *l, int *fds, struct mesh_err *err); /* fds has room for LAB_NODES_MAX + 1 */
	void (*serve)(const struct lab *l, const int *fds);
};
/* Returns when open has, with its error. */
[[nodiscard]] int lab_server_start(const struct lab *l, const struct lab_server *s, struct mesh_err *err);
[[nodiscard]] int lab_vpn_start(const struct lab *l, struct mesh_err *err);

/* The daemon of a node. lab_daemon_pid returns -1 when it does not run. */
pid_t lab_daemon_pid(const struct lab *l, int node);
[[nodiscard]] int lab_daemon_start(const struct lab *l, int node, struct mesh_err *err);
/* Sends SIGTERM and waits, then SIGKILL. hard: SIGKILL at once. */
[[nodiscard]] int lab_daemon_stop(const struct lab *l, int node, bool hard, struct mesh_err *err);
/* Waits until the API socket answers. If the daemon ends, the error has the end of its log. */
[[nodiscard]] int lab_daemon_wait(const struct lab *l, int node, int timeout_ms, struct mesh_err *err);
/* Moves this process into a node's network namespace (0 = client) and gives it private mounts. */
[[nodiscard]] int lab_enter(const struct lab *l, int node, struct mesh_err *err);

/* resolver.c: the lab's own DNS server. Names of a lab are not sent to other servers. */
void lab_resolver_address(const struct lab *l, char *out);
/* Call after lab_net_up. Starts a process that ends with the lab. */
[[nodiscard]] int lab_resolver_start(const struct lab *l, struct mesh_err *err);
/* -1: the lab has none. The pid may belong to another process by now. */
pid_t lab_resolver_pid(const struct lab *l);
[[nodiscard]] int lab_resolver_files(const struct lab *l, struct mesh_err *err);
[[nodiscard]] int lab_resolver_mount(const struct lab *l, struct mesh_err *err);
/* Turns a question of n bytes into its answer, which may be 28 bytes longer. Returns its length; 0: no answer. Pure. */
size_t lab_resolver_answer(const struct lab *l, uint8_t *m, size_t n);

/* Removes everything of a lab, in whatever state it is. */
[[nodiscard]] int lab_sweep(const char *name, struct mesh_err *err);
/* The same before a lab is made: the directory that lab_lock has locked stays. */
[[nodiscard]] int lab_sweep_remains(const struct lab *l, struct mesh_err *err);
/* The same for one node, whose daemon is killed. */
[[nodiscard]] int lab_sweep_node(const struct lab *l, int node, struct mesh_err *err);

/* Runs a program with text as its input (may be NULL). Its output becomes the error's text. */
[[nodiscard]] int lab_run(const char *const *argv, const char *text, struct mesh_err *err);
[[nodiscard]] int lab_mkdirs(const char *path, struct mesh_err *err);
