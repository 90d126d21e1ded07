/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   lets a service call the addresses that the resolver gives it for the host names of its rules (table.h). The
 *         kernel's maps have all that the next daemon needs.
 * Thread: answers come on the resolver's thread in the daemon, so none waits for a pass.
 */
#pragma once

#include "dataplane/parts/part.h"

/* Does a rule for a host name allow the service this address and port? */
bool grants_part_allows(struct grants_part *self, const service_id *service, const struct ip_addr *addr, uint16_t port);
