/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The table of the names for which services were given addresses. */
#include "dataplane/parts/dns/asked.h"
#include "tests/support/test.h"

static const service_id web = { "web" }, db = { "db" };

static struct ip_addr nth(unsigned i)
{
	return (struct ip_addr){ { [10] = 0xff, 0xff, 100, 64, (uint8_t)(i >> 8), (uint8_t)i } };
}

static const char *name_of(const struct dns_asked *all, const service_id *service, unsigned i)
{
	static char name[DNS_NAME_SIZE];
	struct ip_addr addr = nth(i);
	bool found = dns_asked_find(all, service, &addr, name);
	assert_int_equal(found, *name != 0);
	return name;
}

static void note(struct dns_asked *all, const service_id *service, unsigned i, const char *name, uint32_t now_s)
{
	struct ip_addr addr = nth(i);
	dns_asked_note(all, service, &addr, name, now_s);
}

static void count(void *n, const char *, const struct ip_addr *, uint32_t)
{
	++*(size_t *)n;
}

static size_t entries_of(const struct dns_asked *all, const service_id *service)
{
	size_t n = 0;
	dns_asked_each(all, service, NULL, count, &n);
	return n;
}

static void each_service_has_the_names_of_an_address(void **)
{
	CLEAN_FREE struct dns_asked *all = XNEW(struct dns_asked);
	note(all, &web, 1, "a-longer-name.test", 1);
	note(all, &web, 1, "b.test", 2);
	note(all, &db, 2, "c.test", 3);
	assert_string_equal(name_of(all, &web, 1), "b.test");
	assert_string_equal(name_of(all, &web, 2), "");
	assert_string_equal(name_of(all, &db, 2), "c.test");
	note(all, &web, 1, "a-longer-name.test", 4);
	assert_string_equal(name_of(all, &web, 1), "a-longer-name.test");
	assert_int_equal(entries_of(all, &web), 2);

	struct ip_addr addr = nth(1);
	size_t names = 0;
	note(all, &web, 3, "d.test", 5);
	dns_asked_each(all, &web, &addr, count, &names);
	assert_int_equal(names, 2);
}

static void the_oldest_entries_make_room(void **)
{
	CLEAN_FREE struct dns_asked *all = XNEW(struct dns_asked);
	for (unsigned i = 0; i < 65536; i++)
		note(all, &web, i, "s3.test", i + 1);
	assert_int_equal(entries_of(all, &web), DNS_ASKED_SETS * DNS_ASKED_WAYS);
	assert_string_equal(name_of(all, &web, 0), "");
	for (unsigned i = 65536 - 100; i < 65536; i++)
		assert_string_equal(name_of(all, &web, i), "s3.test");
}

static void only_host_names_come_out(void **)
{
	CLEAN_FREE struct dns_asked *all = XNEW(struct dns_asked);
	note(all, &web, 1, "$(reboot).test", 1);
	note(all, &web, 2, "\033[2J", 1);
	assert_string_equal(name_of(all, &web, 1), "");
	assert_int_equal(entries_of(all, &web), 0);

	memset(all, 'b', sizeof(*all));
	assert_int_equal(entries_of(all, &web), 0);
	note(all, &web, 1, "a.test", 1);
	assert_string_equal(name_of(all, &web, 1), "a.test");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_service_has_the_names_of_an_address),
		cmocka_unit_test(the_oldest_entries_make_room),
		cmocka_unit_test(only_host_names_come_out),
	};
	return cmocka_run_group_tests_name("dns_asked", tests, NULL, NULL);
}
