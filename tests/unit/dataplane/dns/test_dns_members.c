/* SPDX-License-Identifier: GPL-2.0-or-later */
/* These tests cover the host names of tasks and the names of members in a zone. */
#include "dataplane/parts/dns/zone.h"
#include "tests/support/ip.h"
#include "tests/support/test.h"

/* The network has the stateful services db and queue, and the plain service app. Each test adds tasks and members. */
static struct dp_service db, queue, app;
static struct dp_endpoint tasks[2];
static struct dp_member members[2];
static struct dns_zone_in in;

static int set_up(void **)
{
	static const struct dp_network net = { .name = (char *)"blue",
		                               .subnet = (char *)"10.0.1.0/24",
		                               .subnet6 = (char *)"fd00:1::/64" };
	static const struct dp_service *const all_services[] = { &db, &queue, &app };
	static const struct dp_endpoint *const all_tasks[] = { &tasks[0], &tasks[1] };
	static const struct dp_member *const all_members[] = { &members[0], &members[1] };
	static char *aliases[] = { (char *)"Store" };

	db = (struct dp_service){ .id = { "db" },
		                  .name = (char *)"db",
		                  .vip = (char *)"10.0.1.2",
		                  .aliases = { aliases, 1 },
		                  .stateful = true };
	queue = (struct dp_service){
		.id = { "queue" }, .name = (char *)"queue", .vip = (char *)"10.0.1.3", .stateful = true
	};
	app = (struct dp_service){ .id = { "app" }, .name = (char *)"app", .vip = (char *)"10.0.1.4" };
	in = (struct dns_zone_in){
		.net = &net, .services = all_services, .n_services = 3, .endpoints = all_tasks, .members = all_members
	};
	return 0;
}

static struct dp_endpoint *add_task(const struct dp_service *s, const char *hostname, const char *addr)
{
	static char *names[] = { (char *)"task" };
	struct dp_endpoint *e = &tasks[in.n_endpoints++];

	*e = (struct dp_endpoint){
		.service = s->id, .hostname = (char *)hostname, .addr = (char *)addr, .names = { names, 1 }
	};
	mesh_id_set(e->task.s, addr);
	return e;
}

static void add_member(const char *name, const char *addr)
{
	members[in.n_members++] = (struct dp_member){ .service = db.id, .name = (char *)name, .addr = (char *)addr };
}

static void expect(const struct dp_service *asker, const char *name, const char *want)
{
	struct dns_zone *z = dns_zone_new(&in);
	CLEAN_BUF struct buf got = { 0 };
	char text[IP_ADDR_TEXT_MAX];
	struct dns_found f;

	assert_int_equal(dns_lookup_from(&z, 1, &asker->id, name, &f), DNS_FOUND);
	for (size_t i = 0; i < f.n; i++)
		buf_printf(&got, "%s%s", i ? " " : "", ip_addr_format(&f.ips[i], text));
	assert_string_equal(buf_str(&got), want);
	dns_zone_free(z);
}

static void expect_reverse(struct ip_addr ip, const char *want)
{
	struct dns_zone *z = dns_zone_new(&in);
	struct dns_found f;

	assert_int_equal(dns_lookup_ptr(&z, 1, &ip, &f), DNS_FOUND);
	assert_string_equal(f.ptr, want);
	dns_zone_free(z);
}

static void test_a_hostname_leads_to_started_tasks(void **)
{
	CLEAN_MAP struct map attached = { 0 };
	struct dp_endpoint *next = add_task(&app, "front", "10.0.1.6");

	expect(&db, "front", ""); /* The name exists, so no outside server is asked for it. */

	struct dp_endpoint *old = add_task(&app, "Front", "10.0.1.5");
	old->runs = true;
	expect(&db, "front", "10.0.1.5");
	old->state = DP_DRAINING;
	expect(&db, "front", "10.0.1.5");

	map_put(&attached, next->task.s, next);
	in.attached = &attached;
	expect(&app, "front", "10.0.1.6 10.0.1.5");
	in.attached = NULL;
}

static void test_a_member_has_its_name_without_a_task(void **)
{
	const struct ip_addr net6 = ip_of("fd00:1::"), second = ip_of("10.0.1.6");

	add_member("db-1", "10.0.1.5");
	add_member("db-2", "10.0.1.6");
	add_task(&db, "db-1", "10.0.1.5");

	expect(&app, "db-1", "10.0.1.5");
	expect(&app, "db-2.blue", "10.0.1.6");
	expect(&db, "db", "10.0.1.2");
	expect_reverse(ip_of("10.0.1.5"), "db-1");
	expect_reverse(second, "db-2");
	expect_reverse(ip_addr_in6(&net6, &second), "db-2");
}

static void test_all_running_members_are_listed(void **)
{
	add_task(&db, "db-1", "10.0.1.5")->state = DP_SERVING;
	struct dp_endpoint *late = add_task(&db, "db-2", "10.0.1.6");
	expect(&app, "tasks.db", "10.0.1.5");

	late->runs = true;
	expect(&app, "tasks.db", "10.0.1.5 10.0.1.6");
	late->state = DP_DRAINING;
	expect(&app, "tasks.store", "10.0.1.5 10.0.1.6");

	db.vip = NULL;
	expect(&app, "db", "10.0.1.5");
}

static void test_a_service_leads_to_its_only_member(void **)
{
	add_member("db-1", "10.0.1.5");
	db.direct = DP_DIRECT_ALL;
	expect(&app, "db", "10.0.1.5");
	expect(&app, "store", "10.0.1.5");

	db.direct = DP_DIRECT_PEERS;
	expect(&app, "db", "10.0.1.2");
	expect(&queue, "db", "10.0.1.5");
	expect(&queue, "store.blue", "10.0.1.5");

	db.stack = queue.stack = (char *)"shop";
	queue.aliases = db.aliases;
	expect(&queue, "store", "10.0.1.3 10.0.1.5");

	add_member("db-2", "10.0.1.6");
	expect(&queue, "db", "10.0.1.2");
}

static void test_a_member_takes_only_names_of_its_own_service(void **)
{
	add_member("store", "10.0.1.5");
	add_member("app", "10.0.1.6");

	expect(&app, "store", "10.0.1.5");
	expect(&app, "db", "10.0.1.2");
	expect(&db, "app", "10.0.1.4");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(test_a_hostname_leads_to_started_tasks, set_up),
		cmocka_unit_test_setup(test_a_member_has_its_name_without_a_task, set_up),
		cmocka_unit_test_setup(test_all_running_members_are_listed, set_up),
		cmocka_unit_test_setup(test_a_service_leads_to_its_only_member, set_up),
		cmocka_unit_test_setup(test_a_member_takes_only_names_of_its_own_service, set_up),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
