/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the proxy writes into the daemon's pipe. The proxy talks to strangers, so its lines are not trusted. */
#include <assert.h>

#include "control/features/door/meter/tally.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct tally t = { 0 };
	struct wire_loads loads = { 0 };
	struct buf text = { 0 };
	struct jw w = { 0 };
	json_t *parsed = NULL;

	CLEAN_MAP struct map judged = { 0 };
	map_put(&judged, "sssssssssssssssssssssssss", NULL);
	shares_follow(&t.shares, &judged);
	pauses_follow(&t.pauses, &judged);
	tally_report(&t, 1, &loads);
	tally_feed(&t, (const char *)p, n / 2, 1);
	tally_feed(&t, (const char *)p + n / 2, n - n / 2, 2);
	tally_report(&t, 1000000000, &loads);
	for (size_t i = 0; i < loads.requests.n; i++)
		assert(mesh_id_valid(loads.requests.v[i].service.s));
	for (size_t i = 0, quotes = 0; i < t.access.len; i++) {
		uint8_t c = t.access.data[i];
		assert(c == '\n' ? quotes == 6 : c >= ' ' && c <= '~');
		quotes = c == '\n' ? 0 : quotes + (c == '"');
	}
	tally_prom(&t, &text);
	assert(!memchr(text.data, '\\', text.len)); /* no name needs an escape */
	jw_open(&w, '{');
	tally_write(&t, &w);
	jw_close(&w, '}');
	int rc = md_json_parse((const char *)w.b.data, w.b.len, &parsed, NULL);
	assert(!rc && json_array_size(json_object_get(parsed, "Names")) +
	                              json_array_size(json_object_get(parsed, "Callers")) ==
	                      t.rows.count);
	json_decref(parsed);
	buf_fini(&w.b);
	buf_fini(&text);
	sch_clear(&wire_loads_schema, &loads);
	tally_fini(&t);
	return 0;
}
