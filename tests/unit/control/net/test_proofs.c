/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the daemon checks itself: prefaces, and the messages of a mesh-tls that somebody has taken over. */
#include "tests/unit/control/net/net_fixture.h"

#include "control/net/monitor.h"
#include "control/net/preface.h"
#include "control/net/tls.h"

static struct cluster blue, red;
static struct net_identity *manager, *worker, *foreigner;
static struct mesh_err err;

static void point_of(const struct net_identity *id, uint8_t point[ECDSA_BYTES])
{
	struct x509_info info;
	assert_int_equal(x509_parse(net_identity_cert(id)->p, net_identity_cert(id)->n, &info, NULL), 0);
	ecdsa_from_spki(info.spki.p, info.spki.n, point);
}

/* Among so many, some have an r or s that begins with a zero, and most have one with its highest bit set. */
static void signatures_survive_der(void **)
{
	uint8_t signature[ECDSA_BYTES], back[ECDSA_BYTES], der[ECDSA_DER_MAX];
	for (unsigned i = 0; i < 4096; i++) {
		for (size_t k = 0; k < ECDSA_BYTES; k++)
			signature[k] = (uint8_t)mesh_rng_next(&blue.rng);
		ecdsa_from_der(der, ecdsa_to_der(signature, der), back);
		assert_memory_equal(signature, back, ECDSA_BYTES);
	}
}

static void a_proof_gives_the_certificate_back(void **)
{
	CLEAN_BUF struct buf b = { 0 };
	CLEAN_BUF struct buf cert = { 0 };
	uint8_t none[ECDSA_BYTES] = { 0 }, point[ECDSA_BYTES];
	proof_put(&b, net_identity_cert(worker), none);
	struct rd r = rd_of(b.data, b.len);
	struct proof p = proof_get(&r);
	assert_int_equal(proof_certificate(&p, manager, &cert, point, &err), 0);
	assert_int_equal(cert.len, net_identity_cert(worker)->n);
	assert_memory_equal(cert.data, net_identity_cert(worker)->p, cert.len);
}

/* ---- prefaces ---- */

#define FLIGHT "a flight to " TLS_RESPONDER_NAME

static struct buf wrapped(struct preface *p, const struct net_identity *id)
{
	struct buf b = { 0 };
	buf_puts(&b, FLIGHT);
	assert_int_equal(preface_wrap(p, id, &b, &err), 0);
	bytes_set(&p->key, NULL, 0); /* no response follows */
	return b;
}

static int unwrap_copy(struct preface p, const struct net_identity *id, const struct buf *b, size_t n)
{
	CLEAN_BUF struct buf copy = { 0 };
	buf_put(&copy, b->data, n);
	int rc = preface_unwrap(&p, id, &copy, &err);
	if (rc > 0)
		assert_string_equal(buf_str(&copy), FLIGHT);
	return rc;
}

static void no_byte_of_a_preface_can_change(void **)
{
	struct preface client = { 0 }, server = { .server = true };
	CLEAN_BUF struct buf b = wrapped(&client, worker);
	const size_t cluster_at = PREFACE_HEAD_BYTES + 2 * ECDSA_BYTES;
	assert_int_equal(unwrap_copy(server, manager, &b, b.len), 1);
	for (size_t i = 0; i < b.len; i++) {
		assert_int_equal(unwrap_copy(server, manager, &b, i), 0);
		if (i >= cluster_at && i < cluster_at + MESH_ID_LEN)
			continue; /* only the text of a refusal has these */
		b.data[i] ^= 2;
		assert_true(unwrap_copy(server, manager, &b, b.len) <= 0);
		b.data[i] ^= 2;
	}
}

static void a_server_answers_one_client(void **)
{
	struct preface client = { 0 }, other = { 0 }, server = { .server = true };
	CLEAN_BUF struct buf hello = wrapped(&client, worker);
	CLEAN_BUF struct buf unanswered = wrapped(&other, worker);
	assert_int_equal(unwrap_copy(client, worker, &hello, hello.len), MESH_E_TLS); /* its own, sent back */
	assert_int_equal(preface_unwrap(&server, manager, &hello, &err), 1);
	CLEAN_BUF struct buf answer = wrapped(&server, manager);
	assert_int_equal(unwrap_copy(client, worker, &answer, answer.len), 1);
	assert_int_equal(unwrap_copy(other, worker, &answer, answer.len), MESH_E_TLS);
	assert_int_equal(unwrap_copy(client, foreigner, &answer, answer.len), MESH_E_TLS);
	assert_non_null(strstr(err.msg, "issued by another cluster"));
}

/* ---- the monitor ---- */

static struct monitor m;
static struct monitor_event ev;

static void begin(bool server, bool users)
{
	monitor_fini(&m);
	monitor_init(&m, server, users, net_identity_key(manager));
}

static int tell(uint8_t kind, const void *p, size_t n)
{
	CLEAN_BUF struct buf b = { 0 };
	buf_put_u8(&b, kind);
	buf_put(&b, p, n);
	buf_fini(&ev.cert);
	return monitor_step(&m, m.setup.users ? NULL : manager, b.data, b.len, &ev, &err);
}

/* Says that the other end is `claimed`, with the signature that `signer` gives to the transcript in this role. */
static int claim(const struct net_identity *claimed, const struct net_identity *signer, const char *role,
                 const void *transcript, size_t n)
{
	CLEAN_BUF struct buf text = { 0 };
	CLEAN_BUF struct buf b = { 0 };
	uint8_t digest[ECDSA_DIGEST_BYTES], signature[ECDSA_BYTES], point[ECDSA_BYTES];
	ecdsa_digest(transcript, n, digest);
	buf_printf(&text, "%64sTLS 1.3, %s CertificateVerify%c", "", role, 0);
	buf_put(&text, digest, sizeof(digest));
	assert_int_equal(ecdsa_sign_bytes(net_identity_key(signer), text.data, text.len, signature, &err), 0);
	point_of(claimed, point);
	buf_put(&b, point, sizeof(point));
	proof_put(&b, net_identity_cert(claimed), signature);
	buf_put(&b, transcript, n);
	return tell(MONITOR_DONE, b.data, b.len);
}

static void begin_as_server(bool users)
{
	begin(true, users);
	assert_int_equal(tell(MONITOR_SIGN, "hello", 5), 0);
	assert_int_equal(ev.err.code, 0);
}

static void forged(int rc)
{
	assert_int_equal(rc, MESH_E_PROTOCOL);
	assert_string_equal(err.msg, "it sent a forged identity");
	assert_false(ev.has_key || ev.cert.len);
}

static void a_client_is_only_who_has_signed_this_connection(void **)
{
	uint8_t earlier[ECDSA_DER_MAX];
	for (int users = 0; users < 2; users++) {
		begin_as_server(users);
		assert_int_equal(claim(worker, worker, "client", m.given, m.given_n), 0);
		assert_true(ev.has_key);
		assert_int_equal(ev.cert.len, users ? 0 : net_identity_cert(worker)->n);
		memcpy(earlier, m.given, sizeof(earlier));

		begin_as_server(users);
		forged(claim(worker, worker, "client", earlier, sizeof(earlier)));
		begin_as_server(users);
		forged(claim(manager, foreigner, "client", m.given, m.given_n));
		begin_as_server(users);
		forged(claim(manager, manager, "server", m.given, m.given_n)); /* what another mesh-tls can get */
		begin(true, users);
		forged(claim(worker, worker, "client", "", 0));
	}
}

static void a_certificate_of_another_root_is_refused(void **)
{
	begin_as_server(false);
	assert_int_equal(claim(foreigner, foreigner, "client", m.given, m.given_n), 0);
	assert_int_equal(ev.err.code, MESH_E_TLS);
	assert_false(ev.has_key || ev.cert.len);
}

static void only_a_node_s_client_may_be_nobody(void **)
{
	begin_as_server(false);
	assert_int_equal(tell(MONITOR_DONE, NULL, 0), 0);
	assert_false(ev.has_key);
	begin_as_server(true);
	assert_int_equal(tell(MONITOR_DONE, NULL, 0), MESH_E_PROTOCOL);
	begin(false, false);
	assert_int_equal(tell(MONITOR_DONE, NULL, 0), MESH_E_PROTOCOL);
}

static void a_server_is_only_who_has_signed_this_connection(void **)
{
	begin(false, false);
	struct monitor_setup earlier = m.setup;
	assert_int_equal(claim(worker, worker, "server", m.setup.name, strlen(m.setup.name)), 0);
	assert_true(ev.has_key);
	begin(false, false);
	forged(claim(worker, worker, "server", earlier.name, strlen(earlier.name)));
}

/* The process of a client and that of a server work together, to let one node speak as the other. */
static void no_signature_serves_between_two_signers(void **)
{
	CLEAN_BUF struct buf both = { 0 };
	begin(false, false);
	assert_int_equal(tell(MONITOR_SIGN, "without the name", 16), MESH_E_PROTOCOL);
	buf_puts(&both, m.setup.name);

	begin(true, false);
	assert_int_equal(tell(MONITOR_SIGN, both.data, both.len), 0);
	assert_int_equal(ev.kind, MONITOR_SIGNER);
	assert_int_equal(m.given_n, 0);

	begin(true, true);
	assert_int_equal(tell(MONITOR_SIGN, both.data, both.len), 0);
	assert_int_equal(ev.err.code, MESH_E_TLS);
	assert_int_equal(m.given_n, 0);
	assert_int_equal(tell(MONITOR_SIGNER, NULL, 0), MESH_E_PROTOCOL);

	begin_as_server(false);
	buf_put(&both, m.given, m.given_n);
	forged(claim(worker, worker, "client", both.data, both.len));
}

static void each_message_comes_once(void **)
{
	begin_as_server(false);
	assert_int_equal(tell(MONITOR_SIGN, "again", 5), MESH_E_PROTOCOL);
	begin(true, false);
	assert_int_equal(tell(MONITOR_DONE, NULL, 0), 0);
	assert_int_equal(tell(MONITOR_SIGN, "late", 4), MESH_E_PROTOCOL);
	assert_int_equal(claim(worker, worker, "client", "", 0), MESH_E_PROTOCOL);
}

static void the_process_cannot_say_what_a_manager_says(void **)
{
	CLEAN_BUF struct buf b = { 0 };
	begin(false, false);
	net_error_encode(&b, &(struct mesh_err){ MESH_E_FORBIDDEN, "removed\n" });
	assert_int_equal(tell(MONITOR_ENDED, b.data, b.len), 0);
	assert_int_equal(ev.err.code, MESH_E_TLS);
	assert_string_equal(ev.err.msg, "removed ");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(signatures_survive_der),
		cmocka_unit_test(a_proof_gives_the_certificate_back),
		cmocka_unit_test(no_byte_of_a_preface_can_change),
		cmocka_unit_test(a_server_answers_one_client),
		cmocka_unit_test(a_client_is_only_who_has_signed_this_connection),
		cmocka_unit_test(a_certificate_of_another_root_is_refused),
		cmocka_unit_test(only_a_node_s_client_may_be_nobody),
		cmocka_unit_test(a_server_is_only_who_has_signed_this_connection),
		cmocka_unit_test(no_signature_serves_between_two_signers),
		cmocka_unit_test(each_message_comes_once),
		cmocka_unit_test(the_process_cannot_say_what_a_manager_says),
	};
	cluster_make(&blue, 1);
	cluster_make(&red, 2);
	manager = node_of(&blue, true);
	worker = node_of(&blue, false);
	foreigner = node_of(&red, true);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
