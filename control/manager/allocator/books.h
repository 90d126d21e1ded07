/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: records of who holds what. Private to control/manager/allocator. */
#pragma once

#include "base/net/ip_addr.h"
#include "base/core/map.h"
#include "control/manager/allocator/allocator.h"

#define POOL_MAX 65536u
#define FREED_MAX 64u

struct aport {
	uint32_t key;      /* protocol << 16 | published */
	const char *owner; /* its entry in alloc.ports */
};

/* One network's addresses. */
struct anet {
	char id[MESH_ID_LEN + 1];
	char *name;
	uint32_t vni;
	bool ingress;
	struct cidr subnet; /* bits 0: none yet */
	struct cidr range;  /* where addresses are allocated: the subnet or its ip_range */
	uint32_t gateway;
	struct ip_addr net6; /* prefix of its IPv6 addresses (base/net/ip_addr.h), or none */
	unsigned bits6;
	bool no4;         /* its objects have IPv6 addresses only */
	uint8_t *holders; /* for each address of range, how many objects hold it */
	size_t used;      /* addresses with a holder */
	bool lowest;      /* the lowest free address is given, also one that was just freed */
	uint32_t cursor;  /* next-fit, index into range */
	int64_t resumed;  /* creation time of the newest object put while resuming */
	/*
	 * The last freed addresses. Used only when no other is free, as next-fit may start anywhere after a change of
	 * leader.
	 */
	uint32_t freed[FREED_MAX];
	uint32_t n_freed;
	struct map formers;          /* address -> int64_t, until when it is the former address of a task */
	size_t users;                /* number of addresses that objects hold */
	uint64_t *changes;           /* struct alloc.changes */
	const struct map *left;      /* struct alloc.left */
	const struct map *kept;      /* struct alloc.kept */
	struct md_network_spec *lan; /* of a macvlan or ipvlan network, which has no subnet here; else NULL */
	uint32_t lan_next;           /* next-fit, an address */
};
struct aplace {
	struct anet *net;
	uint32_t addr;
};
/* An address that is in use on a LAN. */
struct alan {
	size_t holders;
	char *slot; /* of all its holders (alan_slot); NULL: they have none in common */
};
/* What a service or task holds. */
struct aholder {
	struct VEC(struct aplace) places;
	struct VEC(uint32_t) left; /* a task's addresses on networks that were removed */
	struct ip_addrs lan;       /* its entries of alloc.lan */
	struct VEC(struct aport) ports;
	char *name; /* name of a service */
};
/* A range in use on a node: the subnet of a link, or a route. */
struct ataken {
	struct cidr range;
	bool link;
};
struct anode {
	char *hostname;
	struct VEC(struct ataken) taken;
	struct VEC(uint32_t) listening; /* protocol << 16 | port */
};
struct alloc {
	struct map nets;     /* id -> struct anet */
	struct map by_name;  /* name -> struct anet */
	struct map services; /* id -> struct aholder */
	struct map tasks;    /* id of a task or a member -> struct aholder */
	struct map members;  /* id -> struct md_member */
	struct map peers;    /* id -> struct md_peer */
	struct map granted;  /* id of a peer -> struct aholder */
	struct map kept;     /* id of a volume -> its kept addresses (kept.c) */
	struct map nodes;    /* id -> struct anode */
	struct map routed; /* id of a routed address of the cluster, or of a macvlan or ipvlan network -> struct cidr */
	struct map ports;  /* "protocol/port" -> struct str_list of service ids, never empty */
	/*
	 * Address -> size_t, how many tasks have it on a network that was removed while they stop. No other network
	 * gives it out meanwhile: that may have the same subnet and VNI, and nodes know a task by these.
	 */
	struct map left;
	struct map lan;   /* address -> struct alan */
	struct map hosts; /* id of a node, or of an address of the cluster -> struct aholder */
	struct anet *ingress;
	struct aholder reserved; /* see alloc_reserve */
	struct VEC(struct cidr) pools;
	unsigned subnet_bits;
	uint64_t subnet_cursor; /* end of the last subnet allocated */
	uint32_t vni_cursor, port_cursor;
	uint64_t changes; /* how often an address got its first holder or lost its last */
	bool resuming;
};

struct anet *anet_of(const struct alloc *a, const char *target);
/* Number of addresses that tasks and VIPs can get. */
size_t anet_total(const struct anet *n);
/* The next free address; false when there is none. */
bool anet_next(struct anet *n, uint32_t *addr);
/* Is addr held, reserved or outside the range? */
bool anet_held(const struct anet *n, uint32_t addr);
/* NULL: nobody has it. */
const struct alan *alan_of(const struct alloc *a, const struct ip_addr *ip);
/* A text that the tasks of one slot have in common; NULL without a service. The caller frees it. */
char *alan_slot(const struct md_task *t);
/* Returns the attachment of t's member to the network, or NULL. */
const struct md_attachment *anet_member(const struct alloc *a, const struct anet *n, const struct md_task *t);
/* Returns the holder with this id in m, which holds nothing now. */
struct aholder *holder_of(struct alloc *a, struct map *m, const char *id);
void holder_del(struct alloc *a, struct map *m, const char *id);
void holder_take(struct aholder *h, struct anet *n, uint32_t addr);
void holder_release(struct alloc *a, struct aholder *h);
const char *port_owner(const struct alloc *a, uint32_t key);
void port_take(struct alloc *a, struct aholder *h, const char *service, uint32_t key);
