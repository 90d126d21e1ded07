/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: follows the machine's own addresses and listening ports (survey.h), and keeps it off the published ports. */
#pragma once

#include "dataplane/parts/part.h"

/* Looks at the listening ports now. Reports DP_HOST if anything of the host has changed. */
void host_look_ports(struct host_part *self);
/* As taken in struct plan_in; arg is the node. */
const char *host_takes(void *arg, uint8_t proto, uint16_t port, const struct str_list *addresses);
