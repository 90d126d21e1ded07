/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what users ask about certificates, as changes in a transaction. The leader's next step does the rest. Pure.
 * Errors: after one, the caller drops the transaction.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/routes/certificate.h"

/* Replaces the settings of ACME. An account binding that keeps its id may omit its key. Failed orders are due again. */
[[nodiscard]] int certs_configure(struct store_tx *tx, const struct md_acme_settings *settings, struct mesh_err *err);
/* Makes a name's certificate due now, also within a pause after failures. */
[[nodiscard]] int certs_renew(struct store_tx *tx, const char *host, struct mesh_err *err);
/* Drops the authority's root. The leader makes a new one, and signs its names again. */
[[nodiscard]] int certs_rotate(struct store_tx *tx, struct mesh_err *err);
/* Returns MESH_E_IN_USE for a secret of the leader that a route needs, and for the credentials for DNS. */
[[nodiscard]] int certs_check_removal(const struct store *s, const struct md_secret *secret, struct mesh_err *err);
