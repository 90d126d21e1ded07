/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: lets any transaction tell the owner of something, exactly if the transaction is applied. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/objects/notices.h"

/* Returns NULL if the cluster has no webhook. */
static inline const struct md_notices *notices_get(const struct store *s)
{
	return store_get(s, STORE_NOTICES, MD_NOTICES_ID);
}

/* Adds a copy of the notice to the inbox, and returns its number. Returns 0 if no webhook takes notices. */
uint64_t notices_add(struct store_tx *tx, const struct md_notice *notice);
/* Tells of something that cannot be undone. kind and name make the subject, as "volume" and "shop_data" do. */
void notices_announce(struct store_tx *tx, const char *kind, const char *name, const char *cause, const char *fmt, ...)
	MESH_PRINTF(5, 6);
