/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How connections between nodes begin: who gets past a preface, also through a proxy. */
#include "tests/unit/control/net/two_ends.h"

#include <errno.h>

#include "control/net/frame.h"
#include "control/net/issue.h"
#include "control/net/preface.h"
#include "control/net/tls.h"

#define READ_BYTES 8192
#define CROWD 300 /* more than a listener keeps */

static void assert_says(const struct mesh_err *err, const char *words)
{
	if (!strstr(err->msg, words))
		fail_msg("'%s' lacks '%s'", err->msg, words);
}

/* On loopback, a flight arrives in one piece. */
static void receive(int fd, struct buf *in)
{
	run_until(&loop, is_readable, &fd);
	ssize_t n = read(fd, buf_reserve(in, READ_BYTES), READ_BYTES);
	assert_true(n > 0);
	in->len += (size_t)n;
}

static void send_all(int fd, const struct buf *out)
{
	assert_int_equal(write(fd, out->data, out->len), out->len);
}

static void wait_for_refusal(int fd)
{
	shutdown(fd, SHUT_WR);
	run_until(&loop, is_set, &refused);
}

/* ---- the other end, played by the test ---- */

struct raw {
	int fd;
	struct tls tls;
	struct preface preface;
};

static void raw_flush(struct raw *r)
{
	send_all(r->fd, &r->tls.out);
	buf_clear(&r->tls.out);
}

static void raw_first_flight(struct raw *r, const struct net_identity *signer)
{
	assert_int_equal(tls_handshake(&r->tls, NULL), 0);
	assert_int_equal(preface_wrap(&r->preface, signer, &r->tls.out, NULL), 0);
	raw_flush(r);
}

/* This is the hello of 0.4.0 and 0.5.0. */
static void raw_hello(struct raw *r)
{
	CLEAN_BUF struct buf hello = { 0 };
	frame_put(&hello, NET_HELLO, 0, "\1\0\1\0", 4);
	assert_int_equal(tls_handshake(&r->tls, NULL), 1);
	assert_int_equal(preface_wrap(&r->preface, worker, &r->tls.out, NULL), 0);
	assert_int_equal(tls_write(&r->tls, hello.data, hello.len, NULL), 0);
	raw_flush(r);
}

/* TLS has the worker's certificate, and this server name. Returns what preface_unwrap says of the answer. */
static int raw_call_as(struct raw *r, const struct net_listener *l, const struct net_identity *signer, const char *name,
                       struct mesh_err *err)
{
	*r = (struct raw){ .fd = dial(net_listener_port(l)) };
	assert_int_equal(tls_init_ctx(&r->tls, net_identity_ctx(worker, false), NULL), 0);
	assert_int_equal(tls_offer(&r->tls, name, NULL), 0);
	raw_first_flight(r, signer);
	receive(r->fd, &r->tls.in);
	return preface_unwrap(&r->preface, worker, &r->tls.in, err);
}

static int raw_call(struct raw *r, const struct net_listener *l, const struct net_identity *signer)
{
	return raw_call_as(r, l, signer, TLS_RESPONDER_NAME, NULL);
}

/* The worker calls, and its first flight is taken. */
static void raw_accept(struct raw *r)
{
	uint16_t port;
	CLEAN_CLOSE int listening = listen_plainly(&port);
	call(worker, port);
	*r = (struct raw){ .fd = accept_one(listening), .preface.server = true };
	assert_int_equal(tls_init(&r->tls, manager, true, NULL), 0);

	receive(r->fd, &r->tls.in);
	assert_int_equal(preface_unwrap(&r->preface, manager, &r->tls.in, NULL), 1);
}

/* TLS answers with the manager's certificate. */
static void raw_serve(struct raw *r, const struct net_identity *signer)
{
	raw_accept(r);
	raw_first_flight(r, signer);

	receive(r->fd, &r->tls.in);
	assert_int_equal(preface_unwrap(&r->preface, manager, &r->tls.in, NULL), 1);
	raw_hello(r);
}

static void raw_close(struct raw *r)
{
	close(r->fd);
	tls_fini(&r->tls);
	preface_fini(&r->preface);
}

/* ---- earlier versions ---- */

static void the_hello_tells_whether_a_node_may_be_too_old(void **)
{
	struct net_listener *l = listener();
	struct raw r;
	assert_int_equal(raw_call(&r, l, worker), 1);
	raw_hello(&r);
	run_until(&loop, is_set, &server.open);
	assert_true(server.peer.may_be_too_old);
	raw_close(&r);
	run_until(&loop, is_set, &server.closed);

	connect_as(worker, net_listener_port(l));
	assert_false(server.peer.may_be_too_old || client.peer.may_be_too_old);
	close_both_ends();
	net_listener_close(l, NULL, NULL);
}

static void a_caller_that_knows_no_challenge_is_told_the_way(void **)
{
	struct net_listener *l = listener();
	struct mesh_err told = { 0 };
	struct raw r;
	assert_int_equal(raw_call_as(&r, l, worker, TLS_SIGNER_NAME, &told), MESH_E_TLS);
	assert_says(&told, "upgrade that node to 0.5.0 first");
	wait_for_refusal(r.fd);
	assert_int_equal(refusal.code, MESH_E_VERSION);

	raw_close(&r);
	net_listener_close(l, NULL, NULL);
}

/* Version 0.3.0 signs its answer as a server does, but as a plain flight. */
static void a_server_that_sends_no_challenge_is_refused(void **)
{
	CLEAN_BUF struct buf text = { 0 };
	CLEAN_BUF struct buf rest = { 0 };
	uint8_t signature[ECDSA_BYTES];
	struct raw r;
	raw_accept(&r);
	buf_puts(&text, "meshd, server preface");
	buf_put(&text, r.preface.last_signature, ECDSA_BYTES);
	buf_put_u8(&text, PREFACE_FLIGHT);
	assert_int_equal(ecdsa_sign_bytes(net_identity_key(manager), text.data, text.len, signature, NULL), 0);
	proof_put(&rest, net_identity_cert(manager), signature);

	buf_puts(&r.tls.out, "mesh");
	buf_put_u8(&r.tls.out, PREFACE_FLIGHT);
	buf_put_u16(&r.tls.out, (uint16_t)rest.len);
	buf_put(&r.tls.out, rest.data, rest.len);
	raw_flush(&r);
	shutdown(r.fd, SHUT_WR);
	run_until(&loop, is_set, &client.closed);
	assert_int_equal(client.err.code, MESH_E_VERSION);
	assert_says(&client.err, "0.5.0");
	raw_close(&r);
}

/* ---- who gets past a preface ---- */

static struct net_identity *identity_with_role(const char *role)
{
	const struct net_peer *like = net_identity_self(worker);
	const struct issue what = { .cluster = blue.id.s,
		                    .role = role,
		                    .name = like->node.s,
		                    .usage = "clientAuth",
		                    .not_before = like->not_before,
		                    .not_after = like->not_after };
	struct bytes cert = { 0 };
	struct crypto_key key;
	assert_int_equal(crypto_key_load(&key, net_identity_key(worker), NULL), 0);
	assert_int_equal(issue_sign(&blue.cert, &blue.key, &key.ecc, &what, &cert, NULL), 0);
	crypto_key_fini(&key);

	struct net_identity *id = net_identity_unchecked(&blue.cert, &cert, net_identity_key(worker));
	free(cert.p);
	return id;
}

static void only_a_node_s_certificate_is_a_proof(void **)
{
	static const char *const roles[] = { "mesh-person", "mesh-dashboard", "mesh-api" };
	for (size_t i = 0; i < ARRAY_SIZE(roles); i++) {
		struct net_listener *l = listener();
		struct net_identity *other = identity_with_role(roles[i]);
		struct raw r;
		assert_int_equal(raw_call(&r, l, other), MESH_E_TLS);
		wait_for_refusal(r.fd);
		assert_says(&refusal, "no role of a node");

		raw_close(&r);
		net_identity_free(other);
		net_listener_close(l, NULL, NULL);
	}
}

static bool server_has_ended(void *)
{
	return refused || server.closed;
}

static void a_client_has_one_key(void **)
{
	struct net_listener *l = listener();
	struct raw r;
	assert_int_equal(raw_call(&r, l, manager), 1);
	raw_hello(&r);
	shutdown(r.fd, SHUT_WR);
	run_until(&loop, server_has_ended, NULL);

	assert_false(server.open);
	assert_says(&refusal, "another key");
	raw_close(&r);
	net_listener_close(l, NULL, NULL);
}

static void a_server_has_one_key(void **)
{
	struct raw r;
	raw_serve(&r, worker);
	shutdown(r.fd, SHUT_WR);
	run_until(&loop, is_set, &client.closed);

	assert_false(client.open);
	assert_says(&client.err, "another key");
	raw_close(&r);
}

/* ---- recordings ---- */

/* Passes a handshake on, and keeps the worker's two flights. between, which may be NULL, runs after the first. */
static void record(const struct net_listener *l, struct buf *first, struct buf *second,
                   void (*between)(const struct net_listener *l))
{
	CLEAN_BUF struct buf answer = { 0 };
	uint16_t port;
	CLEAN_CLOSE int listening = listen_plainly(&port);
	call(worker, port);
	CLEAN_CLOSE int near = accept_one(listening);
	CLEAN_CLOSE int far = dial(net_listener_port(l));

	receive(near, first);
	send_all(far, first);
	receive(far, &answer);
	if (between)
		between(l);
	send_all(near, &answer);
	receive(near, second);
	send_all(far, second);
	run_until(&loop, is_set, &server.open);

	shutdown(near, SHUT_WR);
	shutdown(far, SHUT_WR);
	close_both_ends();
}

static int replay(const struct net_listener *l, const struct buf *first)
{
	CLEAN_BUF struct buf answer = { 0 };
	int fd = dial(net_listener_port(l));
	send_all(fd, first);
	receive(fd, &answer);
	return fd;
}

/* The reasons show that the preface has refused the bytes, and not wolfSSL. */
static void a_recording_brings_no_other_byte_to_tls(void **)
{
	CLEAN_BUF struct buf first = { 0 };
	CLEAN_BUF struct buf second = { 0 };
	CLEAN_BUF struct buf own = { 0 };
	struct net_listener *l = listener();
	record(l, &first, &second, NULL);
	buf_printf(&own, "\x17\3\3%c%c%32s", 0, 32, "");

	CLEAN_CLOSE int with_own = replay(l, &first);
	send_all(with_own, &own);
	wait_for_refusal(with_own);
	assert_says(&refusal, "has not signed");

	refused = false;
	CLEAN_CLOSE int with_recorded = replay(l, &first);
	send_all(with_recorded, &second);
	wait_for_refusal(with_recorded);
	assert_says(&refusal, "does not hold the key");

	refused = false;
	CLEAN_CLOSE int at_once = dial(net_listener_port(l));
	buf_put(&first, own.data, own.len);
	send_all(at_once, &first);
	wait_for_refusal(at_once);
	assert_says(&refusal, "has not signed");
	net_listener_close(l, NULL, NULL);
}

static void recordings_keep_nobody_out(void **)
{
	CLEAN_BUF struct buf first = { 0 };
	CLEAN_BUF struct buf second = { 0 };
	struct net_listener *l = listener();
	int fds[CROWD];
	record(l, &first, &second, NULL);
	for (size_t i = 0; i < CROWD; i++)
		fds[i] = replay(l, &first);
	assert_true(is_readable(&fds[1])); /* The listener has closed it, and spares only the first. */

	connect_as(worker, net_listener_port(l));
	close_both_ends();
	net_listener_close(l, NULL, NULL);
	for (size_t i = 0; i < CROWD; i++)
		close(fds[i]);
}

static void crowd(const struct net_listener *l)
{
	int fds[CROWD];
	for (size_t i = 0; i < CROWD; i++) {
		fds[i] = dial(net_listener_port(l));
		uv_run(&loop, UV_RUN_NOWAIT);
	}
	for (size_t i = 0; i < CROWD; i++)
		close(fds[i]);
}

static void crowd_and_renewal(const struct net_listener *l)
{
	crowd(l);

	struct net_identity *renewed = node_of(&blue, false);
	assert_int_equal(net_identity_become(worker, renewed, NULL), 0);
	net_identity_free(renewed);
}

static void a_slow_handshake_outlasts_a_crowd_and_a_renewal(void **)
{
	CLEAN_BUF struct buf first = { 0 };
	CLEAN_BUF struct buf second = { 0 };
	struct net_listener *l = listener();
	record(l, &first, &second, crowd_and_renewal);
	net_listener_close(l, NULL, NULL);
}

static const struct buf *recording;

static void replay_and_crowd(const struct net_listener *l)
{
	CLEAN_CLOSE int fd = replay(l, recording);
	crowd(l);
}

/* The recording is of an earlier connection, and then of the slow one itself. */
static void a_slow_handshake_outlasts_a_recording_and_a_crowd(void **)
{
	struct buf first[3] = { 0 };
	CLEAN_BUF struct buf second = { 0 };

	for (size_t i = 0; i < ARRAY_SIZE(first); i++) {
		struct net_listener *l = listener();
		recording = i == 1 ? &first[0] : &first[i];
		buf_clear(&second);
		record(l, &first[i], &second, i ? replay_and_crowd : NULL);
		net_listener_close(l, NULL, NULL);
	}
	for (size_t i = 0; i < ARRAY_SIZE(first); i++)
		buf_fini(&first[i]);
}

/* A recording that holds the place gives it up to the node. */
static void a_recording_that_came_first_is_not_spared(void **)
{
	CLEAN_BUF struct buf earlier = { 0 };
	CLEAN_BUF struct buf first = { 0 };
	CLEAN_BUF struct buf second = { 0 };
	struct net_listener *l = listener();
	record(l, &earlier, &second, NULL);
	net_listener_close(l, NULL, NULL);

	l = listener();
	CLEAN_CLOSE int fd = replay(l, &earlier);
	buf_clear(&second);
	record(l, &first, &second, crowd);
	net_listener_close(l, NULL, NULL);
}

/* ---- a proxy that closes what does not begin as TLS ---- */

static void pass_on(int from, int to)
{
	uint8_t bytes[READ_BYTES];
	ssize_t n = recv(from, bytes, sizeof(bytes), MSG_DONTWAIT);
	if (n > 0)
		(void)send(to, bytes, (size_t)n, MSG_NOSIGNAL); /* the other end may have closed */
	else if (!n || errno != EAGAIN)
		shutdown(to, SHUT_WR);
}

static bool relays_until_decided(void *arg)
{
	const int *fds = arg;
	pass_on(fds[0], fds[1]);
	pass_on(fds[1], fds[0]);
	return is_decided(NULL);
}

static void close_next(int listening, const struct linger *how)
{
	CLEAN_BUF struct buf flight = { 0 };
	CLEAN_CLOSE int fd = accept_one(listening);
	receive(fd, &flight);
	assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_LINGER, how, sizeof(*how)), 0);
}

static void a_second_call_gets_through_a_proxy(void **)
{
	struct net_listener *l = listener();
	uint16_t port;
	CLEAN_CLOSE int listening = listen_plainly(&port);
	for (int resets = 0; resets < 2; resets++) {
		CLEAN_BUF struct buf hello = { 0 };
		call(worker, port);
		close_next(listening, &(struct linger){ .l_onoff = resets });

		int fds[] = { accept_one(listening), dial(net_listener_port(l)) };
		receive(fds[0], &hello);
		assert_memory_equal(hello.data, "\x16\3", 2);
		send_all(fds[1], &hello);
		run_until(&loop, relays_until_decided, fds);
		assert_string_equal(client.err.msg, "");
		assert_string_equal(server.peer.node.s, net_identity_self(worker)->node.s);

		close(fds[0]);
		close(fds[1]);
		close_both_ends();
	}
	net_listener_close(l, NULL, NULL);
}

static void two_closed_connections_name_a_proxy(void **)
{
	uint16_t port;
	CLEAN_CLOSE int listening = listen_plainly(&port);
	call(worker, port);
	close_next(listening, &(struct linger){ 0 });
	close_next(listening, &(struct linger){ 0 });
	run_until(&loop, is_set, &client.closed);
	assert_says(&client.err, "proxy");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_hello_tells_whether_a_node_may_be_too_old),
		cmocka_unit_test(a_caller_that_knows_no_challenge_is_told_the_way),
		cmocka_unit_test(a_server_that_sends_no_challenge_is_refused),
		cmocka_unit_test(only_a_node_s_certificate_is_a_proof),
		cmocka_unit_test(a_client_has_one_key),
		cmocka_unit_test(a_server_has_one_key),
		cmocka_unit_test(a_recording_brings_no_other_byte_to_tls),
		cmocka_unit_test(recordings_keep_nobody_out),
		cmocka_unit_test(a_slow_handshake_outlasts_a_crowd_and_a_renewal),
		cmocka_unit_test(a_slow_handshake_outlasts_a_recording_and_a_crowd),
		cmocka_unit_test(a_recording_that_came_first_is_not_spared),
		cmocka_unit_test(a_second_call_gets_through_a_proxy),
		cmocka_unit_test(two_closed_connections_name_a_proxy),
	};
	ends_init();
	int rc = cmocka_run_group_tests(tests, NULL, NULL);
	return rc | ends_fini();
}
