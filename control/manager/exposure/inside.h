/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: lists what belongs to the cluster, which no rule for a host name opens. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "dataplane/state/inside.h"

/* Appends the subnets of its overlay networks, and the addresses of its nodes and its own, as dp_service.inside has them. */
void cluster_inside(const struct store *s, struct str_list *out);
/* Returns that list as the nodes read it. */
struct dp_inside cluster_inside_ranges(const struct store *s);
/* May the event have changed that list? */
bool cluster_inside_changes(const struct store_event *ev);
