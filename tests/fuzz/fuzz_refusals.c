/* SPDX-License-Identifier: GPL-2.0-or-later */
/* STATE/refusals. A summary that was accepted stays within its limits when it is used. */
#include <assert.h>

#include "dataplane/report/refusals.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const int64_t now = 1800000000 * NS_PER_SEC;
	const struct refusal r = { .service = (char[]){ "web" }, .to = (char[]){ "192.0.2.7" } };
	CLEAN_BUF struct buf b = { 0 };
	SCH_LOCAL(refusals, all);
	SCH_LOCAL(refusals, again);
	SCH_LOCAL(refusals_window, window);

	if (refusals_decode(data, size, &all))
		return 0;
	refusals_add(&all, &r, (struct refusal_span){ now, now, 1 });
	refusals_since(&all, 0, now, &window);
	(void)refusals_expire(&all, now);

	sch_encode(&refusals_schema, &all, &b);
	int rc = refusals_decode(b.data, b.len, &again);
	assert(!rc);
	return 0;
}
