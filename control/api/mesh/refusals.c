/* SPDX-License-Identifier: GPL-2.0-or-later */
/* /_mesh/refusals: what policies have refused on each node (dataplane/report/refusals.h). */
#include "base/os/clock.h"
#include "control/api/mesh/handlers.h"

static void write_summaries(struct jw *w, const struct store *s, const struct map *records, const struct map *errors)
{
	api_collect_write(w, s, records, errors, "Summary");
}

void api_mesh_refusals(struct req *r)
{
	CLEAN_STRS struct str_list args = { 0 };
	const char *since = req_query(r, "since");
	int64_t ns;

	if (since && *since) {
		if (clock_parse(since, &ns)) {
			req_error(r, 400, "since: \"%.64s\" is no time", since);
			return;
		}
		strs_add(&args, since);
	}
	api_collect(r, "refusals", &args, write_summaries);
}
