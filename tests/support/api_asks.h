/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: requests to an API over a cluster in memory, with expected answers. */
#pragma once

#include "base/os/clock.h"
#include "control/model/json.h"
#include "tests/support/api_server.h"
#include "tests/support/http_client.h"
#include "tests/support/test.h"

static struct server server;
static struct http client;

#define SPEC(image, n)                                                                                                 \
	"{\"Name\":\"up\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"" image "\"}},"                             \
	"\"Mode\":{\"Replicated\":{\"Replicas\":" #n "}},\"UpdateConfig\":{\"Parallelism\":0,\"Monitor\":1000000},"    \
	"\"RollbackConfig\":{\"Parallelism\":0,\"Monitor\":1000000}}"

static inline const char *body(void)
{
	return buf_str(&client.body);
}

static inline void expect(int want, const char *method, const char *path, const char *text)
{
	int got = http_do(&client, method, path, "", text);
	if (got != want)
		fail_msg("%s %s: want %d, got %d %s", method, path, want, got, body());
}

static inline void expect_message(int want, const char *method, const char *path, const char *text, const char *message)
{
	expect(want, method, path, text);
	if (!strstr(body(), message))
		fail_msg("%s %s: want \"%s\", got %s", method, path, message, body());
}

static inline json_t *get(const char *path)
{
	json_t *j = NULL;
	expect(200, "GET", path, NULL);
	assert_int_equal(md_json_parse(client.body.data, client.body.len, &j, NULL), 0);
	return j;
}

/* The value at a path like "Spec.TaskTemplate"; borrowed. */
static inline const json_t *at(const json_t *j, const char *path)
{
	char part[64];
	while (*path) {
		size_t n = strcspn(path, ".");
		snprintf(part, sizeof(part), "%.*s", (int)n, path);
		j = json_is_array(j) ? json_array_get(j, strtoul(part, NULL, 10)) : json_object_get(j, part);
		path += n + (path[n] == '.');
	}
	return j;
}

static inline const char *text_at(const json_t *j, const char *path)
{
	const char *s = json_string_value(at(j, path));
	return s ? s : "";
}

static inline char *created_id(const char *key)
{
	json_t *j;
	assert_int_equal(md_json_parse(client.body.data, client.body.len, &j, NULL), 0);
	char *id = xstrdup(text_at(j, key));
	json_decref(j);
	return id;
}

/* Repeats a GET until the value at key is want. */
static inline void wait_for(const char *path, const char *key, const char *want)
{
	for (int64_t end = clock_mono_ns() + 30 * NS_PER_SEC; clock_mono_ns() < end;) {
		json_t *j = get(path);
		const json_t *v = at(j, key);
		char number[32];
		snprintf(number, sizeof(number), "%lld", (long long)json_integer_value(v));
		bool ok = json_is_integer(v) ? streq(number, want) : streq(json_string_value(v), want);
		json_decref(j);
		if (ok)
			return;
	}
	fail_msg("%s: %s never became %s: %s", path, key, want, body());
}

static inline int start(void **)
{
	char path[100];
	struct mesh_err err = { 0 };
	snprintf(path, sizeof(path), "/tmp/mesh-test-api-%d.sock", getpid());
	if (server_open(&server, path, &err))
		return -1;
	server_start(&server);
	return http_open(&client, path);
}

static inline int stop(void **)
{
	http_close(&client);
	server_stop(&server);
	return 0;
}

static inline int start_swarm(void **state)
{
	return start(state) ||
	       http_do(&client, "POST", "/v1.47/swarm/init", "", "{\"ListenAddr\":\"0.0.0.0:2377\"}") != 200;
}

#define ALONE(t) cmocka_unit_test_setup_teardown(t, start, stop)
#define SWARM(t) cmocka_unit_test_setup_teardown(t, start_swarm, stop)
