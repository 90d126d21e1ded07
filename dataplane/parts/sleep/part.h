/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: reads packets to sleeping services from a veth pair that the driver sends them into, and sends them again once a
 *       task serves. dataplane/plan/hold.h decides.
 */
#pragma once

#include "dataplane/parts/part.h"

/* Is t of a service that may sleep and that no client waits for? Then its end delays nobody. */
bool sleep_takes(const struct sleep_part *self, const struct dp_task *t);
