/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: applies a transaction to a store as the next entry of the log would. */
#pragma once

#include "control/manager/store/store.h"
#include "tests/support/test.h"

/* Frees tx. The test fails when the store refuses it. */
static inline void commit_tx(struct store *s, struct store_tx *tx)
{
	struct buf b = { 0 };
	struct mesh_err err = { 0 };
	store_tx_encode(tx, &b);
	store_tx_free(tx);
	assert_int_equal(store_apply(s, store_index(s) + 1, b.data, b.len, &err), 0);
	buf_fini(&b);
}
