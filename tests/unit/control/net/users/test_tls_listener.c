/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The listener with a server that echoes: bytes, ends and refusals, with a client on a thread of its own. */
#include "tests/unit/control/net/net_fixture.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <signal.h>
#include <sys/socket.h>
#include <wolfssl/options.h>
#include <wolfssl/ssl.h>

#include "control/net/users/tls_listener.h"
#include "control/net/users/users.h"
#include "control/net/tls.h"
#include "control/net/x509.h"

#define BYTES (3u << 20)

static uv_loop_t loop;
static struct cluster root;
static struct md_cluster blue;
static struct bytes key, cert;
static struct tls_listener *listener;
static unsigned entered, left;
static uint16_t port; /* another one for each process: tests may run beside each other */

/* ---- the server: sends everything back ---- */

static void on_alloc(uv_handle_t *, size_t n, uv_buf_t *out)
{
	*out = uv_buf_init(xcalloc(1, n), (unsigned)n);
}

static void on_gone(uv_handle_t *h)
{
	left++;
	free(h);
}

static void on_end(uv_shutdown_t *s, int)
{
	uv_close((uv_handle_t *)s->handle, on_gone);
	free(s);
}

static void on_sent(uv_write_t *w, int)
{
	free(w->data);
	free(w);
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
	if (n <= 0)
		free(b->base);
	if (n == UV_ECONNRESET) { /* the listener has closed before it read the whole echo */
		uv_close((uv_handle_t *)s, on_gone);
	} else if (n < 0) {
		uv_read_stop(s);
		if (uv_shutdown(XNEW(uv_shutdown_t), s, on_end))
			fail_msg("shutdown");
	} else if (n > 0) {
		uv_write_t *w = XNEW(uv_write_t);
		uv_buf_t out = uv_buf_init(b->base, (unsigned)n);
		w->data = b->base;
		assert_int_equal(uv_write(w, s, &out, 1, on_sent), 0);
	}
}

static const struct md_cluster *the_cluster(void *)
{
	return &blue;
}

static void enter(void *, int fd, const struct md_user *who)
{
	uv_pipe_t *p = XNEW(uv_pipe_t);
	assert_string_equal(who->name, "anna");
	entered++;
	uv_pipe_init(&loop, p, 0);
	assert_int_equal(uv_pipe_open(p, fd), 0);
	assert_int_equal(uv_read_start((uv_stream_t *)p, on_alloc, on_read), 0);
}

static const struct tls_listener_ops ops = { the_cluster, enter };

/* ---- the client ---- */

struct client {
	pthread_t thread;
	bool no_cert, junk, vanish, wait; /* wait: sends a byte, then reads until the end */
	size_t got;
	bool same, done;
};

/* window: the size of the receive buffer, or 0 for the kernel's choice. */
static int dial(uint16_t to, int window)
{
	struct sockaddr_in sa = { .sin_family = AF_INET,
		                  .sin_port = htons(to),
		                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (window && setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &window, sizeof(window)))
		abort();
	if (connect(fd, (struct sockaddr *)&sa, sizeof(sa)))
		abort();
	return fd;
}

static void talk(struct client *c, WOLFSSL *ssl)
{
	static uint8_t data[BYTES], back[64 << 10];
	size_t size = c->wait ? 1 : BYTES;
	int n;
	for (size_t i = 0; i < size; i++)
		data[i] = (uint8_t)(i * 2654435761u >> 13);
	c->same = true;
	for (size_t off = 0; off < size;
	     off += 32 << 10) /* what comes back waits in the kernel's and the listener's buffers */
		if (wolfSSL_write(ssl, data + off, (int)(size - off < 32 << 10 ? size - off : 32 << 10)) <= 0)
			return;
	if (c->vanish)
		return;
	if (!c->wait)
		(void)wolfSSL_shutdown(ssl);
	while ((n = wolfSSL_read(ssl, back, sizeof(back))) > 0) {
		c->same &= c->got + (size_t)n <= size && !memcmp(back, data + c->got, (size_t)n);
		c->got += (size_t)n;
	}
}

static void *run_client(void *arg)
{
	struct client *c = arg;
	int fd = dial(port, 0);
	struct bytes none = { 0 };
	if (c->junk) {
		(void)!write(fd, "GET / HTTP/1.1\r\n\r\n", 18);
	} else {
		WOLFSSL_CTX *ctx = wolfSSL_CTX_new(wolfTLSv1_3_client_method());
		wolfSSL_CTX_set_verify(ctx, WOLFSSL_VERIFY_NONE, NULL);
		if (!tls_ctx_set(ctx, c->no_cert ? &none : &cert, &key))
			abort();
		WOLFSSL *ssl = wolfSSL_new(ctx);
		wolfSSL_set_fd(ssl, fd);
		if (wolfSSL_connect(ssl) == WOLFSSL_SUCCESS)
			talk(c, ssl);
		wolfSSL_free(ssl);
		wolfSSL_CTX_free(ctx);
	}
	close(fd);
	tls_settle(); /* the library caches for each thread */
	__atomic_store_n(&c->done, true, __ATOMIC_RELEASE);
	return NULL;
}

static void on_tick(uv_timer_t *t)
{
	(void)t; /* wakes the loop, so that run_until looks at its condition */
}

static bool is_done(void *arg)
{
	return __atomic_load_n(&((struct client *)arg)->done, __ATOMIC_ACQUIRE) && entered == left;
}

static void finish(struct client *c)
{
	run_until(&loop, is_done, c);
	pthread_join(c->thread, NULL);
}

static void run(struct client *c)
{
	assert_int_equal(pthread_create(&c->thread, NULL, run_client, c), 0);
}

/* ---- the tests ---- */

static void add_anna(void)
{
	struct bytes csr = { 0 }, other = { 0 };
	struct ca_issue what = issue_for(&root, true);
	struct x509_info info;
	int64_t until;
	assert_int_equal(ca_csr_make(&key, &csr, NULL), 0);
	assert_int_equal(ca_issue(&root.cert, &root.key, &csr, &what, &other, NULL), 0);
	assert_int_equal(x509_parse(other.p, other.n, &info, NULL), 0);
	struct bytes spki = { (uint8_t *)(uintptr_t)info.spki.p, info.spki.n };
	struct user_request r = { .name = "anna", .key = &spki };
	assert_int_equal(users_add(&blue, &r, clock_wall_ns(), &cert, &until, NULL), 0);
	bytes_set(&csr, NULL, 0);
	bytes_set(&other, NULL, 0);
}

static void bytes_and_their_end_arrive(void **)
{
	struct client c = { 0 };
	run(&c);
	finish(&c);
	assert_true(c.same);
	assert_int_equal(c.got, BYTES);
}

static void strangers_reach_no_server(void **)
{
	struct client no_cert = { .no_cert = true }, junk = { .junk = true };
	unsigned before = entered;
	run(&no_cert);
	finish(&no_cert);
	run(&junk);
	finish(&junk);
	assert_int_equal(no_cert.got, 0);
	assert_int_equal(entered, before);
}

static void who_vanishes_is_gone(void **)
{
	struct client c = { .vanish = true };
	run(&c);
	finish(&c);
}

static bool has_entered(void *arg)
{
	return entered > *(unsigned *)arg;
}

static void removal_ends_connections(void **)
{
	struct client c = { .wait = true };
	unsigned before = entered;
	run(&c);
	run_until(&loop, has_entered, &before);
	assert_true(users_remove(&blue, "anna"));
	tls_listener_check_all(listener);
	finish(&c);
	struct client again = { 0 };
	before = entered;
	run(&again);
	finish(&again);
	assert_int_equal(entered, before);
}

/* ---- an answer that is still in the listener's queue when its server closes ---- */

#define ANSWER_BYTES (100u << 10)
#define SMALL_BUFFER 4096

static void shrink_send_buffer(uv_handle_t *h, void *)
{
	int size = SMALL_BUFFER;
	if (h->type == UV_TCP && !uv_is_closing(h))
		assert_int_equal(uv_send_buffer_size(h, &size), 0);
}

static void answer_and_close(void *, int fd, const struct md_user *)
{
	static const uint8_t answer[ANSWER_BYTES];
	uv_walk(&loop, shrink_send_buffer, NULL);
	assert_int_equal(write(fd, answer, sizeof(answer)), sizeof(answer));
	close(fd);
}

struct reader {
	int fd;
	size_t got;
};

static bool has_read_all(void *arg)
{
	struct reader *r = arg;
	uint8_t part[SMALL_BUFFER];
	ssize_t n;
	while ((n = recv(r->fd, part, sizeof(part), MSG_DONTWAIT)) > 0)
		r->got += (size_t)n;
	return !n || errno != EAGAIN;
}

static bool is_past(void *arg)
{
	return uv_now(&loop) > *(uint64_t *)arg;
}

static size_t read_after_a_pause(uint64_t pause_ms, bool end_input)
{
	static const struct tls_listener_ops brief = { the_cluster, answer_and_close };
	struct str_list names = { 0 };
	struct tls_listener *plain;
	CLEAN_FREE char *url = xasprintf("http://127.0.0.1:%u", port - 10000);
	assert_int_equal(tls_listener_open(&loop, url, &names, &brief, NULL, &plain, NULL), 0);
	struct reader r = { .fd = dial(port - 10000, SMALL_BUFFER) };
	uint64_t until = uv_now(&loop) + pause_ms;
	run_until(&loop, is_past, &until);
	if (end_input)
		assert_int_equal(shutdown(r.fd, SHUT_WR), 0);
	run_until(&loop, has_read_all, &r);
	close(r.fd);
	tls_listener_close(plain);
	return r.got;
}

static void a_client_that_pauses_gets_the_whole_answer(void **)
{
	assert_int_equal(read_after_a_pause(5500, false), ANSWER_BYTES); /* longer than the listener lingers */
}

static void a_client_that_ends_its_input_late_gets_the_whole_answer(void **)
{
	assert_int_equal(read_after_a_pause(100, true), ANSWER_BYTES);
}

int main(void)
{
	tls_process_enter();
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(bytes_and_their_end_arrive),
		cmocka_unit_test(strangers_reach_no_server),
		cmocka_unit_test(who_vanishes_is_gone),
		cmocka_unit_test(removal_ends_connections),
		cmocka_unit_test(a_client_that_pauses_gets_the_whole_answer),
		cmocka_unit_test(a_client_that_ends_its_input_late_gets_the_whole_answer),
	};
	struct str_list names = { 0 };
	struct mesh_err err = { 0 };
	uv_timer_t tick;
	signal(SIGPIPE, SIG_IGN);
	cluster_make(&root, 1);
	mesh_id_set(blue.meta.id, root.id.s);
	bytes_set(&blue.root_cert, root.cert.p, root.cert.n);
	bytes_set(&blue.root_key, root.key.p, root.key.n);
	add_anna();
	uv_loop_init(&loop);
	uv_timer_init(&loop, &tick);
	uv_timer_start(&tick, on_tick, 10, 10);
	port = (uint16_t)(20000 + getpid() % 10000);
	CLEAN_FREE char *url = xasprintf("tcp://127.0.0.1:%u", port);
	if (tls_listener_open(&loop, url, &names, &ops, NULL, &listener, &err)) {
		print_error("%s\n", err.msg);
		return 1;
	}
	int rc = cmocka_run_group_tests_name("tls_listener", tests, NULL, NULL);
	tls_listener_close(listener);
	uv_close((uv_handle_t *)&tick, NULL);
	rc |= loop_finish(&loop);
	sch_clear(&md_cluster_schema, &blue);
	bytes_set(&key, NULL, 0);
	bytes_set(&cert, NULL, 0);
	cluster_fini(&root);
	return rc;
}
