/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   keeps links of ours ("mesh+", "natmesh") in firewalld's zone "trusted". Its other zones reject what is forwarded, and since
 *         version 2.2 nobody else may change its table. Only the runtime configuration changes, which a reload forgets.
 * Owner:  all zero is a new struct zone. zone_fini waits for a firewall-cmd that still runs.
 * Thread: the data plane's. zone_leave blocks for firewall-cmd; zone_keep does not.
 */
#pragma once

#include <pthread.h>

#include "dataplane/parts/firewall/ruleset.h"

struct zone {
	pthread_t thread; /* runs firewall-cmd */
	bool running;
	bool joined;              /* this daemon has asked for the zone */
	int64_t next_at, wait_ns; /* the next try, and the pause after the last one */
};
void zone_fini(struct zone *z);

/* Called every second. Links that the owner has given a zone stay there. wanted false takes our own request back. */
void zone_keep(struct zone *z, const struct fw_tables *all, const char *links, bool wanted);
void zone_leave(struct zone *z, const struct fw_tables *all, const char *links);
