/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the addresses that members had with their volumes. Private to control/manager/allocator. */
#pragma once

#include "control/manager/allocator/books.h"

struct akept {
	char *network, *service; /* These are names. */
	uint64_t slot;
	int64_t since;
	size_t rank; /* The member had so many older networks. */
	uint32_t addr;
	struct cidr subnet;  /* Its bits are 0 on a network without IPv4. */
	struct ip_addr net6; /* It is none without IPv6, and for a prefix other than /64. */
};

/* Returns the newest record of the network, or NULL. With a task, only those of its member count. */
const struct akept *kept_find(const struct map *kept, const char *network, const struct md_task *t);
bool kept_has(const struct map *kept, const char *network, uint32_t addr);
void kept_fini(struct map *kept);
