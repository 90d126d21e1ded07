// SPDX-License-Identifier: GPL-2.0-or-later
/* The table "bans". Programs read it only while it has entries. */
#include "dataplane/drivers/ebpf/internal.h"
#include "dataplane/state/bans.h"

static int put(struct ebpf *e, const struct ban *b, bool on, struct mesh_err *err)
{
	struct abi_subnet_key k = { .prefix = b->bits, .net = ebpf_addr(&b->net) };
	uint32_t one = 1;

	if (on)
		return table_set(&e->bans, &k, &one, e->bans_pass, "bans", err);
	table_del(&e->bans, &k);
	return 0;
}

int ebpf_set_bans(struct ebpf *e, const struct bans *b, struct mesh_err *err)
{
	struct ban_list all = {};
	int rc = 0;

	if (b->all) {
		e->bans_pass++;
		bans_list(b, &all);
	}
	for (size_t i = 0; i < all.len && !rc; i++)
		rc = put(e, &all.data[i], true, err);
	if (b->all && !rc)
		table_sweep(&e->bans, e->bans_pass, NULL, NULL);
	for (size_t i = 0; i < b->changes.len && !rc; i++)
		rc = put(e, &b->changes.data[i].ban, b->changes.data[i].on, err);
	e->runtime->bans = e->bans.entries.count != 0;
	vec_fini(&all);
	return rc;
}
