/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: how many bytes objects and transactions take when they are encoded. Whatever is batched is bounded by these. Pure. */
#pragma once

#include "control/manager/store/store.h"

/* A command is one entry of the Raft log. */
constexpr size_t STORE_COMMAND_BYTES_MAX = 8 << 20;

size_t encoded_bytes(const struct schema *s, const void *obj);
/* Returns 0 if the store has no such object. */
size_t store_object_bytes(const struct store *s, enum store_kind k, const char *id);
/* Estimates the command. An edited object counts as it is stored, and a new one as it was at the first call after its creation. */
size_t store_tx_bytes(struct store_tx *tx);
/* Should tx take so many more bytes? One that is nearly empty takes anything, so that a large object gets its turn. */
bool store_tx_takes(struct store_tx *tx, size_t bytes);
