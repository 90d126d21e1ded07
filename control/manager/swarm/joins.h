/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  decides on the leader whether a node with md_node.joining stays, waits for its encryption, or is refused. Pure.
 *        Until it stays, the node's state is UNKNOWN and it is no member of Raft. A refused node is deleted.
 * Rule:  a joining node is judged only against nodes that have stayed. So of two that join at once, the second tests the pair.
 * Units: ns of the dispatcher's clock.
 */
#pragma once

#include "base/os/clock.h"
#include "control/manager/store/store.h"
#include "control/model/objects/node.h"

#define JOINS_LIMIT_NS (90 * NS_PER_SEC) /* The node loads its BPF programs in this time too. */
#define JOINS_AWAY_NS (30 * NS_PER_SEC)  /* A node gives up its first session after 20 s. */

/* It is all zero at first. */
struct joins {
	struct map nodes; /* id -> what the leader remembers of a joining node */
};
void joins_fini(struct joins *j);

/*
 * May a node that asks for a certificate turn out to need encryption? Its subnet is not known yet, nor whether it is behind NAT.
 * seen is the source of its request. All addresses may be NULL.
 */
bool joins_may_wait(const struct store *s, const char *advertise, const char *data_path, const char *seen);
/* Takes the description in a node's hello. Fails for a node whose release cannot wait, and must get no welcome. */
[[nodiscard]] int joins_greet(struct joins *j, const struct store *s, const char *node,
                              const struct md_node_description *d, int64_t now, struct mesh_err *err);
bool joins_waits(const struct joins *j, const struct md_node *n);

struct joins_view {
	bool (*connected)(void *arg, const char *node);
	/* Have all live nodes acknowledged this node's key? */
	bool (*known)(void *arg, const char *node);
	void *arg;
	struct mesh_rng *rng;
};
/* Call it after the dispatcher's step. Returns the time of the next step, or INT64_MAX. */
int64_t joins_step(struct joins *j, struct store_tx *tx, const struct joins_view *v, int64_t now);
/* Why a step has deleted the node, or NULL. The text is valid until the next step. */
const char *joins_refusal(const struct joins *j, const char *node);
