/* SPDX-License-Identifier: GPL-2.0-or-later */
/* "meshctl top": turns two answers of the daemon into rows of rates. */

#include "tests/support/test.h"
#include "cli/core/api.c"
#include "cli/core/args.c"
#include "cli/core/help.c"
#include "cli/core/format.c"
#include "cli/core/terminal.c"
#include "cli/core/http.c"
#include "cli/core/poller.c"
#include "tests/support/no_daemon.h"
#include "cli/core/table.c"
#include "cli/core/units.c"
/* top.c has static names that the files above use, too. */
#define columns top_columns
#define view top_view
#include "cli/observe/top.c"
#define grown names_grown
#include "cli/observe/top_names.c"
#include "cli/observe/top_outcomes.c"

static json_t *answer(int second, int conns_n1, int conns_n2, int refused, int spoof)
{
	char *text = xasprintf(
		"{\"Nodes\":[{\"ID\":\"a\",\"Hostname\":\"n1\",\"Stats\":{\"Time\":\"2026-01-01T00:00:%02dZ\","
		"\"Services\":["
		"{\"Name\":\"web\",\"Network\":\"ingress\",\"Refused\":%d,\"Backends\":[{\"TaskID\":\"t1\",\"Task\":"
		"\"web.1.t1\",\"NodeID\":\"a\",\"State\":\"serving\",\"Connections\":%d,\"BytesIn\":1000,"
		"\"NetworkBytesIn\":5,"
		"\"Opened\":%d,\"OpenNanoseconds\":%d000000}]}],\"Drops\":[{\"ID\":\"spoof\",\"Count\":%d}]}},"
		"{\"ID\":\"b\",\"Hostname\":\"n2\",\"Stats\":{\"Time\":\"2026-01-01T00:00:%02dZ\",\"Services\":["
		"{\"Name\":\"web\",\"Network\":\"ingress\",\"Backends\":[{\"TaskID\":\"t1\",\"Task\":\"web.1.t1\","
		"\"NodeID\":"
		"\"a\",\"Connections\":%d}]}]}},{\"ID\":\"c\",\"Hostname\":\"n3\",\"Error\":\"gone\"}]}",
		second, refused, conns_n1, conns_n1, 2 * conns_n1, spoof, second, conns_n2);
	json_t *j = json_loads(text, 0, NULL);
	free(text);
	assert_non_null(j);
	return j;
}

static void rates(void **)
{
	JSON_CLEAN before = answer(10, 100, 7, 1, 5);
	JSON_CLEAN after = answer(12, 120, 9, 5, 8);
	JSON_CLEAN rows = top_rows(before, after, false);
	const json_t *service = json_array_get(rows, 0), *task = json_array_get(rows, 1),
		     *drop = json_array_get(rows, 2);
	assert_int_equal(json_array_size(rows), 3);
	assert_string_equal(js(service, "Kind"), "service");
	assert_string_equal(js(service, "Connections"), "11");
	assert_string_equal(js(service, "Errors"), "2.0");
	assert_string_equal(js(task, "Task"), "web.1");
	assert_string_equal(js(task, "Node"), "n1");
	assert_string_equal(js(task, "Connections"), "11");
	assert_string_equal(js(task, "Connect"), "2.0ms");
	assert_string_equal(js(task, "Errors"), "0");
	assert_string_equal(js(drop, "Reason"), "spoof");
	assert_string_equal(js(drop, "Drops"), "1.5");
	assert_string_equal(js(drop, "Node"), "n1");
}

/* The counters of a restarted task begin at zero. A node with only one answer has no rates yet. */
static void beginnings(void **)
{
	JSON_CLEAN before = answer(10, 100, 7, 0, 5);
	JSON_CLEAN after = answer(11, 4, 7, 0, 5);
	JSON_CLEAN none = json_object();
	JSON_CLEAN rows = top_rows(before, after, true);
	JSON_CLEAN first = top_rows(none, after, false);
	JSON_CLEAN same = top_rows(after, after, false);
	assert_int_equal(json_array_size(rows), 1);
	assert_string_equal(js(json_array_get(rows, 0), "Connections"), "4.0");
	assert_string_equal(js(json_array_get(first, 0), "Connections"), "0");
	assert_string_equal(js(json_array_get(same, 0), "Connections"), "0");
}

static void autoscaled_services(void **)
{
	JSON_CLEAN rows = json_array();
	JSON_CLEAN services =
		json_loads("[{\"ID\":\"s\",\"Spec\":{\"Name\":\"web\"},\"ServiceStatus\":{\"RunningTasks\":3},"
	                   "\"Autoscale\":{\"Min\":2,\"Max\":20,\"Target\":4,\"Why\":\"busy\"}},{\"ID\":\"t\"}]",
	                   0, NULL);
	JSON_CLEAN stats =
		json_loads("{\"Nodes\":[{\"Stats\":{\"Loads\":[{\"ID\":\"s\",\"OpenConnections\":400,"
	                   "\"MilliCPUs\":500}]}},{\"Stats\":{\"Loads\":[{\"ID\":\"s\",\"OpenConnections\":212,"
	                   "\"MilliConnectionsPerSecond\":7000}]}},{\"Error\":\"gone\"}]}",
	                   0, NULL);
	top_add_scaled(rows, services, stats);
	const json_t *row = json_array_get(rows, 0);
	assert_int_equal(json_array_size(rows), 1);
	assert_string_equal(js(row, "Tasks"), "3/4 (2-20)");
	assert_string_equal(js(row, "Open"), "612");
	assert_string_equal(js(row, "Connections"), "7.0");
	assert_string_equal(js(row, "CPUs"), "0.50");
	assert_string_equal(js(row, "Why"), "busy");
}

static json_t *names(int second, const char *n1, const char *n2)
{
	CLEAN_FREE char *text =
		xasprintf("{'Nodes':[{'ID':'a','Stats':{'Time':'2026-01-01T00:00:%02dZ','Names':[%s]}},"
	                  "{'ID':'b','Stats':{'Time':'2026-01-01T00:00:%02dZ','Names':[%s]}},"
	                  "{'ID':'old','Stats':{'Time':'2026-01-01T00:00:%02dZ'}},{'ID':'c','Error':'gone'}]}",
	                  second, n1, second, n2, second);
	for (char *p = text; (p = strchr(p, '\''));)
		*p = '"';
	json_t *j = json_loads(text, 0, NULL);
	assert_non_null(j);
	return j;
}

static void has_row(const json_t *rows, size_t i, const char *want)
{
	struct buf b = { 0 };
	static const char *const keys[] = { "Name",      "Service",   "Requests", "Status2xx", "Status3xx",
		                            "Status4xx", "Status5xx", "Mean",     "Median",    "P99" };
	for (size_t k = 0; k < ARRAY_SIZE(keys); k++)
		buf_printf(&b, "%s|", js(json_array_get(rows, i), keys[k]));
	assert_string_equal(buf_str(&b), want);
	buf_fini(&b);
}

#define SHOP "{'Name':'shop.test','ServiceID':'s','Service':'shop',"

/* The daemon of the second node restarts between the answers. */
static void requests_of_names(void **)
{
	JSON_CLEAN before = names(10, SHOP "'Codes':{'200':100},'Milliseconds':500,'Within':{'5':100}}",
	                          SHOP "'Codes':{'200':1,'404':900},'Milliseconds':9,'Within':{'2':901}}");
	JSON_CLEAN after =
		names(12,
	              "{'Name':'','Codes':{'404':6}},{'Name':'shop.test','Codes':{'308':2}}," SHOP
	              "'Codes':{'200':280,'503':3,'none':1},'Milliseconds':4480,'Within':{'5':280,'2500':3,'+Inf':1}}",
	              SHOP "'Codes':{'200':16},'Milliseconds':20,'Within':{'2':16}}");
	JSON_CLEAN rows = top_rows(before, after, false);
	JSON_CLEAN same = top_name_rows(before, before);
	assert_int_equal(json_array_size(rows), 3);
	has_row(rows, 0, "shop.test|shop|100|98|0|0|1.5|20.0ms|<=5ms|<=2.5s|");
	has_row(rows, 1, "shop.test|(proxy)|1.0|0|1.0|0|0||||");
	has_row(rows, 2, "(unknown)|(proxy)|3.0|0|0|3.0|0||||");
	assert_int_equal(json_array_size(same), 0);
}

static json_t *callers(int second, const char *n1, const char *n2)
{
	json_t *j = names(second, n1, n2);
	EACH(node, jo(j, "Nodes"))
		if (jo(node, "Stats.Names")) {
			json_object_set(jo(node, "Stats"), "Callers", jo(node, "Stats.Names"));
			json_object_del(jo(node, "Stats"), "Names");
		}
	return j;
}

#define WEB "{'Caller':'web','ServiceID':'s','Service':'api',"

static void requests_of_callers(void **)
{
	JSON_CLEAN before = callers(10, WEB "'Codes':{'200':10},'Failed':2,'GRPCErrors':{'UNAVAILABLE':2}}", "");
	JSON_CLEAN after =
		callers(12, WEB "'Codes':{'200':30},'Failed':11,'GRPCErrors':{'UNAVAILABLE':6,'NOT_FOUND':2}}",
	                WEB "'Codes':{'503':4},'Milliseconds':28,'Within':{'10':4}},{'Caller':'','Service':'"
	                    "api','Codes':{'200':2}}");
	JSON_CLEAN rows = top_rows(before, after, true);
	JSON_CLEAN of_names = top_name_rows(before, after);
	assert_int_equal(json_array_size(rows), 2);
	has_row(rows, 0, "|api|12|10|0|0|2.0|7.0ms|<=10ms|<=10ms|");
	assert_string_equal(js(json_array_get(rows, 0), "Caller"), "web");
	assert_string_equal(js(json_array_get(rows, 0), "GRPCErrors"), "3.0");
	assert_string_equal(js(json_array_get(rows, 0), "Failed"), "4.5");
	assert_string_equal(js(json_array_get(rows, 1), "Caller"), "(container)");
	assert_int_equal(json_array_size(of_names), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(rates), cmocka_unit_test(autoscaled_services),
		                            cmocka_unit_test(beginnings), cmocka_unit_test(requests_of_names),
		                            cmocka_unit_test(requests_of_callers) };
	return cmocka_run_group_tests_name("top", tests, NULL, NULL);
}
