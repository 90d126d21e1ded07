/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the effects around the leader's decisions about certificates (control/features/door/certs/certs.h): it runs the orders
 *       that they ask for, and brings the results into the leader's transactions.
 */
#pragma once

#include "control/manager/store/store.h"

struct manager;
/* While this manager leads. */
struct certs *certs_open(struct manager *mgr);
/* Ends the orders that run; the next leader repeats them. c may be NULL. */
void certs_close(struct certs *c);
/* The leader's part of each pass. Returns when it wants the next one; wall clock. certs_settled must follow. */
int64_t certs_look(struct certs *c, struct store_tx *tx);
/* Whether the transaction of the last look was applied. */
void certs_settled(struct certs *c, bool applied);
