/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   makes the names of nodes behind NAT (base/net/underlay.h) addresses that the kernel routes to, through a device
 *         of their own (docs/internals/nat.md). Both drivers send over it as over any link. Nothing of it exists
 *         while no node of the cluster is behind NAT.
 * Life:   the device, its routes and its filter outlive nat_close. The next daemon finds the paths in RUN/nat.paths.
 * Thread: the data plane's.
 */
#pragma once

#include "dataplane/dp.h"
#include "dataplane/state/desired.h"
#include "dataplane/wire/wire.h"

struct nat;
struct nfnl;
struct nat_config {
	const struct wire *wire; /* borrowed */
	const char *run_dir;
	uint16_t vxlan_port;
	int epfd; /* gets the socket for hellos */
};
struct nat *nat_new(const struct nat_config *c);
/* NULL is fine. */
void nat_close(struct nat *n);
/* Removes everything from the kernel. */
void nat_remove(struct nat *n);

/* Makes the device of a node behind NAT, whose name is an address of that device. Does nothing for other addresses. */
[[nodiscard]] int nat_own_name(struct nat *n, const char *data_path_addr, struct mesh_err *err);
/* The nodes have changed. self: this node's data path address; source: the address that its tunnels leave from. */
void nat_nodes(struct nat *n, const struct desired *s, const struct ip_addr *self, const struct ip_addr *source);

/* When to call nat_step; 0: never. */
int64_t nat_at(const struct nat *n);
bool nat_has_fd(const struct nat *n, int fd);
/* Reads and sends hellos, and repairs what others have removed. True: nat_problem() has changed. */
bool nat_step(struct nat *n, int64_t now);
/* Is the table as it should be? If not, the next nat_step writes it. */
bool nat_stands(struct nat *n, struct nfnl *l);
/* What does not work; empty: nothing. */
const char *nat_problem(const struct nat *n);
bool nat_lacks_path(const struct nat *n, const struct ip_addr *addr);
/* Replaces out by this node's paths to the others, if it is behind NAT. */
void nat_describe(const struct nat *n, const struct desired *s, struct dp_paths *out);
