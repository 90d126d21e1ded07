/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/node/drops.h"

#include "base/core/mem.h"

const struct drop_words drop_words[] = {
#define X(name, id, text) [DROP_##name] = { id, text },
	ABI_DROPS(X)
#undef X
};

/* The ebpf driver has an entry for every reason. */
void drops_add(struct dp_stats *out, enum abi_drop reason, uint64_t n)
{
	const struct drop_words *words = &drop_words[reason];
	size_t i = 0;

	while (i < out->drops.n && !streq(out->drops.v[i].id, words->id))
		i++;
	if (i == out->drops.n)
		*LIST_ADD(&out->drops) = (struct dp_count){ xstrdup(words->id), xstrdup(words->text), 0 };
	out->drops.v[i].n += n;
}
