/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   deletes the entries of "flows" and "reserve" whose task or port is gone (rules_is_orphan). They would stay for hours.
 * Thread: the data plane's. It deletes for a twentieth of a second at a time, and another thread lists the maps.
 */
#pragma once

#include "dataplane/drivers/nft/rules.h"
#include "dataplane/nftables/walk.h"

/* All zero is an idle one. Each serves one table. */
struct orphans {
	size_t maps_left; /* 0: it is idle */
	struct nft_walk *walk;
	size_t seen, deleted; /* in this walk */
};
void orphans_fini(struct orphans *o);

/* Begins the work if a sample of "flows" has enough orphans to be worth a listing. */
void orphans_consider(struct orphans *o, const struct rules *in_force, const struct nft_entries *sample);
/* Call it once a second. */
void orphans_delete(struct orphans *o, const struct rules *in_force, struct nfnl *l, const char *table);
