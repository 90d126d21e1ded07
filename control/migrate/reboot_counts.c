/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/migrate/batch.h"
#include "control/migrate/conversions.h"
#include "control/model/nodes/reboot.h"

/* Below level 23, a count was the text "UP" or "UP READY" under the service's id. */
static struct md_reboot_count count_of(const struct str_pair *text)
{
	struct md_reboot_count count = { 0 };
	char *rest;
	mesh_id_set(count.service.s, text->key);
	count.up = strtoull(text->value, &rest, 10);
	count.ready = strtoull(rest, NULL, 10);
	return count;
}

void migrate_reboot_counts(struct store_tx *tx)
{
	struct migrate_batch batch = { 0 };
	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, was) {
		if (!was->reboot || !was->reboot->old_counts.n)
			continue;

		struct md_node *n = store_tx_edit(tx, STORE_NODE, was->meta.id);
		LIST_EACH(&was->reboot->old_counts, const struct str_pair, text)
			*LIST_ADD(&n->reboot->counts) = count_of(text);
		smap_clear(&n->reboot->old_counts);
		if (migrate_batch_fills(&batch, STORE_NODE, n))
			return;
	}
}
