/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the IPv4 address that a program sees in place of an IPv6 client. */
#pragma once

#include <netinet/in.h>

/* Is the client a task on the network of the dialled address? The node lets no other client have that prefix. */
bool source_is_task(const struct in6_addr *client, const struct in6_addr *dialled);
/* Binds a socket to the address that stands for a client, which is the same in every task. False: it has failed. */
bool source_bind(int fd, const struct in6_addr *client);
