/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/migrate/batch.h"
#include "control/migrate/conversions.h"
#include "control/model/stacks/history.h"

/* A service that was last updated below level 7 has only its previous spec. Since when either applied is not known. */
void migrate_histories(struct store_tx *tx)
{
	struct migrate_batch batch = { 0 };
	STORE_EACH(store_tx_base(tx), STORE_SERVICE, struct md_service, was) {
		if (was->spec_number || !was->previous_spec)
			continue;

		struct md_service *svc = store_tx_edit(tx, STORE_SERVICE, was->meta.id);
		md_history_append(svc, was->previous_spec, 1, 0);
		svc->spec_number = 2;
		svc->spec_since = 0;
		if (migrate_batch_fills(&batch, STORE_SERVICE, svc))
			return;
	}
}
