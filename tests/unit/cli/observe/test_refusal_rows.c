/* SPDX-License-Identifier: GPL-2.0-or-later */
/* "meshctl drops --since": turns the nodes' summaries into rows and notes. */

#include "tests/support/test.h"
#include "cli/core/api.c"
#include "cli/core/args.c"
#include "cli/core/help.c"
#include "cli/core/format.c"
#include "cli/core/terminal.c"
#include "cli/core/http.c"
#include "cli/core/poller.c"
#include "tests/support/no_daemon.h"
#include "cli/core/table.c"
#include "cli/core/units.c"
#include "cli/core/show.c"
/* refusals.c has static names that the files above use, too. */
#define columns refusal_columns
#define view refusal_view
#include "cli/observe/refusals.c"

static void rows_and_notes_say_what_is_uncertain(void **)
{
	char text[] = "{'Nodes':[{'Hostname':'n1','Summary':{'KeptSince':'2026-01-01T00:00:00Z','Refusals':["
		      "{'Task':'web.1','To':'192.0.2.7','ToHost':'api.example','Port':443,'Protocol':'tcp','Packets':9,"
		      "'First':'2026-01-05T11:30:00Z','Last':'2026-01-05T14:00:00Z'},"
		      "{'From':'192.0.2.9','ToService':'db','Protocol':'icmp','Packets':2,"
		      "'First':'2026-01-05T13:00:00Z','Last':'2026-01-05T13:00:01Z'}],"
		      "'LeftOut':[{'Outside':true,'ToService':'db','Packets':70,'First':'2026-01-05T13:00:00Z'}]}},"
		      "{'Hostname':'n2','Error':'no answer in time'}]}";
	CLEAN_BUF struct buf notes = { 0 };
	int64_t since;

	for (char *p = text; (p = strchr(p, '\''));)
		*p = '"';
	JSON_CLEAN answer = json_loads(text, 0, NULL);
	assert_int_equal(clock_parse("2026-01-05T12:00:00Z", &since), 0);
	JSON_CLEAN rows = refusal_rows(answer, since, &notes);

	const json_t *client = json_array_get(rows, 0), *task = json_array_get(rows, 1);
	assert_string_equal(js(client, "Caller"), "192.0.2.9");
	assert_string_equal(js(client, "Count"), "2");
	assert_string_equal(js(task, "Called"), "api.example (192.0.2.7)");
	assert_string_equal(js(task, "Count"), "up to 9");
	assert_string_equal(js(task, "Earlier"), "true");
	assert_string_equal(buf_str(&notes), "node n1: no room to list 70 more packets of clients that called db\n"
	                                     "node n2 is missing: no answer in time\n");

	json_decref(refusal_rows(answer, 0, &notes));
	assert_non_null(strstr(buf_str(&notes), "the nodes have forgotten what was refused before"));
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(rows_and_notes_say_what_is_uncertain) };
	return cmocka_run_group_tests_name("refusal_rows", tests, NULL, NULL);
}
