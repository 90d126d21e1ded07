/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Assesses the tables of connections that a service fills. The nft driver does not see whose packets it drops, but it
 * refuses the busiest services first.
 */
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"

static uint64_t refused_by(const struct inquiry *q, const char *node)
{
	LIST_EACH(&q->facts->totals, const struct why_drop, d)
		if (streq(d->node.s, node) && streq(d->reason, "flow_full"))
			return d->count;
	return 0;
}

void why_assess_tables(struct inquiry *q)
{
	LIST_EACH(&q->facts->faults, const struct finding, fault) {
		/* The item of a node's finding about a table is the service with the most entries. */
		if (fault->code != FOUND_TABLE || !streq(fault->item, q->service->spec.name))
			continue;
		uint64_t refused = refused_by(q, fault->name);
		if (!refused)
			continue;

		const char *host = why_host(q, fault->name);
		struct finding *f =
			why_add(q, FINDING_WARNING, FOUND_TABLE,
		                "%s has refused connections for lack of room, and %s fills its table", host, q->name);
		finding_evidence(f, "%.300s", fault->text);
		finding_evidence(f, "%s has dropped %llu packets so far, for the reason flow_full", host,
		                 (unsigned long long)refused);
		if (fault->mend)
			finding_mend(f, "on %s: %.200s", host, fault->mend);
	}
}
