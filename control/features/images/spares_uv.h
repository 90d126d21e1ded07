/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the leader keeps each image that services need and no registry has on two nodes. It asks all nodes which of the
 *       needed images they have: soon after services or nodes have changed, and from time to time. It stores nothing.
 */
#pragma once

#include "control/doctor/findings.h"
#include "control/rpc/ask.h"

/* While this manager leads. */
struct spares *spares_open(uv_loop_t *loop, struct store *store, struct mux *mux);
/* s may be NULL. */
void spares_close(struct spares *s);
/* Adds a problem for each image of which no second copy could be made. s may be NULL. */
void spares_report(const struct spares *s, struct doctor_report *r);
