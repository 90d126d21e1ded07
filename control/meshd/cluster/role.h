/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: turns this node into a manager or back into a worker, as the leader decides. */
#pragma once

#include "control/meshd/node/meshd.h"

/* Makes this node a manager or a worker, as the welcome says. */
void role_follow(struct meshd *m, const struct wire_welcome *w);
/* This manager does not lead any more, so it may become a worker. */
void role_leads_no_more(struct meshd *m);
/* Makes this manager a worker of the swarm that manager `by` went on with alone. */
void role_replaced(struct meshd *m, const struct wire_manager *by);
/* Calls cluster_managed once this manager's store is up to date. */
void role_sync(struct meshd *m);
