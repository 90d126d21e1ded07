/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: decides when a rotation of the cluster's root certificate takes its next step. Pure.
 * Steps: 1. All nodes trust the new root beside the old one. 2. The new root signs, and all nodes get new certificates. 3. The
 *       old root is removed. Each step waits for every node of the cluster, so no node meets a certificate that it cannot check.
 */
#pragma once

#include "control/manager/store/store.h"

enum roots_step {
	ROOTS_WAIT,   /* some node is not ready, or no rotation is running */
	ROOTS_SWITCH, /* the new root can start to sign */
	ROOTS_END     /* the old roots can be removed */
};
/* trusted: the cluster's present roots as PEM, to compare with what the nodes report. */
enum roots_step roots_step(const struct store *s, const char *trusted);
