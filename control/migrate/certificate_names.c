/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/migrate/batch.h"
#include "control/migrate/conversions.h"
#include "control/model/objects/secret.h"
#include "control/model/routes/certificate.h"

/*
 * Below level 11, a user's certificate was stored without its names. Once it has no origin, the front door reads the
 * user's secrets again, and stores the names. The certificate is served meanwhile.
 */
void migrate_certificate_names(struct store_tx *tx)
{
	struct migrate_batch batch = { 0 };
	STORE_EACH(store_tx_base(tx), STORE_SECRET, struct md_secret, was) {
		const struct md_certificate *c = was->certificate;
		if (!c || c->source != MD_CERT_SECRET || c->names.n || streq(c->origin, ""))
			continue;

		struct md_secret *secret = store_tx_edit(tx, STORE_SECRET, was->meta.id);
		free(TAKE(secret->certificate->origin));
		if (migrate_batch_fills(&batch, STORE_SECRET, secret))
			return;
	}
}
