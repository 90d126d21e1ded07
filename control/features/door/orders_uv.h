/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the effects around the leader's decisions about certificates (control/features/door/certs/certs.h): it runs the orders
 *       that they ask for, and brings the results into the leader's transactions.
 */
#pragma once

#include <uv.h>

#include "control/manager/store/store.h"

/* All is borrowed. */
struct certs_config {
	uv_loop_t *loop;
	struct store *store;
	struct disp *disp;
	struct mesh_rng *rng;
	const char *run_dir, *shim;
	const char *dns_program; /* may be NULL */
	bool public_acme;
	void (*wake_at)(void *arg, int64_t at); /* asks for a pass; wall clock */
	void *arg;
};
/* While this manager leads. */
struct certs *certs_open(const struct certs_config *config);
/* Ends the orders that run; the next leader repeats them. c may be NULL. */
void certs_close(struct certs *c);
/* The leader's part of each pass. Returns when it wants the next one; wall clock. certs_settled must follow. */
int64_t certs_pass(struct certs *c, struct store_tx *tx);
/* Whether the transaction of the last pass was applied. */
void certs_settled(struct certs *c, bool applied);
