/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the interface of the data plane's parts. Each has a folder here, and shows the others only its part.h.
 * Order:  operations run in the order of PARTS; remove and close run in the opposite one.
 * Thread: the data plane's.
 */
#pragma once

#include "dataplane/node/node.h"

/* The driver opens between these two lists. */
/* clang-format off */
#define EARLY_PARTS(X) X(links) X(nat) X(underlay) X(subnets) X(forwarding) X(pairs) X(tunnel) X(dns)
#define LATE_PARTS(X) X(wireguard) X(liveness) X(shortcut) X(uplinks) X(proxied) X(interfaces) X(macvlan) X(outside) \
	X(segments) X(bandwidth) X(addresses) X(host) X(egress) X(sleep) X(grants) X(outcomes) X(firewall) X(fastpath) \
	X(listeners) X(outliers) X(stuck) X(refusals) X(trace) X(gateway)
/* clang-format on */
#define PARTS(X) EARLY_PARTS(X) LATE_PARTS(X)

/* The states of all parts. They exist before the first one opens. */
struct parts {
#define X(name) struct name##_part *name;
	PARTS(X)
#undef X
};

/* One look at the node's namespace. */
struct dump {
	struct kern_links links;
	struct kern_addrs addrs, held;             /* held: those of the cluster */
	struct kern_routes routes, local, nowhere; /* nowhere: those without a link */
};
[[nodiscard]] int dump_read(struct kern *k, struct dump *l);
void dump_fini(struct dump *l);
/* Returns NULL if there is no such link. */
const struct kern_link *dump_link(const struct dump *l, int ifindex);

/* The stages of a pass. */
enum stage {
	BEFORE_PLAN,
	BEFORE_TABLES,   /* pass.ops is set from here on */
	BEFORE_REMOVALS, /* the driver's tables have the new entries, and still the old ones */
	AFTER_TABLES,    /* the tables have lost the old entries */
	AFTER_REPORTS,   /* managers do not wait for this */
	STAGE_MAX
};
struct pass {
	struct plan_ops ops;
	int code;                 /* the first failure; with one, the version is not in force */
	bool again;               /* another pass has to follow in a second */
	bool replan;              /* which plans everything */
	bool swept;               /* this pass has removed what an earlier run left */
	struct str_list problems; /* for the node's status */
};
/* Adds the problem, and asks for another pass. */
void pass_retry(struct pass *p, const char *problem);

/* One turn of the loop. */
struct turn {
	int64_t now;
	bool second; /* true once a second */
	int fds[8];  /* readable */
	size_t n_fds;
};
bool turn_has(const struct turn *t, int fd);
/* Of two times, where 0 means never. */
int64_t earliest(int64_t a, int64_t b);

/* Every operation may be NULL. */
struct part {
	/* The size of its state, which is zeroed and begins with a pointer to the node. With 0, the operations get the node. */
	size_t size;
	int (*open)(void *self, const struct parts *others, struct mesh_err *err);
	/* Links, addresses or routes of the machine may have changed. */
	void (*observe)(void *self, struct dump *l);
	void (*apply[STAGE_MAX])(void *self, struct pass *pass);
	/*
	 * Compares what it has set in the kernel with what is there: the ruleset of nftables, or all else. Returns what
	 * somebody has changed, or NULL. The next pass completes the repair.
	 */
	const char *(*keep)(void *self, bool ruleset);
	/* Returns when poll has work, apart from its descriptors and each second; 0: never. */
	int64_t (*due)(void *self);
	void (*poll)(void *self, const struct turn *turn);
	void (*report)(void *self, struct dp_stats *out);
	/* Removes its traces from the kernel, before close. */
	void (*remove)(void *self);
	/* Leaves in the kernel what traffic needs. It also follows an open that has failed. */
	void (*close)(void *self);
};
#define X(name) extern const struct part name##_part;
PARTS(X)
#undef X
