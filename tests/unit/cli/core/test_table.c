/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/support/test.h"
#include "cli/core/table.c"

#define TASKS                                                                                                          \
	"ID\tNAME\tIMAGE\tERROR\tPORTS\n"                                                                              \
	"abcdefghijkl\tweb.1\tregistry.test/team/web:1\t\t\n"                                                          \
	"mnopqrstuvwx\tweb.2\tweb:1\t\"task: non-zero exit (137): out of memory, with a limit of 64 MiB\"\t\n"

static void check(size_t columns, const char *text, const char *want)
{
	struct buf out = { 0 };

	table_fit_to(columns);
	table_format(text, &out);
	assert_string_equal(buf_str(&out), want);
	buf_fini(&out);
}

static void a_table_that_fits_stays_as_it_is(void **)
{
	check(20, "A\tB\tC\nx\t\t\n", "A\nx\n");
	check(21, "A\tB\tC\nx\t\t\n", "A         B         C\nx                   \n");
}

static void the_error_gets_the_room_that_is_left(void **)
{
	check(90, TASKS,
	      "ID            NAME   IMAGE                     ERROR\n"
	      "abcdefghijkl  web.1  registry.test/team/web:1\n"
	      "mnopqrstuvwx  web.2  web:1                     \"task: non-zero exit (137): out of memory,\n"
	      "                                               with a limit of 64 MiB\"\n");
	check(40, TASKS,
	      "ID       NAME   IMAGE\n"
	      "abcdef…  web.1  registry.test/team/web:1\n"
	      "mnopqr…  web.2  web:1\n"
	      "  \"task: non-zero exit (137): out of\n"
	      "  memory, with a limit of 64 MiB\"\n");
}

static void an_id_is_cut_before_a_name_and_keeps_its_mark(void **)
{
	check(37, "ID\tHOSTNAME\nabcdefghijklmnopqrstuvwxy *\ta-rather-long-name-1\n",
	      "ID               HOSTNAME\nabcdefghijkl… *  a-rather-long-name-1\n");
}

static void headers_fold_and_minor_columns_go(void **)
{
	check(22, "NAME\tDESIRED STATE\tCOMMAND\nweb\tRunning\tsh\n",
	      "NAME  DESIRED  COMMAND\n      STATE\nweb   Running  sh\n");
	check(21, "NAME\tSTATE\tCOMMAND\nweb\tRunning\tsh\n", "NAME  STATE\nweb   Running\n");
}

static void no_line_is_wider_than_the_terminal(void **)
{
	for (size_t columns = 4; columns < 150; columns++) {
		struct buf out = { 0 };
		table_fit_to(columns);
		table_format(TASKS, &out);
		for (const char *line = buf_str(&out); *line; line = strchr(line, '\n') + 1)
			assert_in_range(text_width(line, strcspn(line, "\n")), 1, columns);
		buf_fini(&out);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_table_that_fits_stays_as_it_is),
		cmocka_unit_test(the_error_gets_the_room_that_is_left),
		cmocka_unit_test(an_id_is_cut_before_a_name_and_keeps_its_mark),
		cmocka_unit_test(headers_fold_and_minor_columns_go),
		cmocka_unit_test(no_line_is_wider_than_the_terminal),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
