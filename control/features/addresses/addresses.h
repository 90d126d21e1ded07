/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what managers decide about addresses of the cluster: which are admitted, which nodes may hold one and in which
 *         order, and planned moves. The nodes take an address over without them (dataplane/parts/addresses/).
 * Pure:   (store, request or time) -> changes in a transaction. Nothing is kept outside the store.
 * Errors: after one, the caller drops the transaction.
 */
#pragma once

#include "base/os/clock.h"
#include "control/manager/store/store.h"
#include "control/model/network/address.h"

#define ADDRESS_NODES_MAX 32                 /* of one address; each node gets the list */
#define ADDRESS_CHECK_NS (15 * NS_PER_SEC)   /* until one node must have checked a new address */
#define ADDRESS_LAGGARDS_NS (3 * NS_PER_SEC) /* until the others need not */
#define ADDRESS_MOVE_NS (10 * NS_PER_SEC)    /* until the target of a move must hold it */
#define ADDRESS_REFUSED_NS (60 * NS_PER_SEC) /* a refused one stays, so that its creator learns why */

/* ---- requests.c ---- */

/* By address, in any spelling, or by id. */
[[nodiscard]] int address_find(const struct store *s, const char *ref, const struct md_address **out,
                               struct mesh_err *err);
/* asked: its addr, routed and constraints count. Appends to warnings. */
[[nodiscard]] int address_create(struct store_tx *tx, const char *id, const struct md_address *asked,
                                 struct str_list *warnings, struct mesh_err *err);
/* to: NULL for the best of the other nodes. Changes nothing if to holds it already. */
[[nodiscard]] int address_move(struct store_tx *tx, const struct md_address *a, const struct md_node *to,
                               struct mesh_err *err);
/* force: also if services name it. */
[[nodiscard]] int address_remove(struct store_tx *tx, const struct md_address *a, bool force, struct mesh_err *err);
/* Appends the names of the services that name it for a port, their names or their way out. A range does not count. */
void address_services(const struct store *s, const struct md_address *a, struct str_list *out);
/* Refuses a network whose subnet contains an address of the cluster. */
[[nodiscard]] int address_check_network(const struct store *s, const struct md_network_spec *spec,
                                        struct mesh_err *err);

/* ---- nodes.c ---- */

/* Does a subnet such as "192.0.2.11/24" contain addr? False for NULL and for a text that is no subnet. */
bool address_within(const char *addr, const char *subnet);
/* Is addr an address of n's own? */
bool address_is_own(const struct md_node *n, const char *addr);
bool address_is_on_link(const struct md_node *n, const char *addr);
/* Why n is none of the address's nodes, whatever its state and availability: "is not on its link". NULL: it is one. */
const char *address_excludes(const struct md_address *a, const struct md_node *n);
/* Why n could not take the address now, whatever its availability: "is down". NULL: it could. */
const char *address_unable(const struct md_address *a, const struct md_node *n);
/* The same with its availability, and with what it would serve badly. */
const char *address_unfit(const struct store *s, const struct md_address *a, const struct md_node *n);
/* What the node has last said; n may be NULL. */
enum dp_fault address_fault(const struct md_address *a, const struct md_node *n);
/* Names may get no answer there, so other nodes are preferred. */
bool address_lacks_proxy(const struct md_node *n);
/* Would an encrypted service on the address get no clients through n? n may be NULL. */
bool address_lacks_encryption(const struct store *s, const struct md_address *a, const struct md_node *n);
/* Has the node last reported that it holds the address? n may be NULL. */
bool address_held_by(const struct md_address *a, const struct md_node *n);
/* Appends the ids of the nodes that may serve the address. They keep the order that they have in a. */
void address_nodes(const struct store *s, const struct md_address *a, struct str_list *out);
/* The one of nodes, other than a's holder, that could take it and has the fewest other addresses; NULL: none. */
const struct md_node *address_best(const struct store_tx *tx, const struct md_address *a, const struct str_list *nodes);
/* Puts an id first, and adds it if it is missing. */
void address_put_first(struct str_list *nodes, const char *node);
/* Orders the nodes to give the address to one of them. */
void address_begin_move(const struct store *s, struct md_address *a, const char *to, const char *reason);

/* ---- decide.c ---- */

/* Follows what nodes have reported, and their availability. Returns when to call it again, INT64_MAX for never. */
int64_t addresses_step(struct store_tx *tx);
