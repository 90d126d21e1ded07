/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How long data has waited, by two samples of a socket. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/core/mem.h"
#include "dataplane/report/unread.h"

static void data_waits_until_the_program_reads(void **)
{
	static const struct {
		struct unread_socket now;
		uint64_t waited_ms;
	} rows[] = {
		{ { .cookie = 1, .bytes = 100, .read = 7 }, 60000 },
		{ { .cookie = 1, .bytes = 900, .read = 7 }, 60000 },
		{ { .cookie = 1, .bytes = 100, .read = 8 }, 0 }, /* The program is busy. */
		{ { .cookie = 1, .bytes = 99, .read = 7 }, 0 },
		{ { .cookie = 2, .bytes = 100, .read = 7 }, 0 },
		{ { .cookie = 2, .bytes = 100, .waited_ms = 90000 }, 90000 }, /* The kernel knows that age. */
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		CLEAN_VEC struct unread_sockets before = { 0 };
		CLEAN_VEC struct unread_sockets now = { 0 };
		vec_push(&before, ((struct unread_socket){ .cookie = 1, .bytes = 100, .read = 7, .waited_ms = 55000 }));
		vec_push(&now, rows[i].now);

		unread_follow(&now, &before, 5000);
		assert_int_equal(now.data[0].waited_ms, rows[i].waited_ms);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(data_waits_until_the_program_reads) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
