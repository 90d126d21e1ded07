/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what a node knows of the others that do not answer its probes, as a map by node id. Pure. */
#pragma once

#include "base/core/map.h"
#include "dataplane/state/state.h"

enum silence {
	SILENCE_NONE,
	SILENCE_SHORT, /* new connections avoid the node, and nothing is forgotten */
	SILENCE_LONG,  /* its clients get other tasks */
};

void silence_set(struct map *silent, const node_id *node, enum silence how);
/* silent may be NULL. */
enum silence silence_of(const struct map *silent, const node_id *node);
/* The same for an endpoint of another node. The leader's suspicion counts as a short silence. */
enum silence silence_at(const struct map *silent, const struct dp_endpoint *e);

/* The state that an endpoint has apart from the silence of its node. */
static inline enum dp_backend_state silence_own_state(const struct dp_endpoint *e)
{
	return e->suspected ? DP_SERVING : (enum dp_backend_state)e->state;
}
