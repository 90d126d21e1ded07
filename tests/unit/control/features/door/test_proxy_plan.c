/* SPDX-License-Identifier: GPL-2.0-or-later */
/* From the door's state to HAProxy's map and commands. tests/netns/door/test_proxy.py has what HAProxy makes of them. */
#include <stdio.h>

#include "control/features/door/haproxy/backends.h"
#include "control/features/door/haproxy/layout.h"
#include "control/features/door/haproxy/checks.h"
#include "control/features/door/haproxy/plan.h"
#include "control/features/door/haproxy/routes.h"
#include "dataplane/state/silence.h"
#include "tests/support/test.h"

#define WEB "webwebwebwebwebwebwebwebw"
#define NEW "newnewnewnewnewnewnewnewn"
#define OLD "oldoldoldoldoldoldoldoldo"
#define TASK "tasktasktasktasktasktask"
#define SERVER(n) TASK #n ":10.0.0." #n ":80"

static struct door_state state;
static struct door_want want;
static struct door_have have;
static struct door_plan plan;
static struct map silent;
static struct door_node node;
static struct buf text;

static int fresh(void **)
{
	door_state_fini(&state);
	door_want_fini(&want);
	door_have_fini(&have);
	door_plan_fini(&plan);
	map_fini(&silent);
	buf_fini(&text);
	node = (struct door_node){ .self = { "here" }, .silent = &silent, .encrypts = true };
	return 0;
}

static void follow(struct dp_change c)
{
	struct dp_network ingress = { .id = { "ingress" }, .ingress = true };
	struct dp_change all[] = { { .kind = DP_NETWORK, .network = &ingress }, c };
	door_state_apply(&state, &(struct dp_delta){ .changes = { all, 2 } }, &(struct door_delta){ 0 });
}

static void task(const char *service, unsigned n, const char *on, int how)
{
	char addr[16];
	struct dp_endpoint e = { .network = { "ingress" }, .addr = addr, .state = how, .http_port = 80 };
	snprintf(addr, sizeof(addr), "10.0.0.%u", n);
	snprintf(e.task.s, sizeof(e.task.s), TASK "%u", n);
	mesh_id_set(e.service.s, service);
	mesh_id_set(e.node.s, on);
	follow((struct dp_change){ .kind = DP_ENDPOINT, .endpoint = &e });
}

static struct door_target *target(struct door_route *r, const char *service, uint32_t weight)
{
	struct door_target *t = LIST_ADD(&r->targets);
	mesh_id_set(t->service.s, service);
	t->weight = weight;
	return t;
}

/* It has one backend of its own, SERVICE.h2c. */
static struct door_route *route(const char *service, const char *host)
{
	struct door_route *r = sch_new(&door_route_schema);
	mesh_id_set(r->service.s, service);
	strs_add(&r->hosts, host);
	strs_add(&r->paths, "/");
	r->protocol = DOOR_H2C;
	target(r, service, 1);
	map_put(&state.routes, service, r);
	return r;
}

static void update(void)
{
	door_want_update(&want, &state, DOOR_CHANGED_ALL, &node, &(struct map){ 0 });
}

/* The addresses of the first backend's servers. */
static const char *servers(void)
{
	update();
	const struct door_backend *b = want.backends.entries[0].value;
	buf_clear(&text);
	for (size_t i = 0; i < b->servers.len; i++)
		buf_printf(&text, "%s%s", i ? " " : "", b->servers.data[i].addr);
	return buf_str(&text);
}

/* As HAProxy's map_beg. */
static const char *look_up(const char *key)
{
	static char value[256];
	size_t longest = 0;
	value[0] = '\0';
	for (struct rd all = rd_of(want.routes.text.data, want.routes.text.len), line; door_next_line(&all, &line);) {
		size_t n = strcspn((const char *)line.p, " ");
		if (n > longest && strncmp(key, (const char *)line.p, n) == 0) {
			longest = n;
			snprintf(value, sizeof(value), "%.*s", (int)(rd_left(&line) - n - 1), line.p + n + 1);
		}
	}
	return value;
}

static void the_best_tasks_get_the_requests(void **)
{
	struct door_route *r = route(WEB, "web.test");
	assert_string_equal(servers(), "127.0.0.1");
	task(WEB, 1, "far", DP_DRAINING);
	task(WEB, 2, "near", DP_STARTING);
	assert_string_equal(servers(), "10.0.0.1"); /* better than none */
	task(WEB, 3, "far", DP_SERVING);
	task(WEB, 4, "near", DP_SERVING);
	assert_string_equal(servers(), "10.0.0.3 10.0.0.4");
	silence_set(&silent, &(node_id){ "far" }, SILENCE_SHORT);
	assert_string_equal(servers(), "10.0.0.4");
	r->affinity_s = 60;
	assert_string_equal(servers(), "10.0.0.3 10.0.0.4");
	map_put(&silent, "far", NULL);
	assert_string_equal(servers(), "10.0.0.4");
	r->affinity_s = 0;
	task(WEB, 4, "near", DP_DRAINING);
	assert_string_equal(servers(), "10.0.0.4"); /* it still answers */
	map_put(&silent, "near", NULL);
	assert_string_equal(servers(), "10.0.0.3");
	map_fini(&silent);

	r->local = DP_LOCAL_REQUIRE;
	assert_string_equal(servers(), "127.0.0.1");
	r->local = DP_LOCAL_PREFER;
	assert_string_equal(servers(), "10.0.0.3");
	task(WEB, 5, "here", DP_SERVING);
	assert_string_equal(servers(), "10.0.0.5");
	r->local = DP_LOCAL_OFF;
	r->encrypted = true;
	assert_string_equal(servers(), "10.0.0.3 10.0.0.5");
	node.encrypts = false;
	assert_string_equal(servers(), "10.0.0.5");
}

static bool waits(void)
{
	update();
	bool key = *look_up("=wait/" WEB "/") || *look_up("=wait/" WEB ".require/");
	assert_int_equal(strstr(look_up("web.test/"), DOOR_FLAG_RULES) != NULL, key);
	return key;
}

static void requests_wait_while_a_task_starts_and_none_serves(void **)
{
	struct door_route *r = route(WEB, "web.test");
	assert_false(waits());
	task(WEB, 1, "far", DP_DRAINING);
	assert_false(waits());
	task(WEB, 2, "far", DP_STARTING);
	assert_true(waits());
	r->local = DP_LOCAL_REQUIRE;
	assert_false(waits());
	task(WEB, 3, "here", DP_STARTING);
	assert_true(waits());
	r->local = DP_LOCAL_OFF;
	task(WEB, 2, "far", DP_SERVING);
	assert_false(waits());
}

static void a_sleeping_service_is_called_at_its_virtual_address(void **)
{
	struct door_target *t = &route(WEB, "web.test")->targets.v[0];
	t->sleeps = true;
	t->port = 80;
	str_set(&t->vip, "10.0.0.200");
	task(WEB, 1, "far", DP_DRAINING);
	assert_string_equal(servers(), "10.0.0.200");
	task(WEB, 2, "far", DP_SERVING);
	assert_string_equal(servers(), "10.0.0.2");
}

static void a_plain_route_has_its_shortcut_also_with_the_usual_port(void **)
{
	struct door_route *r = route(WEB, "web.test");
	r->protocol = DOOR_HTTP;
	update();
	assert_string_equal(look_up("web.test=https"), WEB);
	assert_string_equal(look_up("web.test:443=https"), WEB);
	assert_string_equal(look_up("web.test:80=http"), ""); /* it is redirected */
	r->tls = DOOR_TLS_OFF;
	update();
	assert_string_equal(look_up("web.test:80=http"), WEB);
	assert_string_equal(look_up("web.test:443=https"), "");
	strs_add(&r->sources, "192.0.2.0/24");
	update();
	assert_string_equal(look_up("web.test:80=http"), "");
}

static unsigned share_of(const char *service)
{
	unsigned n = 0;
	for (unsigned i = 0; i < DOOR_SHARES; i += 7) {
		char key[80];
		snprintf(key, sizeof(key), "=share/" WEB "/%016X", i);
		n += streq(look_up(key), service);
	}
	return (n * 7 * 100 + DOOR_SHARES / 2) / DOOR_SHARES;
}

static void weights_are_divided_among_the_services_that_serve(void **)
{
	struct door_route *r = route(WEB, "web.test");
	r->targets.v[0].weight = 6000;
	target(r, OLD, 3000);
	target(r, NEW, 1000);
	task(WEB, 1, "far", DP_SERVING);
	task(OLD, 2, "far", DP_SERVING);
	task(NEW, 3, "far", DP_SERVING);
	update();
	assert_true(share_of(WEB) == 60 && share_of(OLD) == 30 && share_of(NEW) == 10);
	task(WEB, 1, "far", DP_DRAINING);
	update();
	assert_true(share_of(WEB) == 0 && share_of(OLD) == 75 && share_of(NEW) == 25);
	r->targets.v[1].weight = 0;
	update();
	assert_string_equal(look_up("web.test/"), "redirect,h2c|web.test|" WEB "|" NEW);
}

/* The naive twin takes the first rule that has the address. */
static void the_longest_key_is_the_first_range_that_matches(void **)
{
	struct mesh_rng rng;
	mesh_rng_seed(&rng, 1);
	for (int round = 0; round < 50; round++) {
		unsigned net[8], bits[8];
		fresh(NULL);
		struct door_route *r = route(WEB, "web.test");
		for (size_t i = 0; i < ARRAY_SIZE(net); i++) {
			net[i] = (unsigned)mesh_rng_below(&rng, 256);
			bits[i] = 1 + (unsigned)mesh_rng_below(&rng, 8);
			*LIST_ADD(&r->rules) =
				(struct door_rule){ .match = DOOR_MATCH_RANGE,
				                    .value = xasprintf("192.0.2.%u/%u", net[i], 24 + bits[i]) };
		}
		update();
		for (unsigned addr = 0; addr < 256; addr++) {
			char key[80], first[16] = "";
			for (size_t i = ARRAY_SIZE(net); i-- > 0;)
				if ((addr ^ net[i]) >> (8 - bits[i]) == 0)
					snprintf(first, sizeof(first), "%03zu|-", i);
			snprintf(key, sizeof(key), "=range/" WEB "/8/C00002%02X", addr);
			assert_string_equal(look_up(key), first);
		}
	}
}

static void a_range_that_is_not_valid_lets_nobody_in(void **)
{
	strs_add(&route(WEB, "web.test")->sources, "everybody");
	update();
	assert_string_equal(look_up("=source/" WEB "/8/C0000201"), "no");
	assert_string_equal(want.problem, "service " WEB " has an address range that is not valid");
}

static void answer(enum door_question q, const char *lines)
{
	door_have_parse(&have, q, lines, strlen(lines));
}

static void has_the_marks(void)
{
	update();
	CLEAN_FREE char *marks = xasprintf("0x1 config c\n0x2 " DOOR_ROUTES_FILE " %s\n0x3 " DOOR_BANS_FILE " %s\n",
	                                   want.routes.mark, want.bans.mark);
	answer(DOOR_ASK_MARKS, marks);
	answer(DOOR_ASK_BACKENDS, "# name\nmarks\nnext.http\n" DOOR_CHECK_H2_BACKEND "\n" WEB ".h2c\n");
}

/* The first lines of the commands; "!" stands before one that waits. */
static const char *planned(const struct door_text *bans_before)
{
	door_plan_fini(&plan);
	door_plan(&want, "c", bans_before, &have, &plan);
	buf_clear(&text);
	for (size_t i = 0; i < plan.commands.len; i++) {
		const struct door_command *c = &plan.commands.data[i];
		buf_printf(&text, "%s%.*s\n", c->waits ? "!" : "", (int)strcspn(c->text, "\n"), c->text);
		assert_true(strlen(c->text) < 16000);
	}
	buf_puts(&text, plan.reload ? "reload" : "");
	return buf_str(&text);
}

/* Servers 2 and 5 are as a daemon leaves them that ends between two commands. */
static void servers_come_before_others_go(void **)
{
	route(WEB, "web.test");
	for (unsigned n = 1; n <= 3; n++)
		task(WEB, n, "far", DP_SERVING);
	has_the_marks();
	answer(DOOR_ASK_SERVERS,
	       "1\n# be_id be_name\n"
	       "3 next.http 1 next - 2 0\n"
	       "5 " WEB ".h2c 1 " SERVER(
		       1) " 10.0.0.1 2 0\n"
	                  "5 " WEB ".h2c 2 " SERVER(
				  2) " 10.0.0.2 0 1\n"
	                             "5 " WEB ".h2c 3 " SERVER(
					     3) " 127.0.0.3 0 1\n"
	                                        "5 " WEB ".h2c 4 " SERVER(
							4) " 10.0.0.4 2 0\n"
	                                                   "5 " WEB ".h2c 5 " SERVER(
								   5) " 10.0.0.5 0 1\n"
	                                                              "5 " WEB ".h2c 6 " SERVER(
									      6) " 127.0.0.2 0 1\n"
	                                                                         "5 " WEB
	                                                                         ".h2c 7 x;reload 10.0.0.7 2 0\n");
#define SET(n, what) "set server " WEB ".h2c/" SERVER(n) " " what "\n"
	assert_string_equal(planned(NULL), SET(2, "state ready") SET(3, "addr 10.0.0.3") SET(3, "state ready") "!" SET(
						   4, "state maint") SET(4, "addr 127.0.0.2") SET(5, "addr 127.0.0.2"));
}

static void a_new_task_borrows_a_slot_that_no_other_has_had(void **)
{
	route(WEB, "web.test");
	task(WEB, 2, "far", DP_SERVING);
	has_the_marks();
	((struct door_backend *)map_get(&want.backends, WEB ".h2c"))->slot_port = 80;
	answer(DOOR_ASK_MARKS, "0x4 slot-1 " SERVER(1) "\n");
	answer(DOOR_ASK_SERVERS, "5 " WEB ".h2c 1 slot-1 10.0.0.1 2 4 1\n");
	assert_non_null(strstr(planned(NULL), "add server "));
	assert_true(plan.reload);

	answer(DOOR_ASK_SERVERS, "5 " WEB ".h2c 2 slot-2 127.0.0.2 0 5 1\n");
#define SET_SLOT(n, what) "set server " WEB ".h2c/slot-" #n " " what "\n"
	const char *lend =
		"add map marks.map slot-2 " SERVER(2) "\n!" SET_SLOT(2, "addr 10.0.0.2") SET_SLOT(2, "state ready");
	const char *retire = "!" SET_SLOT(1, "state maint") SET_SLOT(1, "addr 127.0.0.2");
	CLEAN_FREE char *both = xasprintf("%s%s", lend, retire);
	assert_string_equal(planned(NULL), both);

	answer(DOOR_ASK_VERSION, "3.0.11\n");
	assert_null(strstr(planned(NULL), "slot-2"));
	assert_false(plan.reload);
}

static void weights_follow_the_shares_without_a_reload(void **)
{
	CLEAN_MAP struct map lowered = { 0 };
	struct door_route *r = route(WEB, "web.test");
	task(WEB, 1, "far", DP_SERVING);
	task(WEB, 2, "far", DP_SERVING);
	has_the_marks();
	answer(DOOR_ASK_SERVERS, "5 " WEB ".h2c 1 " SERVER(1) " 10.0.0.1 2 0 1\n");
	answer(DOOR_ASK_SERVERS, "5 " WEB ".h2c 2 " SERVER(2) " 10.0.0.2 2 0 1\n");
	node.lowered = &lowered;
	map_put(&lowered, TASK "2", (void *)(uintptr_t)0);
	update();
	assert_string_equal(planned(NULL), "");
	r->targets.v[0].avoids_errors = true;
	update();
	assert_string_equal(planned(NULL), SET(1, "weight 100") "add map marks.map " WEB ".h2c " SERVER(1) "\n");

	answer(DOOR_ASK_MARKS, "0x4 " WEB ".h2c " SERVER(1) "\n");
	assert_string_equal(planned(NULL), SET(1, "weight 100"));
	task(WEB, 3, "far", DP_SERVING);
	update();
	assert_non_null(strstr(planned(NULL), SET(2, "weight 0")));
	assert_non_null(strstr(planned(NULL), "del map marks.map " WEB ".h2c\n"));

	task(WEB, 1, "far", DP_DRAINING);
	update();
	assert_non_null(strstr(planned(NULL), "set map marks.map " WEB ".h2c " SERVER(3) "\n"));
	task(WEB, 3, "far", DP_DRAINING);
	update();
	assert_non_null(strstr(planned(NULL), SET(2, "weight 100")));
}

static void the_first_server_has_the_name_of_its_slot(void **)
{
	CLEAN_MAP struct map lowered = { 0 };
	route(WEB, "web.test")->targets.v[0].avoids_errors = true;
	task(WEB, 1, "far", DP_SERVING);
	task(WEB, 2, "far", DP_SERVING);
	node.lowered = &lowered;
	map_put(&lowered, TASK "2", (void *)(uintptr_t)0);
	has_the_marks();

	answer(DOOR_ASK_MARKS, "0x4 slot-1 " SERVER(1) "\n");
	answer(DOOR_ASK_SERVERS, "5 " WEB ".h2c 1 slot-1 10.0.0.1 2 4 100\n");
	answer(DOOR_ASK_SERVERS, "5 " WEB ".h2c 2 " SERVER(2) " 10.0.0.2 2 0 1\n");
	assert_string_equal(planned(NULL), "add map marks.map " WEB ".h2c slot-1\n");
}

static void a_pause_takes_the_weight_of_a_server_by_load(void **)
{
	const struct door_backend by_load = { .by_load = true };
	const struct door_server paused = { .withheld = DOOR_SHARE_FULL };
	assert_int_equal(door_server_weight(&by_load, &paused), 0);
	assert_int_equal(door_server_weight(&by_load, &(struct door_server){ 0 }), 1);
	assert_int_equal(door_server_weight(&(struct door_backend){ 0 }, &paused), 1);
}

static void a_new_service_or_many_retired_servers_take_a_reload(void **)
{
	route(WEB, "web.test");
	task(WEB, 1, "far", DP_SERVING);
	has_the_marks();
	answer(DOOR_ASK_SERVERS, "5 " WEB ".h2c 1 " SERVER(1) " 10.0.0.1 2 0\n");
	assert_string_equal(planned(NULL), "");
	route(NEW, "new.test");
	update();
	assert_string_equal(planned(NULL), "reload");
	answer(DOOR_ASK_BACKENDS, NEW ".h2c\n");
	answer(DOOR_ASK_SERVERS, "6 " NEW ".h2c 1 none:127.0.0.1:1 127.0.0.1 2 0\n");
	assert_non_null(strstr(planned(NULL),
	                       "!set map marks.map routes.map -\n!prepare map routes.map\n"
	                       "!add map @? routes.map <<\n!commit map @? routes.map\n!set map marks.map"));
	has_the_marks();
	for (int i = 0; i <= 2000; i++) {
		CLEAN_FREE char *line = xasprintf("5 " WEB ".h2c 2 s%d 127.0.0.2 0 1\n", i);
		if (i == 2000)
			assert_string_equal(planned(NULL), "");
		answer(DOOR_ASK_SERVERS, line);
	}
	assert_string_equal(planned(NULL), "reload");
}

static void ban(unsigned first, unsigned end)
{
	struct dp_bans bans = { .id = "bans" };
	for (unsigned i = first; i < end; i++) {
		CLEAN_FREE char *addr = xasprintf("10.1.%u.%u", i / 256, i % 256);
		strs_add(&bans.addresses, addr);
	}
	follow((struct dp_change){ .kind = DP_BANS, .bans = &bans });
	strs_clear(&bans.addresses);
}

static void a_few_bans_change_one_by_one(void **)
{
	ban(0, 3000);
	has_the_marks();
	struct door_text before = want.bans;
	want.bans = (struct door_text){ 0 };
	ban(1, 3001);
	update();
	assert_non_null(
		strstr(planned(&before), " -\nadd map bans.map 10.1.11.184 1\ndel map bans.map 10.1.0.0\n!set map"));
	assert_non_null(strstr(planned(NULL), "!prepare map bans.map\n"));
	ban(100, 3000);
	update();
	assert_non_null(strstr(planned(&before), "!prepare map bans.map\n"));
	buf_fini(&before.text);
}

static void only_idle_connections_of_retired_servers_are_closed(void **)
{
	static const char calm[] = WEB ".http/a 5/1 10.0.0.1 80 - 1000 2 9 9 7 0 -1 7 3 4\n" /* serves */
		WEB ".http/b 5/2 127.0.0.2 80 - 1000 0 9 9 0 0 -1 0 0 0\n";
	static const char busy[] = WEB ".http/c 5/3 127.0.0.2 80 - 1000 1 9 9 0 0 -1 0 0 0\n";
	static const char idle[] = WEB ".http/d 5/4 127.0.0.3 80 - 1000 0 9 9 2 0 -1 2 1 1\n";
	assert_false(door_plan_idle(calm, strlen(calm), &plan));
	assert_true(door_plan_idle(busy, strlen(busy), &plan));
	assert_int_equal(plan.commands.len, 0);
	assert_true(door_plan_idle(idle, strlen(idle), &plan));
	assert_string_equal(plan.commands.data[0].text, "set server " WEB ".http/d addr 127.0.0.2");
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, fresh, fresh)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_best_tasks_get_the_requests),
		TEST(requests_wait_while_a_task_starts_and_none_serves),
		TEST(a_sleeping_service_is_called_at_its_virtual_address),
		TEST(a_plain_route_has_its_shortcut_also_with_the_usual_port),
		TEST(weights_are_divided_among_the_services_that_serve),
		TEST(the_longest_key_is_the_first_range_that_matches),
		TEST(a_range_that_is_not_valid_lets_nobody_in),
		TEST(servers_come_before_others_go),
		TEST(a_new_task_borrows_a_slot_that_no_other_has_had),
		TEST(weights_follow_the_shares_without_a_reload),
		TEST(the_first_server_has_the_name_of_its_slot),
		TEST(a_pause_takes_the_weight_of_a_server_by_load),
		TEST(a_new_service_or_many_retired_servers_take_a_reload),
		TEST(a_few_bans_change_one_by_one),
		TEST(only_idle_connections_of_retired_servers_are_closed),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
