/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what happens before the daemon stops. */
#pragma once

#include "control/meshd/node/meshd.h"

/*
 * Hands the cluster's addresses over and, if the machine shuts down, ends all containers (shutdown_stage.h); then calls
 * then, once. certain: it does; else systemd is asked.
 */
void shutdown_begin(struct meshd *m, bool certain, void (*then)(struct meshd *m));
/* Ends the present wait; only while m->shutdown is set. */
void shutdown_hurry(struct meshd *m);
