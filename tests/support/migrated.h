/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Converts the store of a test as a new leader does. */
#pragma once

#include "control/manager/raft/raft.h"
#include "control/migrate/store.h"
#include "tests/support/test.h"

/* Returns the number of commands that it took. */
static inline size_t migrate_all(struct store *s, int64_t now)
{
	for (size_t commands = 0; commands < 1000; commands++) {
		CLEAN_BUF struct buf cmd = { 0 };
		struct store_tx *tx = store_tx_new(s, now);
		bool changes = migrate_store(tx);
		store_tx_encode(tx, &cmd);
		store_tx_free(tx);
		if (!changes)
			return commands;

		assert_true(cmd.len <= RAFT_ENTRY_BYTES_MAX);
		assert_int_equal(store_apply(s, store_index(s) + 1, cmd.data, cmd.len, NULL), 0);
	}
	fail_msg("the conversions do not end");
	return 0;
}
