/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: keeps the proxy for programs that listen on IPv4 only (docs/internals/ipv6.md). */
#pragma once

#include "dataplane/parts/listeners/part.h"

/* Looks at the task's listeners now, and sets the time of the next look. */
void proxy_check(struct node *node, struct dp_task *t, int64_t now);
