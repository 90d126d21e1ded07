/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * control/features/door/haproxy/proxy_uv.h without a daemon, for tests/support/bare_proxy.py.
 *   door_driver DIRECTORY
 * Each line of the input is a struct order as JSON. Each callback prints a line: "reload", "applied N", "problem TEXT",
 * "checked TASK PORT".
 */
#include <signal.h>
#include <stdio.h>

#include "control/features/door/haproxy/proxy_uv.h"
#include "control/model/json.h"

struct order {
	struct dp_delta net;
	struct door_delta door;
	struct str_list silent, paused;
	bool reloaded, started;
	char *failure;
};
#define T order
static SCHEMA(SF_OBJ(1, "net", net, dp_delta, 0),
              SF_OBJ(2, "door", door, door_delta, 0),
              SF(3, STRS, "silent", silent, 0),
              SF(4, BOOL, "reloaded", reloaded, 0),
              SF(5, BOOL, "started", started, 0),
              SF(6, STR, "failure", failure, 0),
              SF(7, STRS, "paused", paused, 0));
#undef T

static struct door_proxy *proxy;
static struct door_state state;
static struct map silent, lowered;
static struct buf input;

static void on_reload(void *)
{
	puts("reload");
}

static void on_applied(void *, uint64_t version)
{
	printf("applied %llu\n", (unsigned long long)version);
}

static void on_problem(void *, const char *text)
{
	printf("problem %.*s\n", text ? (int)strcspn(text, "\n") : 0, text ? text : "");
}

static void on_checked(void *, const char *task, uint32_t port)
{
	printf("checked %s %u\n", task, port);
}

static void obey(const struct order *o)
{
	if (o->reloaded) {
		door_proxy_reloaded(proxy, o->failure);
	} else if (o->started) {
		door_proxy_started(proxy);
	} else {
		map_fini(&silent);
		for (size_t i = 0; i < o->silent.n; i++)
			map_put(&silent, o->silent.v[i], NULL);
		map_fini(&lowered);
		for (size_t i = 0; i < o->paused.n; i++)
			map_put(&lowered, o->paused.v[i], NULL);

		const struct door_node node = {
			.self = o->net.self, .silent = &silent, .leaderless = true, .lowered = &lowered
		};
		unsigned changed = door_state_apply(&state, &o->net, &o->door);
		door_proxy_update(proxy, &state, changed, &node);
	}
}

static void on_alloc(uv_handle_t *, size_t n, uv_buf_t *b)
{
	*b = uv_buf_init((char *)buf_reserve(&input, n), (unsigned)n);
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *)
{
	if (n < 0) {
		door_proxy_close(proxy);
		uv_close((uv_handle_t *)s, NULL);
		return;
	}
	input.len += (size_t)n;
	for (const uint8_t *end; (end = memchr(input.data, '\n', input.len));) {
		struct order o = { 0 };
		struct mesh_err err;
		if (md_json_decode(&order_schema, &o, input.data, (size_t)(end - input.data), NULL, &err)) {
			fprintf(stderr, "door_driver: %s\n", err.msg);
			exit(1);
		}
		obey(&o);
		sch_clear(&order_schema, &o);
		buf_consume(&input, (size_t)(end - input.data) + 1);
	}
}

int main(int argc, char **argv)
{
	uv_loop_t *loop = uv_default_loop();
	uv_pipe_t in;
	if (argc != 2 || uv_pipe_init(loop, &in, 0) || uv_pipe_open(&in, 0) ||
	    uv_read_start((uv_stream_t *)&in, on_alloc, on_read))
		return 2;
	signal(SIGPIPE, SIG_IGN);
	setlinebuf(stdout);
	proxy = door_proxy_new(
		&(struct door_proxy_opts){ loop, argv[1], on_reload, on_applied, on_problem, NULL, on_checked });
	uv_run(loop, UV_RUN_DEFAULT);
	door_state_fini(&state);
	map_fini(&silent);
	map_fini(&lowered);
	buf_fini(&input);
	return uv_loop_close(loop) != 0;
}
