/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Long answers of the API, and those that go on: logs and events. */
#include <malloc.h>

#include "tests/support/api_asks.h"

/* Large bodies are parsed on a thread and long lists are written in pieces; the answers must be the same. */
static void large_bodies_and_long_lists(void **)
{
	enum { CONFIGS = 40, TEXT = 120000 };
	struct buf b = { 0 };
	char name[24];
	for (int i = 0; i < CONFIGS; i++) {
		buf_clear(&b);
		buf_printf(&b, "{\"Name\":\"big%02d\",\"Data\":\"", i);
		memset(buf_reserve(&b, TEXT), 'A' + i % 26, TEXT);
		b.len += TEXT;
		buf_puts(&b, "\"}");
		expect(201, "POST", "/configs/create", buf_str(&b));
	}
	b.len--;
	expect_message(400, "POST", "/configs/create", buf_str(&b), "invalid JSON at line 1");
	buf_fini(&b);
	json_t *all = get("/configs");
	assert_int_equal(json_array_size(all), CONFIGS);
	assert_true(client.body.len > CONFIGS * TEXT);
	for (int i = 0; i < CONFIGS; i++) {
		const json_t *c = json_array_get(all, (size_t)i);
		snprintf(name, sizeof(name), "big%02d", i);
		assert_string_equal(text_at(c, "Spec.Name"), name);
		assert_int_equal(strlen(text_at(c, "Spec.Data")), TEXT);
		assert_int_equal(text_at(c, "Spec.Data")[TEXT - 1], 'A' + i % 26);
	}
	json_decref(all);
	/* A list of three hundred tasks has each once. */
	expect(201, "POST", "/services/create", SPEC("bb:1", 300));
	wait_for("/services?status=true", "0.ServiceStatus.RunningTasks", "300");
	all = get("/tasks");
	assert_int_equal(json_array_size(all), 300);
	struct map seen = { 0 };
	for (size_t i = 0; i < 300; i++)
		assert_null(map_put(&seen, text_at(json_array_get(all, i), "ID"), all));
	map_fini(&seen);
	json_decref(all);
	/* A client leaves during the answer. Closing the server would find leaked handles. */
	struct http h;
	assert_int_equal(http_open(&h, server.path), 0);
	const char *ask = "GET /configs HTTP/1.1\r\nHost: d\r\n\r\n";
	http_send(&h, ask, strlen(ask));
	assert_int_equal(http_head(&h), 200);
	assert_true(http_chunk(&h));
	http_close(&h);
	expect(200, "GET", "/_ping", NULL);
}

static void logs_are_framed(void **)
{
	char want[400];
	expect(201, "POST", "/services/create", SPEC("bb:1", 1));
	wait_for("/services?status=true", "0.ServiceStatus.RunningTasks", "1");
	json_t *j = get("/tasks");
	snprintf(want, sizeof(want),
	         "2026-11-20T13:01:32.949178442Z com.docker.swarm.node.id=%s,com.docker.swarm.service.id=%s,"
	         "com.docker.swarm.task.id=%s oops\n",
	         text_at(j, "0.NodeID"), text_at(j, "0.ServiceID"), text_at(j, "0.ID"));
	json_decref(j);
	expect(200, "GET", "/services/up/logs?stderr=1&details=1&timestamps=1&tail=all", NULL);
	assert_string_equal(http_header(&client, "Content-Type"), "application/vnd.docker.multiplexed-stream");
	const uint8_t head[8] = { 2, 0, 0, 0, 0, 0, 0, (uint8_t)strlen(want) };
	assert_int_equal(client.body.len, 8 + strlen(want));
	assert_memory_equal(client.body.data, head, 8);
	assert_memory_equal(client.body.data + 8, want, strlen(want));
	expect(200, "GET", "/services/up/logs?stdout=True&stderr=False&follow=False", NULL);
	assert_int_equal(client.body.len, 2 * (8 + 7));
	expect_message(400, "GET", "/services/up/logs?stdout=0", NULL, "you must choose at least one stream");
	expect_message(400, "GET", "/services/up/logs?stdout=1&since=yesterday", NULL,
	               "invalid value for \\\"since\\\"");
}

/* A client that leaves during a stream must end the stream. Closing the server would find leaked handles. */
static void readers_may_leave(void **)
{
	expect(201, "POST", "/services/create", SPEC("bb:1", 1));
	wait_for("/services?status=true", "0.ServiceStatus.RunningTasks", "1");
	struct http h;
	assert_int_equal(http_open(&h, server.path), 0);
	const char *ask = "GET /services/up/logs?stdout=1&follow=1 HTTP/1.1\r\nHost: d\r\n\r\n";
	http_send(&h, ask, strlen(ask));
	assert_int_equal(http_head(&h), 200);
	assert_true(http_chunk(&h));
	http_close(&h);
	expect(200, "GET", "/_ping", NULL);
}

static void events_arrive(void **)
{
	struct http h;
	const char *ask =
		"GET /events?filters=%7B%22type%22%3A%7B%22service%22%3Atrue%7D%7D HTTP/1.1\r\nHost: d\r\n\r\n";
	assert_int_equal(http_open(&h, server.path), 0);
	http_send(&h, ask, strlen(ask));
	assert_int_equal(http_head(&h), 200);
	expect(201, "POST", "/secrets/create", "{\"Name\":\"s1\",\"Data\":\"czNj\"}"); /* removed by the filter */
	expect(201, "POST", "/services/create", SPEC("bb:1", 1));
	assert_true(http_chunk(&h));
	const char *text = buf_str(&h.body);
	assert_non_null(strstr(text, "{\"Type\":\"service\",\"Action\":\"create\",\"Actor\":{\"ID\":\""));
	assert_non_null(strstr(text, "\"Attributes\":{\"name\":\"up\"}},\"scope\":\"swarm\",\"time\":"));
	assert_null(strstr(text, "secret"));
	http_close(&h);
	/* A request for past events ends by itself. */
	expect(200, "GET", "/events?since=1&until=1795180392", NULL);
}

/*
 * Some 20 000 events are kept. A listener is told that earlier ones are dropped, and gets each of the others once, in
 * order.
 */
static void a_long_history(void **)
{
	enum { EVENTS = 40000 };
	char path[100], id[16], reason[200];
	struct mesh_err err = { 0 };
	struct str_map attrs = { 0 };
	snprintf(path, sizeof(path), "/tmp/mesh-test-api-%d.sock", getpid());
	assert_int_equal(server_open(&server, path, &err), 0);
	memset(reason, 'r', sizeof(reason) - 1);
	reason[sizeof(reason) - 1] = 0;
	smap_set(&attrs, "reason", reason);
	size_t before = mallinfo2().uordblks;
	for (int i = 0; i < EVENTS; i++) {
		snprintf(id, sizeof(id), "%d", i);
		api_event(server.api, "swarm", "node", "update", id, &attrs);
	}
	assert_true(mallinfo2().uordblks - before < 9 << 20); /* the history is full, with 8 MB */
	smap_clear(&attrs);
	server_start(&server);
	assert_int_equal(http_open(&client, path), 0);
	expect(200, "GET", "/events?since=1&until=9999", NULL); /* before the first event */
	assert_null(strstr(body(), "\"node\""));
	snprintf(path, sizeof(path), "/events?since=1&until=%lld.999999999", (long long)time(NULL));
	expect(200, "GET", path, NULL);
	char *line = (char *)(uintptr_t)body();
	assert_non_null(strstr(line, "\"Type\":\"daemon\",\"Action\":\"forgotten\""));
	int last = 0, n = 0;
	while ((line = strchr(line, '\n')) && *++line) {
		const char *at = memmem(line, strcspn(line, "\n"), "\"Actor\":{\"ID\":\"", 15);
		assert_non_null(at);
		int now = atoi(at + 15);
		assert_true(!n || now == last + 1);
		last = now;
		n++;
	}
	assert_int_equal(last, EVENTS - 1);
	assert_true(n > 15000 && n < EVENTS);
	http_close(&client);
	server_stop(&server);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		SWARM(large_bodies_and_long_lists), SWARM(logs_are_framed),
		SWARM(readers_may_leave),           SWARM(events_arrive),
		cmocka_unit_test(a_long_history),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
