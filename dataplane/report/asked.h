/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: gives the answers of outside name servers that a node's resolver remembers. */
#pragma once

#include "base/core/id.h"
#include "base/net/ip_addr.h"

struct dp;

/* at_s is the monotonic time of the answer. */
typedef void (*dp_asked_fn)(void *arg, const char *name, const struct ip_addr *addr, uint32_t at_s);
/* Visits each address that the service's tasks were given. Any thread. */
void dp_asked_each(struct dp *d, const service_id *service, dp_asked_fn fn, void *arg);
