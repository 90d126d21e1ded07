/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the subnets and addresses that the files of the VPN's peers have. Private to control/manager/allocator. */
#pragma once

#include "control/manager/allocator/books.h"
#include "control/model/network/vpn.h"

/* Returns the grant for that name of the newest peer that has one, or NULL. */
const struct md_grant *peers_grant(const struct alloc *a, const char *network);
/* Does c overlap the subnet of a grant? *what: that subnet. */
bool peers_cover(const struct alloc *a, struct cidr c, struct cidr *what);
/* The network of this name has got its subnet. */
void peers_take_again(struct alloc *a, const char *network);
void peers_fini(struct alloc *a);
