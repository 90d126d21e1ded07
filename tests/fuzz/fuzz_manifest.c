/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The list of a release's files in a folder, which tasks can change. What is read from it is written and read again. */
#include <assert.h>
#include <string.h>

#include "control/helpers/shared/manifest.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct map first = { 0 };
	struct map second = { 0 };
	CLEAN_BUF struct buf list = { 0 };

	manifest_parse((const char *)data, size, &first);
	MAP_FOREACH(&first, e)
		manifest_put(&list, e->key, e->value);
	manifest_parse(buf_str(&list), list.len, &second);

	assert(first.count == second.count);
	MAP_FOREACH(&first, e) {
		const struct manifest_entry *again = map_get(&second, e->key);
		assert(again && memcmp(again, e->value, sizeof(*again)) == 0);
	}
	map_free_values(&first);
	map_free_values(&second);
	return 0;
}
