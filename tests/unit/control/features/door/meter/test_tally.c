/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The proxy's lines become counts for each name, and rates for each service. */
#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/features/door/meter/tally.h"
#include "tests/support/test.h"

#define SHOP "sssssssssssssssssssssssss"
#define CANARY "ccccccccccccccccccccccccc"
#define GOOD "ggggggggggggggggggggggggg"
#define BAD "bbbbbbbbbbbbbbbbbbbbbbbbb"
#define NO_ERRORS "\"GRPCErrors\":{},\"Failed\":0,"
/* A gRPC call of 4 ms. */
#define CALL(name, task, status) "200 0 0 4 4 " name " " SHOP ".h2c/" task ":10.0.0.1:80/" status "\n"

static void feed(struct tally *t, const char *text)
{
	tally_feed(t, text, strlen(text), 1);
}

/* host NULL: the route is removed. */
static void route(struct tally *t, bool snapshot, const char *id, const char *host, bool canary)
{
	struct door_delta d = { 0 };
	struct door_route *r = XNEW(struct door_route);
	*LIST_ADD(&d.changes) = (struct door_change){ .kind = DOOR_ROUTE, .del = !host, .route = r };
	mesh_id_set(r->service.s, id);
	r->name = xstrdup("shop");
	if (host)
		strs_add(&r->hosts, host);
	if (canary)
		*LIST_ADD(&r->targets) = (struct door_target){ .service = { CANARY }, .name = xstrdup("canary") };
	tally_follow(t, snapshot, &d);
	sch_clear(&door_delta_schema, &d);
}

/* The route of mesh.http.internal. */
static void internal(struct tally *t, bool canary, bool avoids_errors)
{
	struct door_delta d = { 0 };
	struct door_route *r = XNEW(struct door_route);
	*LIST_ADD(&d.changes) = (struct door_change){ .kind = DOOR_INTERNAL, .route = r };
	mesh_id_set(r->service.s, SHOP);
	struct door_route *port = LIST_ADD(&r->routes);
	*LIST_ADD(&port->targets) = (struct door_target){ { SHOP }, xstrdup("shop"), .avoids_errors = avoids_errors };
	if (canary)
		*LIST_ADD(&port->targets) = (struct door_target){ { CANARY }, xstrdup("canary") };
	tally_follow(t, !t->whole, &d);
	sch_clear(&door_delta_schema, &d);
}

static bool exports(const struct tally *t, const char *line)
{
	struct buf b = { 0 };
	tally_prom(t, &b);
	bool has = strstr(buf_str(&b), line);
	buf_fini(&b);
	return has;
}

static void lines(void **)
{
	static const struct {
		const char *text;
		int code, ms; /* code -1: no line; ms -1: not forwarded */
		const char *name, *service;
	} rows[] = {
		{ "200 1 2 30 9000 shop.test " SHOP ".h1", 200, 33, "shop.test", SHOP }, /* a long download */
		{ "504 0 0 -1 60001 *.shop.test/api " SHOP, 504, 60001, "*.shop.test", SHOP },
		{ "200 0 0 1 1 shop.test:443 " SHOP, 200, 1, "shop.test", SHOP },
		{ "-1 0 0 -1 70 shop.test " SHOP, DOOR_CODE_NONE, 70, "shop.test", SHOP },
		{ "308 -1 -1 -1 0 shop.test http", 308, -1, "shop.test", "" },
		{ "404 -1 -1 -1 0 - a-frontend-with-a-very-long-name", 404, -1, "", "" },
		{ DOOR_LINE_PASSED("db.test", SHOP), DOOR_CODE_PASSED, -1, "db.test", SHOP },
		{ "200 0 0 99999999999999999999999 0 a b", 200, 999999999, "a", "" },
		{ "", -1 },
		{ "200 0 0 1 1 shop.test", -1 },
		{ "1000 0 0 1 1 a b", -1 },
		{ "Proxy http stopped (cumulated conns: FE: 8, BE: 0).", -1 },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct door_line l;
		assert_int_equal(door_line_parse(rows[i].text, strlen(rows[i].text), &l), rows[i].code >= 0);
		if (rows[i].code < 0)
			continue;
		assert_int_equal(l.code, rows[i].code);
		assert_int_equal(l.forwarded ? (int)l.ms : -1, rows[i].ms);
		assert_string_equal(l.name, rows[i].name);
		assert_string_equal(l.service.s, rows[i].service);
	}
}

static const char some[] = "503 0 -1 -1 40000 shop.test " SHOP "\n200 0 0 2 2 shop.test " SHOP "\n"
			   "200 0 1 2 3 shop.test/api " SHOP "\n200 0 0 7 7 shop.test " CANARY "\n"
			   "308 -1 -1 -1 0 shop.test http\n404 -1 -1 -1 0 - https\n";

static void counts_wherever_a_read_ends(void **)
{
	for (size_t cut = 0; cut < sizeof(some); cut++) {
		struct tally t = { 0 };
		struct jw w = { 0 };
		route(&t, true, SHOP, "shop.test", true);
		tally_feed(&t, some, cut, 1);
		feed(&t, some + cut);
		jw_open(&w, '{');
		tally_write(&t, &w);
		assert_string_equal(
			buf_str(&w.b),
			"{\"Names\":[{\"Name\":\"shop.test\",\"ServiceID\":\"" SHOP "\",\"Service\":\"shop\","
			"\"Codes\":{\"200\":2,\"503\":1},\"GRPCErrors\":{},\"Failed\":1,\"Milliseconds\":40005,"
			"\"Within\":{\"2\":1,\"5\":1,\"+Inf\":1}},"
			"{\"Name\":\"shop.test\",\"ServiceID\":\"" CANARY "\",\"Service\":\"canary\","
			"\"Codes\":{\"200\":1}," NO_ERRORS "\"Milliseconds\":7,\"Within\":{\"10\":1}},"
			"{\"Name\":\"shop.test\",\"ServiceID\":\"\",\"Service\":\"\","
			"\"Codes\":{\"308\":1}," NO_ERRORS "\"Milliseconds\":0,\"Within\":{}},"
			"{\"Name\":\"\",\"ServiceID\":\"\",\"Service\":\"\","
			"\"Codes\":{\"404\":1}," NO_ERRORS "\"Milliseconds\":0,\"Within\":{}}],\"Callers\":[]");
		buf_fini(&w.b);
		tally_fini(&t);
	}
}

static void metrics(void **)
{
	struct tally t = { 0 };
	feed(&t, some); /* a restarted daemon that has no manager yet */
	assert_true(exports(&t, "mesh_http_requests_total{name=\"shop.test\",service=\"" SHOP "\",code=\"200\"} 2\n"));
	route(&t, true, SHOP, "shop.test", true);
	feed(&t, "");
	assert_true(exports(&t, "mesh_http_requests_total{name=\"shop.test\",service=\"shop\",code=\"200\"} 2\n"));
	assert_true(exports(&t, "_bucket{name=\"shop.test\",service=\"shop\",le=\"0.002\"} 1\n"));
	assert_true(exports(&t, "_bucket{name=\"shop.test\",service=\"shop\",le=\"30\"} 2\n"));
	assert_true(exports(&t, "_bucket{name=\"shop.test\",service=\"shop\",le=\"+Inf\"} 3\n"));
	assert_true(exports(&t, "mesh_http_response_seconds_sum{name=\"shop.test\",service=\"shop\"} 40.005\n"));
	assert_false(exports(&t, "_count{name=\"\""));
	tally_fini(&t);
}

static void rows_end_with_their_routes(void **)
{
	struct tally t = { 0 };
	struct wire_loads l = { 0 };
	route(&t, true, SHOP, "shop.test", true);
	feed(&t, some);
	route(&t, true, SHOP, "shop.test", true); /* a new leader */
	tally_report(&t, 1, &l);
	assert_int_equal(t.rows.count, 4);
	route(&t, false, SHOP, "shop.test", false);
	feed(&t, "200 0 0 7 7 shop.test " CANARY "\n200 0 0 7 7 other.test " SHOP "\n");
	assert_int_equal(t.rows.count, 3);
	assert_true(exports(&t, "service=\"shop\",code=\"200\"} 2\n"));
	route(&t, false, SHOP, NULL, false);
	tally_report(&t, 2, &l);
	assert_int_equal(t.rows.count, 0);
	sch_clear(&wire_loads_schema, &l);
	tally_fini(&t);
}

static void memory_is_bounded_without_routes(void **)
{
	struct tally t = { 0 };
	for (int i = 0; i < TALLY_ROWS_MAX + 7; i++) {
		CLEAN_FREE char *line = xasprintf("200 -1 -1 -1 0 h%d.test x\n", i);
		feed(&t, line);
	}
	feed(&t, "200 -1 -1 -1 0 \"{no}name x\n");
	assert_int_equal(t.rows.count, TALLY_ROWS_MAX + 1);
	assert_true(exports(&t, "{name=\"\",service=\"\",code=\"200\"} 8\n"));
	for (int i = 0; i < 1000; i++)
		feed(&t, "500 0 0 0 0 a.test a line without an end");
	assert_true(t.partial.len <= DOOR_LINE_MAX + 1);
	feed(&t, "\n");
	assert_false(exports(&t, "code=\"500\""));
	tally_fini(&t);
}

/* One second with so many requests of 20 ms, and one that the proxy refuses. */
static struct wire_loads look(struct tally *t, int64_t second, int requests)
{
	struct wire_loads l = { 0 };
	while (requests--)
		feed(t, "200 0 0 20 20 shop.test " CANARY "\n");
	feed(t, "403 -1 -1 -1 0 shop.test " CANARY "\n");
	tally_report(t, second * NS_PER_SEC, &l);
	return l;
}

static void rates_belong_to_the_service_that_answers(void **)
{
	struct tally t = { 0 };
	int64_t s = 1;
	route(&t, true, SHOP, "shop.test", true);
	assert_int_equal(look(&t, s++, 5000).requests.n, 0); /* these have waited for the daemon */
	static const int requests[] = { 100, 100, 0 }, rates[] = { 100000, 100000, 50000 };
	for (size_t i = 0; i < ARRAY_SIZE(rates); i++) {
		struct wire_loads l = look(&t, s++, requests[i]);
		assert_int_equal(l.requests.n, 1);
		assert_string_equal(l.requests.v[0].service.s, CANARY);
		assert_int_equal(l.requests.v[0].rate, rates[i]);
		assert_in_range(l.requests.v[0].answer_ns, 20 * NS_PER_MS - 1, 20 * NS_PER_MS + 1);
		sch_clear(&wire_loads_schema, &l);
	}
	int ends = 0;
	while (s < 30) {
		struct wire_loads l = look(&t, s++, 0);
		ends += l.requests.n && !l.requests.v[0].rate;
		sch_clear(&wire_loads_schema, &l);
	}
	assert_int_equal(ends, 1);
	assert_int_equal(t.demands.count, 0);
	tally_fini(&t);
}

static void access_lines(void **)
{
	struct tally t = { 0 };
	route(&t, true, SHOP, "shop.test", false);
	feed(&t, "200 0 0 1 1 shop.test " SHOP "\n");
	feed(&t, "-1 0 0 -1 7 shop.test " SHOP " 192.0.2.1 0 0 :474554:2F22:322E30::C3A4:61:\n");
	feed(&t, "400 -1 -1 -1 0 - http 2001:db8::1 0 9 -\n");
	feed(&t, DOOR_LINE_PASSED("shop.test", SHOP) " 192.0.2.1 0 5 -\n");
	assert_string_equal(buf_str(&t.access),
	                    "192.0.2.1 - - [01/Jan/1970:00:00:00 +0000] \"GET /\\x22 HTTP/2.0\" 499 0 \"-\" "
	                    "\"\\xC3\\xA4\" a shop 7ms\n"
	                    "2001:db8::1 - - [01/Jan/1970:00:00:00 +0000] \"-\" 400 9 \"-\" \"-\" - - 0ms\n"
	                    "192.0.2.1 - - [01/Jan/1970:00:00:00 +0000] \"-\" 000 5 \"-\" \"-\" shop.test shop 0ms\n");
	tally_fini(&t);
}

static void failures_count_until_a_success(void **)
{
	static const struct {
		const char *numbers;
		unsigned failures;
		bool by_task;
	} steps[] = {
		{ "400 0 0 1 1", 1, true }, { "404 0 0 1 1", 2, true }, { "502 0 0 -1 1", 1 },   { "-1 0 0 -1 1", 2 },
		{ "400 0 0 -1 1", 3 },      { "-1 -1 -1 -1 1", 3 },     { "308 -1 -1 -1 0", 3 }, { "404 0 0 1 1", 0 },
		{ "500 0 0 1 1", 1, true }, { "404 0 0 1 1", 1, true }, { "504 0 0 -1 9", 2 },   { "200 0 0 1 1", 0 },
		{ "400 0 0 1 1", 1, true },
	};
	CLEAN_STRS struct str_list services = { 0 };
	struct tally t = { 0 };
	strs_add(&services, SHOP);
	feed(&t, "500 0 0 1 1 shop.test " CANARY "\n");
	for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
		SCH_LOCAL(why_record, r);
		feed(&t, steps[i].numbers);
		feed(&t, " shop.test " SHOP "\n");
		tally_explain(&t, &services, 8, &r);
		assert_int_equal(r.requests.n, 1);
		assert_int_equal(r.requests.v[0].failures, steps[i].failures);
		assert_int_equal(r.requests.v[0].by_task, steps[i].by_task);
		assert_int_equal(r.requests.v[0].failed_ns, 7);
	}
	tally_fini(&t);
}

static void a_line_names_its_task_and_the_status_of_grpc(void **)
{
	static const struct {
		const char *end, *task;
		uint32_t grpc;
		bool failed;
	} rows[] = {
		{ "", "" },
		{ "/<NOSRV>/-", "" },
		{ "/vip:10.0.0.2:80/0", "" },
		{ "/" GOOD ":10.0.0.1:80/5", GOOD, 5 },
		{ "/" GOOD ":10.0.0.1:80/14 192.0.2.1", GOOD, 14, true },
		{ "/" GOOD ":10.0.0.1:80!--/14", GOOD, 14, true },
		{ "/" GOOD "/17", GOOD, 2, true },
		{ "/" GOOD "/-1", GOOD, 2, true },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		CLEAN_FREE char *text = xasprintf("200 0 0 1 1 @web " SHOP ".h2c%s", rows[i].end);
		struct door_line l;
		assert_true(door_line_parse(text, strlen(text), &l));
		assert_string_equal(l.service.s, SHOP);
		assert_string_equal(l.task.s, rows[i].task);
		assert_int_equal(l.grpc, rows[i].grpc);
		assert_int_equal(door_line_failed(&l), rows[i].failed);
	}
}

static void callers_are_counted_apart_from_names(void **)
{
	struct tally t = { 0 };
	SCH_LOCAL(wire_loads, l);
	route(&t, true, SHOP, "shop.test", false);
	internal(&t, false, false);
	tally_report(&t, NS_PER_SEC, &l);
	feed(&t, CALL("@web", GOOD, "-") CALL("@web", GOOD, "14") CALL("@-", GOOD, "5") CALL("shop.test", GOOD, "13"));
	feed(&t, CALL("@\"x", GOOD, "-") "200 0 0 4 4 @web " SHOP " 192.0.2.1 0 0 -\n");
	assert_true(exports(&t, "mesh_http_internal_requests_total{caller=\"web\",service=\"shop\",code=\"200\"} 3\n"));
	assert_true(exports(&t, "mesh_http_internal_requests_total{caller=\"\",service=\"\",code=\"200\"} 1\n"));
	assert_true(
		exports(&t, "_internal_grpc_errors_total{caller=\"web\",service=\"shop\",status=\"UNAVAILABLE\"} 1\n"));
	assert_true(exports(&t, "_internal_grpc_errors_total{caller=\"\",service=\"shop\",status=\"NOT_FOUND\"} 1\n"));
	assert_true(exports(&t, "_internal_response_seconds_sum{caller=\"web\",service=\"shop\"} 0.012\n"));
	assert_true(exports(&t, "mesh_http_requests_total{name=\"shop.test\",service=\"shop\",code=\"200\"} 1\n"));
	assert_true(exports(
		&t, "mesh_http_grpc_errors_total{name=\"shop.test\",service=\"shop\",status=\"INTERNAL\"} 1\n"));
	assert_false(exports(&t, "@") || exports(&t, "name=\"web") || exports(&t, "name=\"\""));
	assert_int_equal(t.access.len, 0);
	tally_report(&t, 2 * NS_PER_SEC, &l);
	assert_int_equal(l.requests.v[0].rate, 5000);
	tally_fini(&t);
}

static void callers_end_with_the_service_or_after_an_hour(void **)
{
	struct tally t = { 0 };
	SCH_LOCAL(wire_loads, l);
	internal(&t, true, false);
	feed(&t, CALL("@web", GOOD, "-") "200 0 0 4 4 @web " CANARY "\n200 0 0 4 4 @web " GOOD "\n");
	assert_int_equal(t.rows.count, 2);
	internal(&t, false, false);
	tally_report(&t, 3500 * NS_PER_SEC, &l);
	assert_int_equal(t.rows.count, 1);
	tally_report(&t, 3700 * NS_PER_SEC, &l);
	assert_int_equal(t.rows.count, 0);
	tally_fini(&t);
}

static void why_gets_the_last_minute_and_the_shares(void **)
{
	static const char second[] = CALL("@web", GOOD, "-") CALL("@web", BAD, "14");
	CLEAN_STRS struct str_list services = { 0 };
	SCH_LOCAL(wire_loads, l);
	SCH_LOCAL(why_record, r);
	struct tally t = { 0 };
	strs_add(&services, SHOP);
	internal(&t, false, true);
	for (int64_t s = 0; s < 100; s++) {
		tally_feed(&t, second, strlen(second), s * NS_PER_SEC);
		tally_report(&t, s * NS_PER_SEC, &l);
	}
	tally_explain(&t, &services, 99 * NS_PER_SEC, &r);
	assert_int_equal(r.requests.v[0].recent, 120);
	assert_int_equal(r.requests.v[0].recent_failed, 60);
	assert_int_equal(r.requests.v[0].recent_ms, 480);
	assert_int_equal(r.requests.v[0].grpc, 14);
	assert_int_equal(r.shares.n, 1);
	assert_string_equal(r.shares.v[0].task.s, BAD);

	t.shares.changed = false;
	internal(&t, false, false);
	feed(&t, "");
	assert_true(t.shares.changed && !t.shares.services.count);
	tally_fini(&t);
}

/* Feeds the lines ten times, so many seconds apart. Returns what why is told. */
static struct why_requests after_rounds(const char *text, int64_t apart_s)
{
	CLEAN_STRS struct str_list services = { 0 };
	SCH_LOCAL(why_record, r);
	struct tally t = { 0 };
	strs_add(&services, SHOP);
	for (int64_t i = 1; i <= 10; i++)
		tally_feed(&t, text, strlen(text), i * apart_s * NS_PER_SEC);
	tally_explain(&t, &services, 11 * apart_s * NS_PER_SEC, &r);
	tally_fini(&t);
	assert_int_equal(r.requests.n, 1);
	struct why_requests told = r.requests.v[0];
	told.name = NULL;
	return told;
}

#define REDIRECT(hop) "302 0 0 1 1 shop.test/>" hop " " SHOP "\n"

static void redirects_fail_only_in_a_circle(void **)
{
	static const struct {
		const char *text;
		int apart_s;
		unsigned failures;
		bool succeeded;
	} rows[] = {
		{ REDIRECT("1>1"), 1, 3 },
		{ REDIRECT("1>4294967295") REDIRECT("4294967295>1"), 1, 13 },
		{ REDIRECT("1>2") "308 -1 -1 -1 0 shop.test/>2>1 http\n", 1, 6 },
		{ "302 -1 -1 -1 0 shop.test/>1>1 " SHOP "\n", 1, 3 },
		{ REDIRECT("1>2"), 1, 0 },
		{ REDIRECT("1>257"), 1, 0 },
		{ REDIRECT("1>1"), 60, 0 },
		{ REDIRECT("1>"), 1, 0 },
		{ "200 0 0 1 1 shop.test " SHOP "\n" REDIRECT("1>2") REDIRECT("2>1"), 1, 0, true },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct why_requests r = after_rounds(rows[i].text, rows[i].apart_s);
		assert_int_equal(r.failures, rows[i].failures);
		assert_int_equal(r.code, rows[i].failures ? 302 : 0);
		assert_int_equal(r.succeeded_ns != 0, rows[i].succeeded);
	}
}

#define ENDED(code, state) code " 0 0 1 1 shop.test " SHOP "/" GOOD ":10.0.0.1:80!" state "/-\n"

static void why_learns_of_pauses_and_of_tasks_that_answer_others(void **)
{
	assert_int_equal(after_rounds(ENDED("500", "--"), 60).pause_ns, 60 * NS_PER_SEC);
	assert_int_equal(after_rounds(ENDED("500", "--"), 601).failures, 1);

#define GAVE_UP "400 0 0 -1 1 shop.test " SHOP "/" GOOD ":10.0.0.1:80!CH/-\n"
	assert_false(after_rounds(GAVE_UP, 1).answers_others);
	assert_true(after_rounds(ENDED("200", "--") GAVE_UP, 1).answers_others);
	assert_false(after_rounds(ENDED("200", "--") ENDED("500", "--"), 1).answers_others);
}

static void a_success_is_whole_and_hides_no_failure(void **)
{
	static const struct {
		const char *text, *succeeded_by;
		unsigned failures, failed, streaks;
	} rows[] = {
		{ ENDED("200", "SD"), "", 10, 10, 1 },
		{ ENDED("200", "LH"), "", 10, 10, 1 },
		{ ENDED("200", "SD") ENDED("200", "CD"), "", 10, 10, 1 },
		{ "200 0 0 1 1 shop.test " SHOP ".h2c/" GOOD "!SD/-\n", GOOD },
		{ ENDED("200", "CD"), GOOD },
		{ ENDED("101", "SD"), GOOD },
		{ ENDED("500", "KD"), GOOD },
		{ ENDED("500", "--") ENDED("500", "--") ENDED("200", "--"), GOOD, 0, 20, 10 },
		{ ENDED("200", "--") ENDED("404", "--") ENDED("404", "--"), GOOD, 2 },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct why_requests r = after_rounds(rows[i].text, 1);
		assert_string_equal(r.succeeded_by.s, rows[i].succeeded_by);
		assert_int_equal(r.failures, rows[i].failures);
		assert_int_equal(r.recent_failed, rows[i].failed);
		assert_int_equal(r.recent_streaks, rows[i].streaks);
		assert_int_equal(r.error_ns, rows[i].failed ? NS_PER_SEC : 0);
	}
}

#define OF_BAD(numbers, name, state) numbers " " name " " SHOP "/" BAD ":10.0.0.1:80!" state "\n"

/* Returns whether the metrics, why and the shares count this line of the task BAD as a failure. They must agree. */
static bool fails_everywhere(const char *line)
{
	CLEAN_STRS struct str_list services = { 0 };
	SCH_LOCAL(wire_loads, l);
	SCH_LOCAL(why_record, r);
	struct tally t = { 0 };
	const char *good = CALL("@app", GOOD, "-");
	strs_add(&services, SHOP);
	internal(&t, false, true);

	for (int64_t s = 1; s <= 40; s++) {
		tally_feed(&t, line, strlen(line), s * NS_PER_SEC);
		tally_feed(&t, good, strlen(good), s * NS_PER_SEC);
		tally_report(&t, s * NS_PER_SEC, &l);
	}
	tally_explain(&t, &services, 40 * NS_PER_SEC, &r);
	bool failed = !exports(&t, "mesh_http_internal_failures_total{caller=\"web\",service=\"shop\"} 0\n");
	tally_fini(&t);

	assert_string_equal(r.requests.v[0].name, "@web");
	assert_int_equal(r.requests.v[0].recent_failed > 0, failed);
	assert_int_equal(r.requests.v[0].failures > 0, failed);
	assert_int_equal(r.shares.n, failed);
	return failed;
}

static void failed_has_one_meaning(void **)
{
	assert_true(fails_everywhere(OF_BAD("500 0 0 1 1", "@web", "--/-")));
	assert_true(fails_everywhere(OF_BAD("200 0 0 1 1", "@web", "--/13")));
	assert_true(fails_everywhere(OF_BAD("-1 0 0 -1 2000", "@web", "CH/-")));
	assert_true(fails_everywhere(OF_BAD("400 0 0 -1 2000", "@web", "CH/-")));
	assert_true(fails_everywhere(OF_BAD("200 0 0 1 1", "@web", "SD/-")));
	assert_true(fails_everywhere(OF_BAD("302 0 0 1 1", "@web/>1>1", "--/-")));

	assert_false(fails_everywhere(OF_BAD("200 0 0 1 1", "@web", "--/5")));
	assert_false(fails_everywhere(OF_BAD("200 0 0 1 1", "@web", "CD/-")));
	assert_false(fails_everywhere(OF_BAD("401 0 0 1 1", "@web", "--/-")));
}

/* The proxy answers so when a login service does not. */
static void an_error_before_any_task_is_a_failure(void **)
{
	assert_int_equal(after_rounds("503 -1 -1 -1 1 shop.test " SHOP "\n", 1).failures, 10);
	assert_int_equal(after_rounds("400 -1 -1 -1 1 shop.test " SHOP "\n", 1).failures, 0);
}

static void a_call_that_is_not_http_fails(void **)
{
	struct why_requests r = after_rounds("400 -1 -1 -1 0 @web " SHOP ".i/-!PR/-\n", 1);
	assert_int_equal(r.failures, 10);
	assert_int_equal(r.code, DOOR_CODE_NOT_HTTP);
	assert_int_equal(after_rounds("400 -1 -1 -1 0 @web " SHOP ".i/-!CR/-\n", 1).failures, 0);
	assert_int_equal(after_rounds("400 -1 -1 -1 0 shop.test " SHOP "/-!PR/-\n", 1).failures, 0);
}

/* Returns whether why hears of a pause after ten seconds in which the task BAD is slow. */
static bool is_paused_soon(struct tally *t, int64_t from_s)
{
	static const char second[] = CALL("@web", GOOD, "-") CALL("@web", GOOD, "-")
		OF_BAD("200 0 0 90 90", "@web", "--/-") OF_BAD("200 0 0 90 90", "@web", "--/-");
	CLEAN_STRS struct str_list services = { 0 };
	SCH_LOCAL(wire_loads, l);
	SCH_LOCAL(why_record, r);
	strs_add(&services, SHOP);

	for (int64_t s = from_s; s < from_s + 10; s++) {
		tally_feed(t, second, strlen(second), s * NS_PER_SEC);
		tally_report(t, s * NS_PER_SEC, &l);
	}
	tally_explain(t, &services, (from_s + 10) * NS_PER_SEC, &r);
	return r.shares.n == 1 && r.shares.v[0].slow && streq(r.shares.v[0].task.s, BAD);
}

static void a_slow_task_is_paused_only_by_load(void **)
{
	struct tally t = { 0 };
	internal(&t, false, true);
	struct door_route *outer = map_get(&t.routes, DOOR_CALLER SHOP);
	assert_false(is_paused_soon(&t, 10));

	outer->routes.v[0].by_load = true;
	t.changed = true;
	assert_true(is_paused_soon(&t, 20));

	outer->routes.v[0].affinity_s = 60;
	t.changed = true;
	assert_false(is_paused_soon(&t, 30));
	tally_fini(&t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lines),
		cmocka_unit_test(a_line_names_its_task_and_the_status_of_grpc),
		cmocka_unit_test(callers_are_counted_apart_from_names),
		cmocka_unit_test(callers_end_with_the_service_or_after_an_hour),
		cmocka_unit_test(why_gets_the_last_minute_and_the_shares),
		cmocka_unit_test(failed_has_one_meaning),
		cmocka_unit_test(an_error_before_any_task_is_a_failure),
		cmocka_unit_test(a_call_that_is_not_http_fails),
		cmocka_unit_test(a_slow_task_is_paused_only_by_load),
		cmocka_unit_test(access_lines),
		cmocka_unit_test(counts_wherever_a_read_ends),
		cmocka_unit_test(metrics),
		cmocka_unit_test(failures_count_until_a_success),
		cmocka_unit_test(redirects_fail_only_in_a_circle),
		cmocka_unit_test(why_learns_of_pauses_and_of_tasks_that_answer_others),
		cmocka_unit_test(a_success_is_whole_and_hides_no_failure),
		cmocka_unit_test(rows_end_with_their_routes),
		cmocka_unit_test(memory_is_bounded_without_routes),
		cmocka_unit_test(rates_belong_to_the_service_that_answers),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
