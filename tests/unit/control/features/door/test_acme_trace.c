/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What mesh-acme takes from the output of "uacme -vvv". */
#include "base/core/buf.h"
#include "base/core/mem.h"
#include "control/features/door/helpers/acme/trace.c"
#include "tests/support/test.h"

#define NOW 1800000000 /* Fri, 15 Jan 2027 08:00:00 GMT */
#define ANSWER(code, header)                                                                                           \
	"uacme: acme_post: url=https://ca.test/ payload={} jws=x\nuacme: acme_post: HTTP headers:\nHTTP/2 " code       \
	"\r\n" header "\r\n\r\n\nuacme: acme_post: HTTP body:\nretry-after: 9\nuacme: acme_post: return code " code    \
	", json=\n{\n    \"status\": 1\n}\n"

/* Returns the wait. */
static int64_t filter(const char *output, const char *messages)
{
	struct trace_filter f = { 0 };
	CLEAN_BUF struct buf kept = { 0 };
	for (const char *end; (end = strchr(output, '\n')); output = end + 1) {
		CLEAN_FREE char *line = xstrndup(output, (size_t)(end + 1 - output));
		if (trace_filter_line(&f, line, NOW))
			buf_puts(&kept, line);
	}
	assert_string_equal(buf_str(&kept), messages);
	return f.wait_s;
}

static void only_the_last_refusal_asks_for_a_wait(void **)
{
	assert_int_equal(filter(ANSWER("429", "Retry-After: 7200"), ""), 7200);
	assert_int_equal(filter(ANSWER("503", "retry-after: Fri, 15 Jan 2027 09:00:00 GMT"), ""), 3600);
	assert_int_equal(filter(ANSWER("503", "retry-after: Fri, 15 Jan 2027 07:00:00 GMT"), ""), 0);
	assert_int_equal(filter(ANSWER("429", "Retry-After: 99999999999999999999"), ""), WAIT_MAX_S);
	assert_int_equal(filter(ANSWER("200", "Retry-After: 3"), ""), 0);
	assert_int_equal(filter(ANSWER("400", "Retry-After: 3") ANSWER("403", "Server: x"), ""), 0);
}

static void messages_stay_and_traces_go(void **)
{
#define MESSAGES "uacme: the server reported the following error:\n{\n}\nuacme: acme_post: curl_post failed\n"
	filter("uacme: eab_encode: payload=key\n" ANSWER("400", "Server: x") MESSAGES, MESSAGES);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_the_last_refusal_asks_for_a_wait),
		cmocka_unit_test(messages_stay_and_traces_go),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
