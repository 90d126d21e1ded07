/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/dispatcher/task_size.h"

#include "control/manager/store/size.h"
#include "control/model/objects/container_spec.h"

constexpr size_t FRAMING_BYTES =
	32; /* This covers its tag, its length and the versions that the store has stamped on it. */

/* A draft does not know the sizes of its own objects. */
static size_t file_bytes(const struct store *s, enum store_kind k, const char *id)
{
	const void *file = store_get(s, k, id);
	if (!file)
		return 0;
	return FRAMING_BYTES + (store_object_bytes(s, k, id) ?: encoded_bytes(store_kind_schema(k), file));
}

size_t task_files_bytes(const struct store *s, const struct md_task_spec *spec)
{
	const struct md_container_spec *c = spec->container;
	size_t bytes = 0;

	for (size_t i = 0; c && i < c->secrets.n; i++)
		bytes += file_bytes(s, STORE_SECRET, c->secrets.v[i].secret.s);
	for (size_t i = 0; c && i < c->configs.n; i++)
		bytes += file_bytes(s, STORE_CONFIG, c->configs.v[i].config.s);
	return bytes;
}
