/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which cipher two nodes choose, and that the device for AES-GCM agrees with wolfSSL's own code. */
#include "tests/unit/control/net/net_fixture.h"

#include "control/net/aes_gcm.h"
#include "control/net/crypto.h"
#include "control/net/tls.h"

#define AES "TLS13-AES128-GCM-SHA256"
#define CHACHA "TLS13-CHACHA20-POLY1305-SHA256"
#define LARGE_BYTES 40001

/* A plain end is a node whose processor lacks the instructions. */
enum kind { FAST, PLAIN, PLAIN_WITH_ONLY_AES };

static struct cluster blue;
static struct net_identity *node;

static void end_init(struct tls *t, enum kind kind, bool server)
{
	if (kind == FAST) {
		assert_int_equal(tls_init(t, node, server, NULL), 0);
		return;
	}

	WOLFSSL_CTX *ctx = wolfSSL_CTX_new(server ? wolfTLSv1_3_server_method() : wolfTLSv1_3_client_method());
	wolfSSL_CTX_set_verify(ctx, SSL_VERIFY_NONE, NULL);
	assert_true(tls_ctx_set(ctx, net_identity_cert(node), net_identity_key(node)));
	if (kind == PLAIN_WITH_ONLY_AES)
		assert_int_equal(wolfSSL_CTX_set_cipher_list(ctx, AES), WOLFSSL_SUCCESS);
	assert_int_equal(tls_init_ctx(t, ctx, NULL), 0);
	wolfSSL_CTX_free(ctx); /* The session has a reference. */
}

static void deliver(struct tls *from, struct tls *to)
{
	buf_put(&to->in, from->out.data, from->out.len);
	buf_clear(&from->out);
}

static void connect_ends(struct tls *client, enum kind client_kind, struct tls *server, enum kind server_kind)
{
	if (!aes_gcm_is_fast()) {
		print_message("probed for the processor's AES instructions: none\n");
		skip();
	}

	end_init(client, client_kind, false);
	end_init(server, server_kind, true);
	for (int flight = 0; flight < 3; flight++) {
		assert_in_range(tls_handshake(client, NULL), 0, 1);
		deliver(client, server);
		assert_in_range(tls_handshake(server, NULL), 0, 1);
		deliver(server, client);
	}
}

static void assert_carries(struct tls *from, struct tls *to, size_t n)
{
	static uint8_t sent[LARGE_BYTES], got[LARGE_BYTES];
	for (size_t i = 0; i < n; i++)
		sent[i] = (uint8_t)(i * 7 + n);

	assert_int_equal(tls_write(from, sent, n, NULL), 0);
	deliver(from, to);
	for (size_t at = 0; at < n;) {
		int rc = tls_read(to, got + at, n - at, NULL);
		assert_true(rc > 0);
		at += (size_t)rc;
	}
	assert_memory_equal(sent, got, n);
}

static const struct {
	enum kind client, server;
	const char *cipher;
} pairs[] = {
	{ FAST, FAST, "AES" },
	{ FAST, PLAIN, "CHACHA" },
	{ PLAIN, FAST, "CHACHA" },
	{ FAST, PLAIN_WITH_ONLY_AES, "AES" },
	{ PLAIN_WITH_ONLY_AES, FAST, "AES" },
};

static void aes_is_chosen_only_if_it_is_fast_at_both_ends(void **)
{
	static const size_t sizes[] = { 1, 15, 16, 95, 96, 1000, 16384, LARGE_BYTES };

	for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
		struct tls client, server;
		connect_ends(&client, pairs[i].client, &server, pairs[i].server);
		assert_non_null(strstr(wolfSSL_get_cipher_name(client.ssl), pairs[i].cipher));
		for (size_t k = 0; k < ARRAY_SIZE(sizes); k++) {
			assert_carries(&client, &server, sizes[k]);
			assert_carries(&server, &client, sizes[k]);
		}
		tls_fini(&client);
		tls_fini(&server);
	}
}

/* The bytes are one of the header, the first of the text, and the last of the tag. */
static void a_changed_record_is_refused(void **)
{
	static const size_t changed[] = { 2, 5, 26 };

	for (size_t i = 0; i < ARRAY_SIZE(changed); i++) {
		struct tls client, server;
		uint8_t got[8];
		connect_ends(&client, FAST, &server, FAST);
		assert_int_equal(tls_write(&client, (const uint8_t *)"hello", 5, NULL), 0);
		assert_int_equal(client.out.len, 27);

		client.out.data[changed[i]] ^= 1;
		deliver(&client, &server);
		assert_int_equal(tls_read(&server, got, sizeof(got), NULL), MESH_E_TLS);
		tls_fini(&client);
		tls_fini(&server);
	}
}

static void keys_change_before_their_limit(void **)
{
	for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
		struct tls client, server;
		connect_ends(&client, pairs[i].client, &server, pairs[i].server);
		for (int round = 0; round < 3; round++) {
			client.records = TLS_RECORDS_PER_KEY - 1;
			if (round == 1)
				server.records = TLS_RECORDS_PER_KEY - 1;
			assert_carries(&client, &server, LARGE_BYTES);
			assert_true(round || server.out.len); /* The server has answered the update. */
			assert_carries(&server, &client, LARGE_BYTES);
		}
		assert_carries(&client, &server, LARGE_BYTES);
		tls_fini(&client);
		tls_fini(&server);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(aes_is_chosen_only_if_it_is_fast_at_both_ends),
		cmocka_unit_test(a_changed_record_is_refused),
		cmocka_unit_test(keys_change_before_their_limit),
	};
	cluster_make(&blue, 1);
	node = node_of(&blue, true);

	int rc = cmocka_run_group_tests(tests, NULL, NULL);
	net_identity_free(node);
	cluster_fini(&blue);
	return rc;
}
