/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/store/size.h"

#include "control/manager/store/store_impl.h"

constexpr size_t NEARLY_EMPTY_BYTES = 256 << 10;
/* The rest of a command is for the growth of edited objects, and for writers that change only a few. */
constexpr size_t FULL_BYTES = 6 << 20;

size_t encoded_bytes(const struct schema *s, const void *obj)
{
	struct buf encoded = { 0 };
	sch_encode(s, obj, &encoded);

	size_t bytes = encoded.len;
	buf_fini_secret(&encoded);
	return bytes;
}

size_t store_object_bytes(const struct store *s, enum store_kind k, const char *id)
{
	const struct store_row *row = store_row(s, k, id);
	return row ? row->bytes : 0;
}

bool store_tx_takes(struct store_tx *tx, size_t bytes)
{
	size_t taken = store_tx_bytes(tx);
	return taken < NEARLY_EMPTY_BYTES || taken + bytes <= FULL_BYTES;
}
