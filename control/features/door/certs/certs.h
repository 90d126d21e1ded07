/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the leader's decisions about certificates (docs/guides/certificates.md): which name gets one from where, when it is
 *        renewed, and when a failed order is repeated. All that a next leader must know is in the store.
 * Pure:  (store, now) -> changes in a transaction. Only the bytes of new keys are random.
 * Units: times ns since 1970.
 */
#pragma once

#include "base/os/clock.h"
#include "control/manager/store/store.h"
#include "control/model/routes/certificate.h"

#define CERTS_ORDERS_MAX 4                     /* So many orders run at a time. */
#define CERTS_ROUTES_POLL_NS (250 * NS_PER_MS) /* has_routes is polled at this interval. */

/* The leader knows these things besides the store. */
struct certs_leader {
	struct mesh_rng *rng;
	bool public_acme;         /* Without a configured directory, Let's Encrypt is asked for public names. */
	bool has_dns_program;     /* The leader can prove names by DNS without a provider. */
	const struct map *orders; /* The keys are the hosts whose order runs, or has a result that is not stored yet. */
	struct str_list tokens;   /* These are the tokens of those orders' HTTP challenges. */
	/* Has every live node acknowledged the routes, the thumbprint and the tokens that are in the store? */
	bool (*has_routes)(void *arg);
	void *arg;
};

/*
 * Makes the stored certificates match the routes. An order is counted in tx before it begins: the caller begins one for
 * each host in "begin" once tx is committed. Returns the time of the next call, INT64_MAX if only a change asks for one.
 */
int64_t certs_step(struct store_tx *tx, const struct certs_leader *leader, struct str_list *begin);
/* Can this change of the store give certs_step work? */
bool certs_concerns(const struct store_event *ev);

/* A result says how an order has ended. It borrows all that it points to. */
struct certs_result {
	const char *host, *directory;
	struct bytes pem;   /* This holds the chain and the key. It is empty after a failure. */
	const char *output; /* The ACME client wrote this, if it failed. */
	bool obsolete;      /* The settings have changed since the order began, so a failure does not count. */
	const char *reason; /* This replaces output if meshd itself has found the failure. */
};

/* Stores the certificate, or the failure and the time of the next attempt. Returns the stored failure, or NULL. */
const char *certs_finish(struct store_tx *tx, const struct certs_result *r);
