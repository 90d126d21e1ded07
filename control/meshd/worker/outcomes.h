/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the one source of the outcomes of this node's tasks (dataplane/state/outcomes.h). The data plane has their calls
 *       and names. Their limits are read here, every five seconds; with more than 100 tasks that takes longer.
 *       Every fourth reading also samples the data that waits in their sockets.
 */
#pragma once

#include "dataplane/state/outcomes.h"

struct meshd;
struct why_record;

struct outcomes *outcomes_open(struct meshd *m);
/* o may be NULL. */
void outcomes_close(struct outcomes *o);
/* The calls are a second old at most, or as new as the last network_stats. out must be cleared. */
void outcomes_get(struct meshd *m, struct node_outcomes *out);
/* Adds the ports at which data has waited unread for WHY_UNREAD_NS. */
void outcomes_get_unread(const struct meshd *m, struct why_record *out);
