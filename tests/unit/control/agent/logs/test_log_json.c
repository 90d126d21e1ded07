/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Logs in Docker's format json-file: what shippers read, what comes back, and the records of earlier releases before them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <jansson.h>
#include <signal.h>
#include <sys/resource.h>

#include "base/core/mem.h"
#include "control/agent/logs/log_file.h"
#include "tests/support/log_fixture.h"

/* The log as "docker logs" prints it. */
static void read_back(int64_t tail, struct buf *out)
{
	struct log_reader r;
	struct log_rec rec;
	buf_clear(out);
	log_reader_open(&r, dir, json, tail);
	while (log_reader_next(&r, &rec)) {
		buf_put(out, rec.text, rec.n);
		buf_puts(out, rec.open ? "" : "\n");
	}
	log_reader_close(&r);
}

static void records_are_dockers(void **)
{
	struct buf b = { 0 };
	reopen((struct logw_conf){ .json = json, .attrs = "{\"tag\":\"}\\\"\"}" });
	logw_put(&w, 1, "\"é\"\t\\\r\nend", 11, SOME_TIME);
	logw_end(&w, SOME_TIME);
	assert_int_equal(fs_read(json, 1000, &b, NULL), 0);
#define REST ",\"stream\":\"stderr\",\"attrs\":{\"tag\":\"}\\\"\"},\"time\":\"2023-11-14T22:13:20.123456789Z\"}\n"
	assert_string_equal(buf_str(&b), "{\"log\":\"\\\"é\\\"\\u0009\\\\\\r\\n\"" REST "{\"log\":\"end\"" REST);
	read_back(-1, &b);
	assert_string_equal(buf_str(&b), "\"é\"\t\\\r\nend");
	buf_fini(&b);
}

/* Every line is JSON for a shipper, and "docker logs" still gives each byte back. */
static void any_bytes_come_back(void **)
{
	struct buf all = { 0 }, b = { 0 };
	for (uint32_t i = 0, x = 1; i < 100000; i++)
		buf_put_u8(&all, (uint8_t)((x = x * 1664525 + 1013904223) >> 24));
	buf_puts(&all, "\\ufffd \xef\xbf\xbd\n");
	for (int i = 0; i < 10000; i++)
		buf_puts(&all, "€"); /* one of them lies in two records */
	buf_puts(&all, "\n");
	for (int i = 0; i < 2 * LOGW_LINE; i++)
		buf_put_u8(&all, 0xff); /* the longest records, and no line end behind them */
	reopen((struct logw_conf){ .json = json, .next = 1 });
	logw_put(&w, 0, (const char *)all.data, all.len, SOME_TIME);
	logw_end(&w, SOME_TIME);
	read_back(-1, &b);
	assert_int_equal(b.len, all.len);
	assert_memory_equal(b.data, all.data, all.len);
	read_back(2, &b);
	assert_int_equal(b.len, 30001 + 2 * LOGW_LINE);
	buf_clear(&b);
	assert_int_equal(fs_read(json, 10 << 20, &b, NULL), 0);
	uint64_t records = 0;
	for (char *rest = (char *)buf_str(&b), *line; *(line = strsep(&rest, "\n")); records++) {
		json_t *j = json_loads(line, JSON_ALLOW_NUL, NULL);
		assert_true(json_is_string(json_object_get(j, "log")));
		json_decref(j);
	}
	assert_int_equal(log_last_number(json), records);
	buf_fini(&all);
	buf_fini(&b);
}

static void expect_lines(int64_t tail, int from, int to)
{
	struct buf got = { 0 }, want = { 0 };
	for (int i = from; i < to; i++)
		buf_printf(&want, "line %d\n", i);
	read_back(tail, &got);
	assert_string_equal(buf_str(&got), buf_str(&want));
	buf_fini(&got);
	buf_fini(&want);
}

static void an_earlier_release_wrote_first(void **)
{
	static const char old[] = "2023-11-14T22:13:20.000000001Z stdout F line 0\n";
	struct log_reader follower;
	struct log_rec rec;
	int followed = 0;
	assert_int_equal(fs_write("log", old, strlen(old), 0640, FS_CACHED, NULL), 0);
	log_reader_open(&follower, dir, json, -1);
	reopen((struct logw_conf){ .max = 1000, .files = 5 });
	write_lines(1, 50);
	expect_lines(-1, 0, 50);
	expect_lines(3, 47, 50);
	reopen((struct logw_conf){ .max = 1000, .files = 5, .json = json });
	write_lines(50, 80);
	for (int tail = 0; tail <= 82; tail++)
		expect_lines(tail, tail > 80 ? 0 : 80 - tail, 80);
	while (log_reader_next(&follower, &rec))
		followed++;
	assert_int_equal(followed, 80);
	log_reader_close(&follower);
	/* The old files go with the first new one, so that the log has no hole. */
	write_lines(80, 200);
	assert_true(access("log", F_OK) && access("log.2", F_OK));
	log_reader_open(&follower, dir, json, -1);
	assert_true(follower.cut);
	log_reader_close(&follower);
}

static void write_to_full_disk(int from, int to)
{
	int file = w.fd;
	w.fd = open("/dev/full", O_WRONLY | O_CLOEXEC);
	assert_true(w.fd >= 0);
	write_lines(from, to);
	close(w.fd);
	w.fd = file;
}

static void lost_lines_leave_a_mark(void **)
{
	CLEAN_BUF struct buf text = { 0 };
	reopen((struct logw_conf){ 0 });
	write_lines(0, 1);
	write_to_full_disk(1, 3);
	write_to_full_disk(3, 4);
	write_lines(4, 5);
	write_to_full_disk(5, 6);
	logw_flush(&w);

	read_back(-1, &text);
	assert_string_equal(buf_str(&text), "line 0\nmeshd: 3 lines were lost here, because the disk was full\n"
	                                    "line 4\nmeshd: 1 line was lost here, because the disk was full\n");
}

static void the_mark_follows_half_a_record(void **)
{
	struct rlimit before;
	struct log_reader r;
	struct log_rec rec;
	reopen((struct logw_conf){ .json = json, .next = 1 });
	write_lines(0, 1);

	signal(SIGXFSZ, SIG_IGN);
	assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){ (rlim_t)w.size * 5 / 2, before.rlim_max }), 0);
	write_lines(1, 5);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
	write_lines(5, 6);

	const struct {
		uint64_t number;
		const char *text;
	} expected[] = { { 1, "line 0" }, { 2, "line 1" }, { 3, "meshd: 3 lines were lost" }, { 6, "line 5" } };
	log_reader_open(&r, dir, json, -1);
	for (size_t i = 0; i < ARRAY_SIZE(expected); i++) {
		assert_true(log_reader_next(&r, &rec));
		assert_int_equal(rec.number, expected[i].number);
		assert_memory_equal(rec.text, expected[i].text, strlen(expected[i].text));
	}
	log_reader_close(&r);
}

static int rotate_without_room(void)
{
	close(logw_rotate(&w));
	unlink(json);
	return -1;
}

static void a_file_that_was_not_created_is_tried_again(void **)
{
	CLEAN_BUF struct buf text = { 0 };
	reopen((struct logw_conf){ .json = json, .files = 2 });
	write_lines(0, 1);
	w.c.max = w.size + 1;
	w.rotate = rotate_without_room;
	write_lines(1, 2);
	write_lines(2, 3);

	w.rotate = NULL;
	write_lines(3, 4);
	read_back(-1, &text);
	assert_string_equal(buf_str(&text),
	                    "line 0\nmeshd: 2 lines were lost here, because the log could not be written\nline 3\n");
}

/* Returns how many lines from that of write_lines with this number on are read. *read counts all. */
static int read_since(int first, int *read)
{
	const int64_t since_ns = 1700000000000000000LL + first;
	struct log_reader r;
	struct log_rec rec;
	int wanted = 0;

	log_reader_open(&r, dir, json, -1);
	log_reader_skip(&r, since_ns);
	for (*read = 0; log_reader_next(&r, &rec); ++*read)
		wanted += rec.time_ns >= since_ns;
	log_reader_close(&r);
	return wanted;
}

static void check_skipping(const char *file)
{
	constexpr int lines = 20000;
	reopen((struct logw_conf){ .json = file, .max = 400000, .files = 10 });
	write_lines(0, lines);

	for (int first = 0; first <= lines; first += lines / 8) {
		int read;
		assert_int_equal(read_since(first, &read), lines - first);
		assert_in_range(read, 0, lines - first + 1500);
	}
}

static void old_json_lines_are_skipped(void **)
{
	check_skipping(json);
}

static void old_text_lines_are_skipped(void **)
{
	check_skipping(NULL);
}

static void lines_before_a_clock_that_fell_behind_are_not_skipped(void **)
{
	int read;
	reopen((struct logw_conf){ .json = json });
	write_lines(100000, 103000);
	write_lines(0, 10000);
	write_lines(103000, 103010);
	assert_int_equal(read_since(102000, &read), 1010);
}

static void skipping_cuts_no_long_line(void **)
{
	static char piece[LOGW_LINE];
	struct log_reader r;
	struct log_rec rec;
	memset(piece, 'x', sizeof(piece));
	reopen((struct logw_conf){ .json = json });
	write_lines(0, 3000);
	for (int i = 0; i < 15; i++)
		logw_put(&w, 0, piece, sizeof(piece), SOME_TIME - 1);
	logw_put(&w, 0, "\n", 1, SOME_TIME);
	logw_flush(&w);

	log_reader_open(&r, dir, json, -1);
	log_reader_skip(&r, SOME_TIME);
	do
		assert_true(log_reader_next(&r, &rec));
	while (rec.time_ns < SOME_TIME);
	assert_int_equal(rec.n, 15 * sizeof(piece));
	log_reader_close(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = { LOG(records_are_dockers),
		                            LOG(any_bytes_come_back),
		                            LOG(an_earlier_release_wrote_first),
		                            LOG(old_json_lines_are_skipped),
		                            LOG(old_text_lines_are_skipped),
		                            LOG(lines_before_a_clock_that_fell_behind_are_not_skipped),
		                            LOG(skipping_cuts_no_long_line),
		                            LOG(lost_lines_leave_a_mark),
		                            LOG(the_mark_follows_half_a_record),
		                            LOG(a_file_that_was_not_created_is_tried_again) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
