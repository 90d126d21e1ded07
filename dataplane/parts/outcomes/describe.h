/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: says whom a task has called, and which rule has dropped the call. Pure. */
#pragma once

#include "dataplane/node/node.h"

/*
 * Sets the kind of e, and the name of a service. An unanswered call that the tables drop gets that outcome and its reason.
 * granted: a rule for a host name allows the call.
 */
void describe_call(const struct node *node, const struct dp_task *t, const struct ip_addr *ip, bool granted,
                   struct outcome_event *e);
