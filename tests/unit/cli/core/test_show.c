/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/support/test.h"
#include "cli/core/api.c"
#include "cli/core/args.c"
#include "cli/core/help.c"
#include "cli/core/format.c"
#include "cli/core/terminal.c"
#include "cli/core/http.c"
#include "tests/support/no_daemon.h"
#include "cli/core/table.c"
#include "cli/core/units.c"
#define sort_path show_sort_path
#define cmp_key show_cmp_key
#include "cli/core/show.c"
#include "cli/observe/refusals.c"
#include "cli/observe/trace.c"

static void tables_are_set_as_docker_sets_them(void **)
{
	struct buf out = { 0 };

	table_format("ID\tNAME\tIMAGE\tPORTS\nabcdefghijkl\tw\xc3\xa9"
	             "b\tbb:1\t\n",
	             &out);
	assert_string_equal(buf_str(&out), "ID             NAME      IMAGE     PORTS\n"
	                                   "abcdefghijkl   w\xc3\xa9"
	                                   "b       bb:1      \n");
	buf_fini(&out);
}

/* A socket that connects has no address of its own yet, so only the task's is shown. */
static void a_trace_says_where_a_socket_connects(void **)
{
	struct buf out = { 0 };

	JSON_CLEAN line =
		json_loads("{\"Hostname\":\"n1\",\"Event\":{\"Hook\":\"socket\",\"Verdict\":\"connect\","
	                   "\"Protocol\":\"tcp\",\"FromName\":\"web.1\",\"To\":\"10.7.0.4:80\",\"ToName\":\"db\","
	                   "\"Target\":\"db.1\",\"NewTo\":\"10.7.0.5:80\"}}",
	                   0, NULL);
	put_event(&out, line);
	assert_non_null(strstr(buf_str(&out), " tcp web.1 > db (10.7.0.4:80)\n"));
	assert_non_null(strstr(buf_str(&out), "  connects to task db.1 at 10.7.0.5:80\n"));
	buf_fini(&out);
}

static void names_sort_as_people_count(void **)
{
	static const char *const sorted[] = { "", "a", "a1", "a2", "a10", "a10b", "b", "web.1", "web.2", "web.10" };

	for (size_t i = 0; i < ARRAY_SIZE(sorted); i++)
		for (size_t k = 0; k < ARRAY_SIZE(sorted); k++) {
			int d = natural_cmp(sorted[i], sorted[k]);
			assert_int_equal((d > 0) - (d < 0), (i > k) - (i < k));
		}
}

static void ports_of_a_row_become_a_range(void **)
{
	JSON_CLEAN ports = json_loads(
		"[{\"Protocol\":\"tcp\",\"TargetPort\":91,\"PublishedPort\":9001,\"PublishMode\":\"ingress\"},"
		"{\"Protocol\":\"tcp\",\"TargetPort\":90,\"PublishedPort\":9000,\"PublishMode\":\"ingress\"},"
		"{\"Protocol\":\"udp\",\"TargetPort\":53,\"PublishedPort\":53,\"PublishMode\":\"ingress\"},"
		"{\"Protocol\":\"tcp\",\"TargetPort\":1,\"PublishedPort\":7,\"PublishMode\":\"host\"},"
		"{\"Protocol\":\"tcp\",\"TargetPort\":5,\"PublishMode\":\"ingress\"}]",
		0, NULL);
	CLEAN_FREE char *ingress = ports_text(ports, "ingress");
	CLEAN_FREE char *all = ports_text(ports, NULL);
	assert_string_equal(ingress, "*:53->53/udp, *:9000-9001->90-91/tcp");
	assert_string_equal(all, "*:7->1/tcp, *:53->53/udp, *:9000-9001->90-91/tcp");
}

struct seen {
	char text[2][64];
};

static void on_frame(void *arg, int stream, const uint8_t *p, size_t n)
{
	struct seen *s = arg;

	strncat(s->text[stream - 1], (const char *)p, n);
}

static void frames_survive_any_cut(void **)
{
	static const uint8_t stream[] = { 1, 0, 0, 0, 0, 0, 0, 3,   'o', 'n', 'e', 2, 0, 0, 0, 0, 0, 0, 0,  2,
		                          0, 0, 0, 0, 0, 0, 3, 't', 'w', 'o', 1,   0, 0, 0, 0, 0, 0, 1, '!' };

	for (size_t step = 1; step <= sizeof(stream); step++) {
		struct frames f = { 0 };
		struct seen s = { 0 };
		for (size_t at = 0; at < sizeof(stream); at += step) {
			size_t n = sizeof(stream) - at < step ? sizeof(stream) - at : step;
			assert_int_equal(frames_feed(&f, stream + at, n, on_frame, &s, NULL), 0);
		}
		assert_string_equal(s.text[0], "one!");
		assert_string_equal(s.text[1], "two");
	}
	struct frames f = { 0 };
	struct seen s = { 0 };
	assert_int_not_equal(frames_feed(&f, (const uint8_t *)"GARBAGE!", 8, on_frame, &s, NULL), 0);
}

static void short_texts(void **)
{
	static const struct {
		const char *in;
		size_t n;
		const char *out;
	} cases[] = { { "abc", 3, "abc" },
		      { "abcd", 3, "ab\xe2\x80\xa6" },
		      { "\xc3\xa9\xc3\xa9\xc3\xa9", 2, "\xc3\xa9\xe2\x80\xa6" } };

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		CLEAN_FREE char *e = ellipsis(cases[i].in, cases[i].n);
		assert_string_equal(e, cases[i].out);
	}
	CLEAN_FREE char *image = image_name("bb:1@sha256:abc");
	CLEAN_FREE char *id = short_id("sha256:0123456789abcdef", false);
	assert_string_equal(image, "bb:1");
	assert_string_equal(id, "0123456789ab");
}

static void texts_of_the_engine_api_are_read(void **)
{
	assert_int_equal(cause_of_refusal("No such image: a:latest"), CAUSE_NO_IMAGE);
	assert_int_equal(cause_of_refusal("network images not found"), CAUSE_OTHER);
	assert_int_equal(cause_of_refusal("rpc error: code = Unknown desc = update out of sequence"),
	                 CAUSE_OUT_OF_SEQUENCE);

	JSON_CLEAN waits = json_pack("{s:{s:s}}", "Status", "Err", "waits for folder /d on n2, which is down");
	JSON_CLEAN fails = json_pack("{s:{s:s}}", "Status", "Err", "volume d: its plugin waits for volume e");
	assert_true(task_awaits_volume(waits));
	assert_false(task_awaits_volume(fails));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(tables_are_set_as_docker_sets_them),
		cmocka_unit_test(a_trace_says_where_a_socket_connects),
		cmocka_unit_test(names_sort_as_people_count),
		cmocka_unit_test(ports_of_a_row_become_a_range),
		cmocka_unit_test(frames_survive_any_cut),
		cmocka_unit_test(short_texts),
		cmocka_unit_test(texts_of_the_engine_api_are_read),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
