/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   applies what rules.h decides: two nftables transactions a change, routes and neighbours of the tunnel device.
 * Owner:  tables "ip <mark>_lb" and "netdev <mark>_lb", or "ip6 <mark>_lb" and "netdev <mark>_lb6"; that protocol's routes of WIRE_PROTOCOL over
 *         the tunnel device.
 * Thread: the data plane's; blocks. A change of one service takes some milliseconds.
 * Life:   everything outlives the process. The first commit after steer_open replaces the rules in one transaction,
 *         around what was counted and whom connections were passed on to; translations are connection tracking's.
 */
#pragma once

#include "dataplane/drivers/nft/rules.h"
#include "dataplane/netlink/conntrack.h"
#include "dataplane/netlink/kern.h"

struct steer;

/* six: for table ip6. */
[[nodiscard]] int steer_open(struct kern *k, const char *mark, bool six, struct steer **out, struct mesh_err *err);
void steer_close(struct steer *l);
/* Can this kernel run the driver? Creates tables of the same kind and deletes them, in one transaction. 0: it can. */
[[nodiscard]] int steer_probe(struct steer *l, const char *vxlan, const struct ip_addr *self, struct mesh_err *err);

/* Can rules set the time of a flow in conntrack? That needs CONFIG_NF_CONNTRACK_TIMEOUT and CONFIG_NFT_LIMIT. */
bool steer_sets_timeouts(struct steer *l);

[[nodiscard]] int steer_commit(struct steer *l, const struct rules_in *in, int vxlan_ifindex, struct mesh_err *err);
/* Puts the changes of b into force; all of b after a commit that loaded everything. */
[[nodiscard]] int steer_ban(struct steer *l, const struct bans *b, struct mesh_err *err);
/* Is the part that never changes complete? If not, the next commit loads everything. */
bool steer_stands(struct steer *l);
/* The rules of the last commit, or NULL if the tables may have others. They are valid until the next commit. */
const struct rules *steer_in_force(const struct steer *l);
/* Makes the next commit load everything. */
void steer_reload(struct steer *l);

/* Reads all counters; steer_counter and steer_counted return them. */
[[nodiscard]] int steer_count(struct steer *l);
struct nft_count steer_counter(const struct steer *l, const char *name);
struct nft_count steer_counted(const struct steer *l, enum rules_counting what, const struct ip_addr *ip);

/* As redirect in struct driver. */
[[nodiscard]] int steer_redirect(struct steer *l, const struct ip_addr *address, const struct ip_addr *from,
                                 const struct ip_addr *to);
/* Lists connections that this machine translated (dataplane/netlink/conntrack.h). */
[[nodiscard]] int steer_translated(struct steer *l, struct ct_flows *out);

/* Removes the routes and neighbours of an earlier run that nothing wants any more. */
void steer_sweep(struct steer *l, int vxlan_ifindex);
/* Removes the tables and routes of both protocols, or of IPv6. It is no error if there are none. */
void steer_remove(struct kern *k, const char *mark, int vxlan_ifindex);
void steer_remove_six(struct kern *k, const char *mark, int vxlan_ifindex);
