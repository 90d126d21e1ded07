/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: whether scheduled work has to wait for a machine that the leader reboots. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/nodes/reboot.h"

#define REBOOTING_POLL_NS (2 * NS_PER_SEC) /* Work that waits notices the end of the reboot after this time. */

/* A reboot is under way from its order until the machine's services are well again, or until it has failed. */
static inline bool rebooting_is_under_way(const struct store *s)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (md_reboot_under_way(n))
			return true;
	return false;
}
