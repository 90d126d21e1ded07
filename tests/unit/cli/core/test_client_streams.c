/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Input on raw connections: detach keys and WebSocket frames. */
#include <string.h>

#include "base/core/mem.h"
#include "base/net/detach.h"
#include "base/net/websocket.h"
#include "tests/support/test.h"

static void test_detach_keys(void **)
{
	static const struct {
		const char *keys, *typed, *given;
		bool leaves;
	} table[] = {
		{ NULL, "ls\n", "ls\n", false },    { "", "ls\x10\x11rest", "ls", true },
		{ "", "\x10x", "\x10x", false },    { "", "\x10\x10\x11", "\x10", true },
		{ "a,a,b", "aab", "", true },       { "a,a,b", "aaab", "a", true },
		{ "a,a,b", "aaac", "aaac", false }, { "ctrl-[", "x\x1b", "x", true },
		{ "ctrl-@", "x", "x", false },
	};
	for (size_t i = 0; i < ARRAY_SIZE(table); i++)
		for (size_t step = 1; step <= 8; step += 7) {
			struct detach d;
			struct buf out = { 0 };
			bool left = false;
			size_t n = strlen(table[i].typed);
			assert_int_equal(detach_parse(&d, table[i].keys, "detach", NULL), 0);
			for (size_t at = 0; at < n && !left; at += step)
				left = detach_scan(&d, (const uint8_t *)table[i].typed + at,
				                   n - at < step ? n - at : step, &out);
			assert_int_equal(left, table[i].leaves);
			assert_string_equal(buf_str(&out), table[i].given);
			buf_fini(&out);
		}
	static const char *const bad[] = { "ctrl-", "ctrl-ab", "ctrl-%", "ab", "a,", ",", "ctrl-A" };
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		struct detach d;
		struct mesh_err err = { 0 };
		assert_int_equal(detach_parse(&d, bad[i], "detach", &err), MESH_E_INVALID);
		assert_non_null(strstr(err.msg, "Invalid detach keys ("));
	}
}

static void put_masked(struct buf *b, uint8_t first, const char *text, size_t n)
{
	static const uint8_t mask[4] = { 9, 8, 7, 200 };
	buf_put_u8(b, first);
	buf_put_u8(b, (uint8_t)(0x80 | (n < 126 ? n : 126)));
	if (n >= 126) {
		buf_put_u8(b, (uint8_t)(n >> 8));
		buf_put_u8(b, (uint8_t)n);
	}
	buf_put(b, mask, 4);
	for (size_t i = 0; i < n; i++)
		buf_put_u8(b, (uint8_t)text[i] ^ mask[i & 3]);
}

/* The input is split at every byte. Data is complete, a ping within a message is answered, a close ends the stream. */
static void test_websocket(void **)
{
	char text[300], key[29];
	struct buf sent = { 0 };
	ws_accept("dGhlIHNhbXBsZSBub25jZQ==", key); /* the example in RFC 6455 */
	assert_string_equal(key, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
	memset(text, 'x', sizeof(text));
	put_masked(&sent, 0x02, text, 200);
	put_masked(&sent, 0x89, "ping", 4);
	put_masked(&sent, 0x80, text, 100);
	put_masked(&sent, 0x82, "", 0);
	put_masked(&sent, 0x88,
	           "\x03\xe8"
	           "bye",
	           5);
	for (size_t step = 1; step <= sent.len; step += 13) {
		struct ws_reader w = { 0 };
		struct buf in = { 0 }, reply = { 0 };
		int rc = 0;
		for (size_t at = 0; at < sent.len; at += step) {
			assert_int_equal(rc, 0);
			rc = ws_feed(&w, sent.data + at, sent.len - at < step ? sent.len - at : step, &in, &reply,
			             NULL);
		}
		assert_int_equal(rc, 1);
		assert_int_equal(in.len, 300);
		assert_memory_equal(in.data, text, 300);
		assert_int_equal(reply.len, 10);
		assert_memory_equal(reply.data, "\x8a\x04ping\x88\x02\x03\xe8", 10);
		buf_fini(&in);
		buf_fini(&reply);
	}
	buf_fini(&sent);
	static const uint8_t bad[][2] = { { 0x82, 0 }, { 0x83, 0x80 }, { 0xc2, 0x80 }, { 0x89, 0x80 | 126 } };
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		struct ws_reader w = { 0 };
		struct buf in = { 0 };
		uint8_t frame[20] = { bad[i][0], bad[i][1] };
		assert_int_equal(ws_feed(&w, frame, sizeof(frame), &in, &in, NULL), MESH_E_PROTOCOL);
		buf_fini(&in);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_detach_keys), cmocka_unit_test(test_websocket) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
