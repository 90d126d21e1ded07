/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <string.h>

#include "base/core/mem.h"
#include "control/net/frame.h"
#include "control/net/net.h"
#include "tests/support/test.h"

static void feed(struct frame_rd *r, const uint8_t *p, size_t n)
{
	memcpy(frame_rd_reserve(r, n), p, n);
	frame_rd_commit(r, n);
}

static void test_layout(void **)
{
	struct buf b = { 0 };
	frame_put(&b, 0x0102, 0x03040506, "ab", 2);
	const uint8_t want[] = { 2, 0, 0, 0, 2, 1, 0, 0, 6, 5, 4, 3, 'a', 'b' };
	assert_int_equal(b.len, sizeof(want));
	assert_memory_equal(b.data, want, sizeof(want));
	buf_fini(&b);
}

/* The same frames come out however the bytes are split. */
static void test_every_split(void **)
{
	struct buf b = { 0 };
	frame_put(&b, 1, 7, "", 0);
	frame_put(&b, 2, 8, "hello", 5);
	frame_put(&b, 3, 9, "x", 1);
	for (size_t step = 1; step <= b.len; step++) {
		struct frame_rd r;
		struct frame f;
		struct mesh_err err = { 0 };
		unsigned got = 0;
		frame_rd_init(&r, 100);
		for (size_t off = 0; off < b.len; off += step) {
			feed(&r, b.data + off, b.len - off < step ? b.len - off : step);
			while (frame_rd_next(&r, &f, &err) == 1) {
				got++;
				assert_int_equal(f.type, got);
				assert_int_equal(f.stream, got + 6);
				assert_int_equal(f.n, got == 1 ? 0 : got == 2 ? 5 : 1);
				if (got == 2)
					assert_memory_equal(f.p, "hello", 5);
			}
		}
		assert_int_equal(got, 3);
		assert_false(frame_rd_partial(&r));
		frame_rd_fini(&r);
	}
	buf_fini(&b);
}

static void test_limit(void **)
{
	struct frame_rd r;
	struct frame f;
	struct mesh_err err = { 0 };
	struct buf b = { 0 };
	uint8_t body[64] = { 0 };
	frame_put(&b, 1, 0, body, 64);
	frame_rd_init(&r, 64);
	feed(&r, b.data, b.len);
	assert_int_equal(frame_rd_next(&r, &f, &err), 1);
	frame_rd_fini(&r);
	frame_rd_init(&r, 63);
	feed(&r, b.data, FRAME_HEADER_BYTES); /* the header is enough to refuse it */
	assert_int_equal(frame_rd_next(&r, &f, &err), MESH_E_PROTOCOL);
	assert_string_equal(err.msg, "frame of 64 bytes is above the limit of 63");
	frame_rd_fini(&r);
	buf_fini(&b);
}

/* A header alone does not allocate the length it announces; the memory of a large frame is freed again. */
static void test_memory(void **)
{
	struct frame_rd r;
	struct frame f;
	struct mesh_err err;
	struct buf b = { 0 };
	uint8_t *body = xcalloc(1, 8 << 20);
	frame_put(&b, 1, 0, body, 8 << 20);
	frame_rd_init(&r, NET_FRAME_MAX);
	feed(&r, b.data, 100);
	assert_int_equal(frame_rd_next(&r, &f, &err), 0);
	assert_true(r.buf.cap < 4096);
	assert_true(frame_rd_partial(&r));
	feed(&r, b.data + 100, b.len - 100);
	assert_int_equal(frame_rd_next(&r, &f, &err), 1);
	assert_int_equal(f.n, 8 << 20);
	assert_int_equal(frame_rd_next(&r, &f, &err), 0);
	assert_int_equal(r.buf.cap, 0);
	frame_rd_fini(&r);
	buf_fini(&b);
	free(body);
}

static void test_error_body(void **)
{
	struct mesh_err in = { 0 }, out;
	struct buf b = { 0 };
	(void)mesh_fail(&in, MESH_E_NOT_FOUND, "no such thing");
	net_error_encode(&b, &in);
	net_error_decode(b.data, b.len, &out);
	assert_int_equal(out.code, MESH_E_NOT_FOUND);
	assert_string_equal(out.msg, "no such thing");
	net_error_decode(b.data, 4, &out);
	assert_string_equal(out.msg, "not found");
	net_error_decode(b.data, 2, &out);
	assert_int_equal(out.code, MESH_E_PROTOCOL);
	assert_string_equal(out.msg, "no reason given");
	/* Codes that would mean success, and terminal control characters, are replaced. */
	net_error_decode((const uint8_t *)"\0\0\0\0a\x1b[2Jb\n", 11, &out);
	assert_int_equal(out.code, MESH_E_PROTOCOL);
	assert_string_equal(out.msg, "a [2Jb ");
	uint8_t *big = xcalloc(1, 5000);
	memset(big, 'x', 5000);
	net_error_decode(big, 5000, &out);
	assert_int_equal(strlen(out.msg), sizeof(out.msg) - 1);
	free(big);
	buf_fini(&b);
}

static void test_addresses(void **)
{
	static const struct {
		const char *in, *host;
		int port;
	} cases[] = {
		{ "10.0.0.1:2378", "10.0.0.1", 2378 },
		{ "10.0.0.1", "10.0.0.1", 2377 },
		{ "node-1.example:80", "node-1.example", 80 },
		{ "[::1]:9", "::1", 9 },
		{ "[::1]", "::1", 2377 },
		{ "fe80::1", "fe80::1", 2377 },
		{ "", NULL, 0 },
		{ ":2377", NULL, 0 },
		{ "a:", NULL, 0 },
		{ "a:65536", NULL, 0 },
		{ "a:-1", NULL, 0 },
		{ "a:1x", NULL, 0 },
		{ "[::1", NULL, 0 },
		{ "[::1]x", NULL, 0 },
		{ "[]:1", NULL, 0 },
		{ "waytoolongname", NULL, 0 },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		char host[16];
		uint16_t port;
		struct mesh_err err = { 0 };
		size_t size = cases[i].host ? sizeof(host) : 14;
		int rc = net_addr_parse(cases[i].in, 2377, host, size, &port, &err);
		if (!cases[i].host) {
			if (rc != MESH_E_INVALID)
				fail_msg("'%s' was taken", cases[i].in);
			continue;
		}
		if (rc)
			fail_msg("'%s': %s", cases[i].in, err.msg);
		assert_string_equal(host, cases[i].host);
		assert_int_equal(port, cases[i].port);
	}
	char text[32];
	assert_string_equal(net_addr_format("10.0.0.1", 9, text, sizeof(text)), "10.0.0.1:9");
	assert_string_equal(net_addr_format("fd00::1", 2377, text, sizeof(text)), "[fd00::1]:2377");
}

/* Urgent frames go first, but never into a frame that has begun. The order within a lane stays. */
static void test_lanes(void **)
{
	static const size_t steps[] = { 1, 5, 13, 100, 5000 };
	char big[1000] = { 0 };
	for (size_t s = 0; s < ARRAY_SIZE(steps); s++) {
		struct frame_wr w = { 0 };
		struct frame_rd r;
		struct frame f;
		struct mesh_err err = { 0 };
		const uint8_t *p;
		uint32_t next[FRAME_LANES] = { 0 }, put = 0, behind = 0;
		frame_rd_init(&r, sizeof(big));
		for (uint32_t i = 0; i < 20; i++)
			frame_wr_put(&w, FRAME_BULK, FRAME_BULK, i, big, i * 50);
		for (size_t n; (n = frame_wr_next(&w, steps[s], &p));) {
			feed(&r, p, n);
			while (frame_rd_next(&r, &f, &err) == 1) {
				assert_int_equal(f.stream, next[f.type]++);
				behind = f.type == FRAME_BULK && put > next[FRAME_URGENT] ? behind + 1 : 0;
				assert_true(behind <= 1 + steps[s] / 12);
				if (f.type == FRAME_BULK && f.stream % 3 == 0)
					frame_wr_put(&w, FRAME_URGENT, FRAME_URGENT, put++, "now", 3);
			}
		}
		assert_int_equal(next[FRAME_BULK], 20);
		assert_int_equal(next[FRAME_URGENT], 7);
		assert_int_equal(frame_wr_queued(&w), 0);
		assert_false(frame_rd_partial(&r));
		frame_wr_fini(&w);
		frame_rd_fini(&r);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_layout),    cmocka_unit_test(test_lanes),  cmocka_unit_test(test_every_split),
		cmocka_unit_test(test_limit),     cmocka_unit_test(test_memory), cmocka_unit_test(test_error_body),
		cmocka_unit_test(test_addresses),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
