/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/store/notices.h"

#include "base/core/mem.h"

uint64_t notices_add(struct store_tx *tx, const struct md_notice *notice)
{
	const struct md_notices *current = store_tx_get(tx, STORE_NOTICES, MD_NOTICES_ID);
	if (!current || !current->url)
		return 0;

	struct md_notices *n = store_tx_edit(tx, STORE_NOTICES, MD_NOTICES_ID);
	if (n->inbox.n == MD_NOTICES_MAX)
		md_notices_shift(&n->inbox);

	struct md_notice *added = LIST_ADD(&n->inbox);
	sch_copy(&md_notice_schema, added, notice);
	added->number = ++n->numbered;
	added->since = added->at = store_tx_now(tx);
	return added->number;
}

void notices_announce(struct store_tx *tx, const char *kind, const char *name, const char *cause, const char *fmt, ...)
{
	SCH_LOCAL(md_notice, notice);
	notice.state = MD_NOTICE_EVENT;
	notice.subject = xasprintf("%s %s", kind, name);
	notice.cause = xstrdup(cause);
	notice.text = FORMATTED(fmt);
	notices_add(tx, &notice);
}
