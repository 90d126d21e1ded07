/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/nftables/sources.h"

#define LOW 1024 /* below, ports belong to services */
#define WIDE 64  /* a run of free ports that is wide enough */

/* The first port from p on that is published, or is not; 65536 = none. */
static unsigned next(const struct port_set *s, unsigned p, bool published)
{
	while (p < 65536 && port_set_has(s, p) != published)
		p++;
	return p;
}

/* Finds the runs of free ports from LOW on that are as wide as the widest one, or as WIDE. */
static void find_runs(const struct port_set *published, struct source_ranges *out)
{
	unsigned widest = 0, last;
	for (int round = 0; round < 2; round++) {
		unsigned least = widest < WIDE ? widest : WIDE;
		for (unsigned p = next(published, LOW, false); p < 65536; p = next(published, last, false)) {
			last = next(published, p, true);
			if (round == 0)
				widest = last - p > widest ? last - p : widest;
			else if (last - p >= least)
				vec_push(out,
				         ((struct source_range){ .low = (uint16_t)p, .high = (uint16_t)(last - 1) }));
		}
	}
}

void sources_plan(const struct port_set *published, struct source_ranges *out)
{
	struct source_ranges runs = { 0 };
	unsigned from = 1;
	out->len = 0;
	if (next(published, 0, true) < 65536)
		find_runs(published, &runs);
	for (size_t i = 0; i < runs.len; i++) {
		struct source_range r = runs.data[i];
		/* Published ports and those of narrow runs get the next run, behind the last run that one. */
		r.first = (uint16_t)from;
		r.last = i + 1 < runs.len ? r.high : 65535;
		from = r.last + 1u;
		vec_push(out, r);
	}
	vec_fini(&runs);
}
