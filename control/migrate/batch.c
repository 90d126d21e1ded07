/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/migrate/batch.h"

#include "control/migrate/conversions.h"

/* The last object goes beyond this, and still has most of an entry of the Raft log for itself. */
constexpr size_t BATCH_BYTES = 256 << 10;

bool migrate_batch_fills(struct migrate_batch *b, enum store_kind k, const void *converted)
{
	struct buf encoded = { 0 };
	sch_encode(store_kind_schema(k), converted, &encoded);
	b->objects++;
	b->bytes += encoded.len;
	buf_fini_secret(&encoded);

	return b->objects >= MIGRATE_OBJECTS_MAX || b->bytes >= BATCH_BYTES;
}
