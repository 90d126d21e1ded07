/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the loop that compares what meshd has changed on the machine (docs/reference/host.md) with the kernel, and
 *         repairs it. Rules and zones in the firewalls of others are kept by dp_firewall.c.
 * Thread: the data plane's.
 */
#pragma once

#include "dataplane/dp_int.h"

/* Comes before the first route is set. */
void dp_keep_open(struct dp *d);
void dp_keep_close(struct dp *d);
/* Called every second. */
void dp_keep(struct dp *d);
/* Turns forwarding on again. */
void dp_keep_forwarding(struct dp *d);
