/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The calls of --address-program, with a script that notes them, and how long a stop waits for addresses. */
#include <stdio.h>
#include <sys/stat.h>

#include "base/core/mem.h"
#include "control/features/addresses/node/addresses.h"
#include "control/model/objects/node.h"
#include "tests/support/test.h"

#define VIP "192.0.2.50"

static char dir[64], program[96], notes[96], broken[96];
static uv_loop_t loop;
static struct addresses *all;
static unsigned ended; /* calls */

static void on_changed(void *)
{
	ended++;
}

static void write_file(const char *path, const char *text)
{
	FILE *f = fopen(path, "w");
	assert_non_null(f);
	fputs(text, f);
	fclose(f);
}

static int setup(void **)
{
	strcpy(dir, "/tmp/mesh-address-XXXXXX");
	assert_non_null(mkdtemp(dir));
	snprintf(program, sizeof(program), "%s/program", dir);
	snprintf(notes, sizeof(notes), "%s/program.notes", dir);
	snprintf(broken, sizeof(broken), "%s/program.broken", dir);
	write_file(program,
	           "#!/bin/sh\necho \"$*\" >>$0.notes\n[ ! -e $0.broken ] || { echo no token >&2; exit 3; }\n");
	write_file(notes, "");
	assert_int_equal(chmod(program, 0700), 0);
	uv_loop_init(&loop);
	static const struct node_env env = { &loop, .changed = on_changed, .address_program = program };
	all = addresses_node.open(&env);
	ended = 0;
	return 0;
}

static int teardown(void **)
{
	addresses_node.close(all);
	uv_run(&loop, UV_RUN_DEFAULT);
	unlink(program);
	unlink(notes);
	unlink(broken);
	return uv_loop_close(&loop) || rmdir(dir);
}

static void report(int state, uint64_t claims, bool routed)
{
	char addr[] = VIP;
	addresses_follow(
		all, &(struct dp_address_status){ .addr = addr, .state = state, .claims = claims, .routed = routed },
		1);
}

/* Runs the loop until the program has nothing to do. */
static void assert_calls(const char *want)
{
	char text[400] = "";
	uv_run(&loop, UV_RUN_DEFAULT);
	FILE *f = fopen(notes, "r");
	assert_non_null(f);
	text[fread(text, 1, sizeof(text) - 1, f)] = '\0';
	fclose(f);
	assert_string_equal(text, want);
	write_file(notes, "");
}

static void assert_error(const char *want)
{
	struct md_node_description d = { 0 };
	addresses_node.describe(all, &d);
	const char *is = smap_get(&d.address_errors, VIP);
	bool fits = is && want ? strstr(is, want) != NULL : is == want;
	if (d.addresses.n != 1 || !fits)
		fail_msg("%s", is ? is : "no error");
	sch_clear(&md_node_description_schema, &d);
}

static void test_the_program_hears_each_change_once_and_in_order(void **)
{
	report(DP_ADDRESS_STANDBY, 0, false);
	assert_calls("");
	report(DP_ADDRESS_HELD, 1, false);
	report(DP_ADDRESS_HELD, 1, false);
	assert_calls("take " VIP "\n");
	report(DP_ADDRESS_HELD, 2, false); /* a split has healed */
	report(DP_ADDRESS_PASSING, 2, false);
	report(DP_ADDRESS_STANDBY, 2, false);
	assert_calls("take " VIP "\nrelease " VIP "\n");
	report(DP_ADDRESS_HELD, 3, false);
	addresses_follow(all, NULL, 0); /* it was removed */
	assert_calls("take " VIP "\nrelease " VIP "\n");
}

static void test_a_call_that_fails_is_reported_and_repeated(void **)
{
	write_file(broken, "");
	report(DP_ADDRESS_HELD, 1, false);
	while (!ended)
		uv_run(&loop, UV_RUN_ONCE);
	assert_error("take: exit status 3: no token");
	unlink(broken);
	assert_calls("take " VIP "\ntake " VIP "\n");
	assert_error(NULL);
}

static void test_a_missing_program_is_named(void **)
{
	unlink(program);
	report(DP_ADDRESS_HELD, 1, false);
	while (!ended)
		uv_run(&loop, UV_RUN_ONCE);
	assert_error("/program: no such file");
}

static void test_only_a_machine_that_stops_waits_for_old_connections_and_the_cloud(void **)
{
	assert_false(addresses_node.awaited(all, true, 0));
	report(DP_ADDRESS_HELD, 1, true);
	assert_calls("take " VIP "\n");
	assert_true(addresses_node.awaited(all, false, ADDRESSES_HAND_OVER_MS - 1));
	assert_false(addresses_node.awaited(all, true, ADDRESSES_HAND_OVER_MS)); /* nobody takes it */
	report(DP_ADDRESS_PASSING, 1, true);
	assert_true(addresses_node.awaited(all, false, 0)); /* for the program */
	assert_calls("release " VIP "\n");
	assert_false(addresses_node.awaited(all, false, 0));
	assert_true(addresses_node.awaited(all, true, 2 * ADDRESSES_CLOUD_MS));
	report(DP_ADDRESS_STANDBY, 1, true);
	assert_true(addresses_node.awaited(all, true, ADDRESSES_CLOUD_MS - 1));
	assert_false(addresses_node.awaited(all, true, ADDRESSES_CLOUD_MS));
	report(DP_ADDRESS_STANDBY, 1, false);
	assert_false(addresses_node.awaited(all, true, 0));
}

#define WITH_PROGRAM(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
int main(void)
{
	const struct CMUnitTest tests[] = {
		WITH_PROGRAM(test_the_program_hears_each_change_once_and_in_order),
		WITH_PROGRAM(test_a_call_that_fails_is_reported_and_repeated),
		WITH_PROGRAM(test_a_missing_program_is_named),
		WITH_PROGRAM(test_only_a_machine_that_stops_waits_for_old_connections_and_the_cloud),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
