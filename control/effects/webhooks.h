/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the one queue through which all features post to users' webhooks. Each webhook gets one post at a time, in order,
 *       and none during a drill. The features say what is next, and keep the results (feature_jobs.posts).
 * Loop: libuv.
 */
#pragma once

#include "control/effects/jobs.h"

/* Hands the results of attempts to the runner's feature, and starts its posts that are due. */
void webhooks_pass(struct runner *r, struct store_tx *tx);
void webhooks_settled(struct runner *r, bool applied);
void webhooks_close(struct runner *r);
