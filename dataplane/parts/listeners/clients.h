/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: says whose connections a task has. Pure. */
#pragma once

#include "dataplane/netlink/sockdiag.h"
#include "dataplane/node/node.h"

/* Returns "5 connections of 192.0.2.9, scraper.1 and others" for a list that is not empty. The caller frees it. */
char *clients_describe(const struct node *node, const struct sd_socks *connections);
