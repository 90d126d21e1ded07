/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/allocator/former.h"

#include "control/manager/allocator/own_data.h"
#include "control/model/objects/network.h"

static bool is_kept(const struct store *s, const struct md_attachment *a)
{
	const struct md_network *n = store_get(s, STORE_NETWORK, a->network.s);
	return n && !n->spec.ingress && !a->lan && a->addresses.n;
}

service_id former_service(const struct store *s, const struct md_task *t)
{
	return task_has_own_data(s, t) ? (service_id){ 0 } : t->service;
}

void former_keep(struct store_tx *tx, const struct md_task *t)
{
	const struct store *s = store_tx_base(tx);
	struct md_former *f = NULL;
	if (!former_is_due(t) || store_tx_get(tx, STORE_FORMER, t->meta.id))
		return;
	for (size_t i = 0; i < t->attachments.n; i++) {
		if (!is_kept(s, &t->attachments.v[i]))
			continue;
		f = f ? f : store_tx_create(tx, STORE_FORMER, t->meta.id);
		f->service = former_service(s, t);
		/* Whole seconds, so that one transaction deletes many. */
		f->until = (store_tx_now(tx) + FORMER_NS + NS_PER_SEC - 1) / NS_PER_SEC * NS_PER_SEC;
		struct md_attachment *a = LIST_ADD(&f->attachments);
		a->network = t->attachments.v[i].network;
		strs_add(&a->addresses, t->attachments.v[i].addresses.v[0]);
	}
}

/* The store has them in the order of their times. One that is far ahead was made before the clock was set back. */
int64_t former_expire(struct store_tx *tx, size_t max)
{
	int64_t now = store_tx_now(tx);
	STORE_EACH(store_tx_base(tx), STORE_FORMER, struct md_former, f) {
		if (f->until > now && f->until - now < 2 * FORMER_NS)
			return f->until;
		if (!max--)
			return now;
		store_tx_delete(tx, STORE_FORMER, f->meta.id);
	}
	return INT64_MAX;
}
