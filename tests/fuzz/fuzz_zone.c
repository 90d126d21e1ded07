/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A file of a time zone, and a cron expression: whatever is accepted has a next time. */
#include <stdint.h>
#include <stdlib.h>

#include "control/model/calendar/cron.h"
#include "base/core/mem.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	static const int64_t times[] = { 0, 1774745999, 1792890000, 4102444800, INT32_MAX };
	struct cron c;
	struct zone *z = zone_parse(p, n);
	CLEAN_FREE char *text = xstrndup((const char *)p, n);
	bool is_cron = !z && cron_parse(text, &c, NULL) == 0;
	if (!z && !is_cron)
		z = zone_of_rule(text);
	if (!is_cron && cron_parse("30 2 * * *", &c, NULL))
		abort();
	if (is_cron)
		z = zone_of_rule("CET-1CEST,M3.5.0,M10.5.0/3");
	for (size_t i = 0; z && i < ARRAY_SIZE(times); i++) {
		int32_t offset = zone_offset(z, times[i]);
		if (offset < -90000 || offset > 90000 || (cron_next(&c, z, times[i]) == INT64_MAX && is_cron))
			abort();
	}
	zone_free(z);
	return 0;
}
