/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  which certificate clients trust most, and which names are served with that of another name. Pure.
 * Units: times ns since 1970.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/routes/certificate.h"

enum trust { TRUST_NONE, TRUST_CLUSTER, TRUST_STAGING, TRUST_FULL };

/* A certificate counts as ended shortly before it expires, so that the nodes have the next one in time. */
int64_t trust_end(const struct md_certificate *c);
enum trust trust_of(const struct md_certificate *c, int64_t now);
/* Returns the trust in the certificates that this ACME server signs. */
enum trust trust_of_directory(const char *url);

/*
 * Sets the cover of each certificate in tx: the name whose certificate is served in its place. secrets has the ids of
 * all certificates, and wishes comes from wishes_gather. Returns when the result may change by itself, or INT64_MAX.
 */
int64_t cover_choose(struct store_tx *tx, const struct str_list *secrets, const struct map *wishes);
/* Returns until when a name needs no order, because the cluster renews the wildcard that covers it; or else 0. */
int64_t cover_spares_order(const struct store *s, const struct md_certificate *c);
