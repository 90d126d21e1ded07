/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: opens the socket of one try, in the namespace of the node or of the task. */
#pragma once

#include "dataplane/parts/dns/messages.h"

/* Questions may leave from the namespace of this task. */
struct asker {
	int netns;
	struct dns_upstreams servers; /* its own; there may be none */
	bool restricted;              /* as in dns_opener_order */
};

/* These return a new socket, or -errno. The kernel picks its source port at random, and checks the sender of answers. */
[[nodiscard]] int way_from_here(const struct dns_upstream *to, const struct dns_ask *ask);
/* home is the node's namespace. */
[[nodiscard]] int way_from_task(const struct asker *task, int home, const struct dns_upstream *to,
                                const struct dns_ask *ask);
