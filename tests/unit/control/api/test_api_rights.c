/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a read-only user gets, here and from another node; and how much of a body the API reads. */
#include "control/api/access/access.h"
#include "control/api/access/mask.h"
#include "control/api/router.h"
#include "tests/support/api_asks.h"

#define GUEST API_READ_ONLY_HEADER ": guest\r\n"
#define CIFS "{\"Name\":\"local\",\"Options\":{\"type\":\"cifs\",\"o\":\"username=anna,password=hunter2,vers=3.0\"}}"

/* ---- another node, which checks nothing ---- */

static struct api_pipe {
	uv_timer_t timer;
	const struct api_pipe_ops *ops;
	void *arg;
	struct buf got;
	size_t sent;
} node;

/* The answer comes in pieces of a few bytes. */
static void node_answer(uv_timer_t *)
{
	static const char text[] = "{\"HostConfig\":{\"Mounts\":[{\"VolumeOptions\":{\"DriverConfig\":" CIFS "}}]}}";
	CLEAN_FREE char *all =
		xasprintf("HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n\r\n%s",
	                  strlen(text), text);
	size_t at = node.sent, n = strnlen(all + at, 40);
	node.sent += n;
	(void)node.ops->on_data(node.arg, (const uint8_t *)all + at, n);
}

static struct api_pipe *node_open(void *, const char *, const struct api_pipe_ops *ops, void *ops_arg)
{
	node.ops = ops;
	node.arg = ops_arg;
	node.sent = 0;
	buf_clear(&node.got);
	uv_timer_start(&node.timer, node_answer, 1, 1);
	return &node;
}

static bool node_write(struct api_pipe *p, const void *data, size_t n)
{
	buf_put(&p->got, data, n);
	return true;
}

static void node_resume(struct api_pipe *)
{
}

static void node_close(struct api_pipe *p)
{
	uv_timer_stop(&p->timer);
}

static void put_container(const char *task, const char *id)
{
	struct store_tx *tx = store_tx_new(server.w.s, 1);
	struct md_task *t = store_tx_create(tx, STORE_TASK, task);
	mesh_id_set(t->node.s, "elsewhere0000000000000000");
	t->status.container = XNEW(struct md_container_status);
	str_set(&t->status.container->container_id, id);
	assert_int_equal(world_commit(&server.w, tx), 0);
}

static void ignore(void *, int, const char *, const struct mesh_err *)
{
}

static void on_stop(uv_async_t *h)
{
	uv_close((uv_handle_t *)&node.timer, NULL);
	srv_on_stop(h);
}

/* A manager that knows containers of another node. client is the connection of a read-only user. */
static int start_relay(void **)
{
	static struct api_ops ops;
	int fd[2];
	CLEAN_FREE char *path = xasprintf("/tmp/mesh-test-rights-%d.sock", getpid());
	if (server_open(&server, path, NULL) || socketpair(AF_UNIX, SOCK_STREAM, 0, fd))
		return -1;
	ops = srv_ops;
	ops.pipe_open = node_open;
	ops.pipe_write = node_write;
	ops.pipe_resume = node_resume;
	ops.pipe_close = node_close;
	server.api->ops = &ops;
	server.stop.async_cb = on_stop;
	uv_timer_stop(&server.tick); /* the orchestrator would remove the tasks */
	uv_timer_init(&server.loop, &node.timer);
	srv_init(&server, &(struct api_init_request){ 0 }, ignore, NULL);
	put_container("task000000000000000000001", "abc123");
	put_container("task000000000000000000002", "odd/export");
	api_serve(server.api, fd[1], &(struct api_client){ .name = "guest", .read_only = true });
	client = (struct http){ .fd = fd[0] };
	server_start(&server);
	return setsockopt(fd[0], SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){ .tv_sec = 20 }, sizeof(struct timeval));
}

static int stop_relay(void **state)
{
	int rc = stop(state);
	buf_fini(&node.got);
	return rc;
}

static void expect_relayed(const char *path, const char *line)
{
	expect(200, "GET", path, NULL);
	CLEAN_FREE char *got = xstrndup(buf_str(&node.got), strcspn(buf_str(&node.got), "\r\n"));
	assert_string_equal(got, line);
	assert_non_null(strstr(buf_str(&node.got), "\r\n" GUEST));
}

static void the_other_node_reads_the_request_that_was_checked(void **)
{
	expect_relayed("/containers/abc/archive%3Fpath=%252Fetc%26x=/json",
	               "GET /v1.47/containers/abc123/archive%3Fpath%3D%252Fetc%26x%3D/json HTTP/1.1");
	expect_relayed("/containers/abc/export%20HTTP%0d%0aX:/json",
	               "GET /v1.47/containers/abc123/export%20HTTP%0D%0AX%3A/json HTTP/1.1");
	expect_relayed("/containers/abc/top?ps_args%00x=e%00&a+b",
	               "GET /v1.47/containers/abc123/top?ps_args%00x=e%00&a%20b HTTP/1.1");
	expect(403, "GET", "/containers/abc/top?ps_args=e", NULL);
	expect(502, "GET", "/containers/odd/json", NULL);
	assert_int_equal(http_do(&client, "GET", "/containers/abc/json", API_READ_ONLY_HEADER ": root\r\n", NULL), 200);
	assert_null(strstr(buf_str(&node.got), "root"));
	assert_int_equal(http_do(&client, "GET", "/containers/abc/json", "A(b: c\r\n", NULL), 400);
}

static void the_answer_of_the_other_node_is_masked(void **)
{
	struct http root;
	expect_message(200, "GET", "/containers/abc/json", NULL, "username=anna,password=" MASK ",vers=3.0");
	assert_int_equal(http_open(&root, server.path), 0);
	assert_int_equal(http_do(&root, "GET", "/containers/abc/json", "", NULL), 200);
	assert_non_null(strstr(buf_str(&root.body), "hunter2"));
	assert_null(strstr(buf_str(&node.got), API_READ_ONLY_HEADER));
	http_close(&root);
}

/* ---- routes ---- */

static char *path_of(const struct route *row)
{
	struct buf b = { 0 };
	for (const char *p = row->pattern; *p; p++) {
		buf_put_u8(&b, *p == '{' ? 'x' : (uint8_t)*p);
		p = *p == '{' ? strchr(p, '}') : p;
	}
	return buf_take_str(&b);
}

static int status_for_guest(const char *method, const char *path)
{
	struct http h;
	CLEAN_FREE char *request = xasprintf("%s %s?until=1 HTTP/1.1\r\nHost: d\r\n" GUEST "\r\n", method, path);
	assert_int_equal(http_open(&h, server.path), 0);
	http_send(&h, request, strlen(request));
	int status = http_answer(&h, true);
	http_close(&h);
	return status;
}

/* Whoever opens another route has to name it here too. */
static void only_these_routes_are_open(void **)
{
	static const char open[] =
		" /_ping /version /info /system/df /events /plugins /plugins/x /metrics /_mesh/node /_mesh/stats "
		"/_mesh/pools /_mesh/pools/x /_mesh/follows /_mesh/follows/x /_mesh/stacks/x /_mesh/stacks/x/status "
		"/_mesh/trace /_mesh/bans /_mesh/doctor /_mesh/why /_mesh/policy /_mesh/policy/test /_mesh/policy/seen "
		"/_mesh/why/anonymous-volumes /_mesh/notify /_mesh/refusals /_mesh/delivery /_mesh/encryption "
		"/_mesh/tasks /_mesh/images /_mesh/moves /_mesh/moves/x /_mesh/nodes/x /_mesh/nodes/x/drain "
		"/_mesh/vpn /_mesh/vpn/peers /_mesh/dns /_mesh/volumes /_mesh/node/frozen /_mesh/backup "
		"/_mesh/backup/restore "
		"/_mesh/addresses /_mesh/addresses/x /_mesh/routes /_mesh/certificates /_mesh/certificates/root "
		"/_mesh/usage /_mesh/usage/nodes/x /_mesh/usage/services/x /_mesh/services/x/history "
		"/_mesh/services/x/change "
		"/_mesh/services/x /_mesh/users /nodes /nodes/x /services /services/x /services/x/logs /tasks /tasks/x "
		"/tasks/x/logs /networks /networks/x /secrets /secrets/x /containers/json /containers/x/json "
		"/containers/x/logs /containers/x/top /containers/x/stats /containers/x/changes /containers/x/x/json "
		"/exec/x/json /images/json /images/search /images/x/json /images/x/history /volumes /volumes/x ";
	size_t i = 0;
	for (const struct route *row; (row = api_route_at(i)); i++) {
		CLEAN_FREE char *path = path_of(row), *word = xasprintf(" %s ", path);
		bool reads = streq(row->method, "GET"), closed = !reads || !strstr(open, word);
		/* These change nothing: a ticket is not stored, and has no more rights than its user. */
		closed &= !streq(path, "/_mesh/dashboard/tickets") && !streq(path, "/_mesh/dashboard/tickets/check");
		int status = status_for_guest(row->method, path),
		    head = reads ? status_for_guest("HEAD", path) : status;
		if (status < 0 || (status == 403) != closed || (head == 403) != closed)
			fail_msg("%s %s: %d, HEAD: %d", row->method, path, status, head);
	}
	assert_true(i > 100);
}

/* ---- credentials ---- */

static void services_and_tasks_are_masked(void **)
{
	static const char *const paths[] = { "/services", "/services/up", "/tasks" };
	expect(201, "POST", "/services/create",
	       "{\"Name\":\"up\",\"TaskTemplate\":{\"LogDriver\":{\"Name\":\"local\",\"Options\":{\"splunk-token\":"
	       "\"hunter2\",\"max-size\":\"1m\"}},\"ContainerSpec\":{\"Image\":\"bb:1\","
	       "\"Env\":[\"A=hunter2\"],\"Args\":[\"hunter2\"],\"Mounts\":[{\"Type\":"
	       "\"volume\","
	       "\"Target\":\"/d\",\"VolumeOptions\":{\"DriverConfig\":" CIFS "}}]}}}");
	wait_for("/tasks", "0.Status.State", "running");
	for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
		expect_message(200, "GET", paths[i], NULL, "password=hunter2");
		assert_int_equal(http_do(&client, "GET", paths[i], GUEST, NULL), 200);
		assert_null(strstr(body(), "hunter2"));
		assert_non_null(strstr(body(), "username=anna,password=" MASK ",vers=3.0"));
		assert_non_null(strstr(body(), "\"max-size\":\"1m\""));
	}
}

#define O(text) "{\"Options\":{\"o\":\"" text "\"}}"

static void what_is_masked(void **)
{
	static const char *const rows[][2] = {
		{ O("pass=a,addr=nas"), O("pass=" MASK ",addr=nas") },
		{ O("PASSWORD2=a,,b=c,ro"), O("PASSWORD2=" MASK ",ro") },
		{ O("password=a,b,uid=1"), O("password=" MASK ",uid=1") },
		{ O("password=\\\"a,b=c\\\",uid=1"), O("password=" MASK ",uid=1") },
		{ O("user=anna%a,rw"), O("user=anna%" MASK ",rw") },
		{ O("name=admin,secret=QVFE=="), O("name=admin,secret=" MASK) },
		{ O("addr=nas,nfsvers=4,size=10%"), NULL },
		{ "{\"Env\":[\"A=b=c\",\"B=\",\"C\"]}", "{\"Env\":[\"A=" MASK "\",\"B=\",\"C\"]}" },
		{ "{\"Command\":[\"sh\",\"-c\"],\"Args\":[\"a\"]}",
		  "{\"Command\":[\"sh\",\"" MASK "\"],\"Args\":[\"" MASK "\"]}" },
		{ "[{\"Command\":\"redis --pass a\"}]", "[{\"Command\":\"redis " MASK "\"}]" },
		{ "{\"Test\":[\"CMD-SHELL\",\"a\"]}", "{\"Test\":[\"CMD-SHELL\",\"" MASK "\"]}" },
		{ "{\"Processes\":[[\"root\",\"db -p a\"]]}", "{\"Processes\":[[\"root\",\"db " MASK "\"]]}" },
		{ "{\"Labels\":{\"env\":\"a=b\",\"command\":\"a b\"}}", NULL },
		{ "{\"Mountpoint\":\"/a\",\"Options\":null,\"Status\":{\"key\":\"a\"}}",
		  "{\"Mountpoint\":\"/a\",\"Options\":null}" },
		{ "{\"Options\":{\"device\":\"//anna:a@b@nas/x\"}}",
		  "{\"Options\":{\"device\":\"//anna:" MASK "@nas/x\"}}" },
		{ "{\"Options\":{\"device\":\"//nas/x@y\",\"mesh.default\":\"deny\"}}", NULL },
		{ "[{\"options\":{\"access\":\"a\"}}]", "[{\"options\":{\"access\":\"" MASK "\"}}]" },
		{ "{\"LogConfig\":{\"Config\":{\"loki-url\":\"a\"}}}",
		  "{\"LogConfig\":{\"Config\":{\"loki-url\":\"" MASK "\"}}}" },
		{ "{\"Err\":\"cannot mount //anna:a@nas/x\"}\n", "{\"Err\":\"cannot mount //anna:" MASK "@nas/x\"}\n" },
		{ "{\"Err\":\"executable file `db -p a` not found\"}", "{\"Err\":\"executable file `db " MASK "`\"}" },
		{ "{\"Message\":\"exec: \\\"/db -p a\\\": stat /db -p a: no such file\"}",
		  "{\"Message\":\"exec: \\\"/db " MASK "\\\"\"}" },
		{ "{\"Err\":\"executable file `db` not found\"}", NULL },
		{ "{\"Err\":\"https://registry:5000/v2/: no app@sha256:00\"}", NULL },
		{ "{\"Networks\":{\"options\":{\"Gateway\":\"10.0.0.1\"}},\"Config\":{\"User\":\"a\"}}", NULL },
	};
	struct buf b = { 0 };
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		buf_puts(&b, rows[i][0]);
		assert_int_equal(mask_json(&b, NULL), 0);
		assert_string_equal(buf_str(&b), rows[i][1] ? rows[i][1] : rows[i][0]);
		buf_clear(&b);
	}
	buf_puts(&b, "{\"Options\":{\"o\":\"password=a");
	assert_int_equal(mask_json(&b, NULL), MESH_E_INVALID);
	buf_fini(&b);
}

/* ---- bodies ---- */

/* No byte of the body is sent: a daemon that waits for it gives no answer. */
static int status_of_announcing(const char *method, const char *path, const char *more)
{
	struct http h;
	CLEAN_FREE char *head =
		xasprintf("%s %s HTTP/1.1\r\nHost: d\r\nContent-Length: 5368709120\r\n%s\r\n", method, path, more);
	assert_int_equal(http_open(&h, server.path), 0);
	http_send(&h, head, strlen(head));
	int status = http_answer(&h, true);
	http_close(&h);
	return status;
}

static void a_large_body_is_refused_unread(void **)
{
	const struct route *row;
	for (size_t i = 0; (row = api_route_at(i)); i++) {
		CLEAN_FREE char *path = path_of(row);
		int want = row->flags & (R_UPLOAD | R_BODY) ? 100 : 413;
		assert_int_equal(status_of_announcing(row->method, path, "Expect: 100-continue\r\n"), want);
	}
	assert_int_equal(status_of_announcing("POST", "/services/create", ""), 413);
	assert_int_equal(status_of_announcing("POST", "/services/create", GUEST), 403);
	assert_int_equal(status_of_announcing("POST", "/nowhere", ""), 404);
}

/* The last chunk is never sent. */
static void a_chunked_body_is_refused_at_the_limit(void **)
{
	static const char head[] = "POST /services/create HTTP/1.1\r\nHost: d\r\nTransfer-Encoding: chunked\r\n\r\n";
	CLEAN_FREE char *chunk = xasprintf("100000\r\n%*s\r\n", 0x100000, "");
	http_send(&client, head, strlen(head));
	for (unsigned i = 0; i <= API_BODY_MAX >> 20; i++)
		http_send(&client, chunk, strlen(chunk));
	assert_int_equal(http_answer(&client, false), 413);
	assert_non_null(strstr(body(), "request body is larger"));
	assert_false(http_more(&client));
}

#define RELAY(t) cmocka_unit_test_setup_teardown(t, start_relay, stop_relay)

int main(void)
{
	const struct CMUnitTest tests[] = {
		RELAY(the_other_node_reads_the_request_that_was_checked),
		RELAY(the_answer_of_the_other_node_is_masked),
		ALONE(only_these_routes_are_open),
		SWARM(services_and_tasks_are_masked),
		cmocka_unit_test(what_is_masked),
		ALONE(a_large_body_is_refused_unread),
		ALONE(a_chunked_body_is_refused_at_the_limit),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
