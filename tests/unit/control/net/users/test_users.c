/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Certificates of users: who is let in, and that nodes and users do not pass for each other. */
#include "tests/unit/control/net/net_fixture.h"

#include "control/net/users/tls_listener.h"
#include "control/net/users/users.h"
#include "control/net/x509.h"

static struct cluster root;
static struct md_cluster blue;
static struct bytes key_a, key_b; /* public keys */
static int64_t now;

/* The public key of a new certificate of a node. */
static struct bytes public_key(struct bytes *cert)
{
	struct bytes key = { 0 }, csr = { 0 }, out = { 0 };
	struct ca_issue what = issue_for(&root, true);
	struct x509_info info;
	assert_int_equal(ca_csr_make(&key, &csr, NULL), 0);
	assert_int_equal(ca_issue(&root.cert, &root.key, &csr, &what, cert, NULL), 0);
	assert_int_equal(x509_parse(cert->p, cert->n, &info, NULL), 0);
	bytes_set(&out, info.spki.p, info.spki.n);
	bytes_set(&key, NULL, 0);
	bytes_set(&csr, NULL, 0);
	return out;
}

static int setup(void **)
{
	struct bytes cert = { 0 };
	now = clock_wall_ns();
	cluster_make(&root, 1);
	mesh_id_set(blue.meta.id, root.id.s);
	bytes_set(&blue.root_cert, root.cert.p, root.cert.n);
	bytes_set(&blue.root_key, root.key.p, root.key.n);
	key_a = public_key(&cert);
	key_b = public_key(&cert);
	bytes_set(&cert, NULL, 0);
	return 0;
}

static int teardown(void **)
{
	sch_clear(&md_cluster_schema, &blue);
	bytes_set(&key_a, NULL, 0);
	bytes_set(&key_b, NULL, 0);
	cluster_fini(&root);
	return 0;
}

static struct bytes add(const char *name, const struct bytes *key, bool read_only)
{
	struct bytes cert = { 0 };
	struct mesh_err err = { 0 };
	struct user_request r = { .name = name, .key = key, .read_only = read_only };
	int64_t until;
	if (users_add(&blue, &r, now, &cert, &until, &err))
		fail_msg("%s: %s", name, err.msg);
	assert_true(until > now + 89 * 24 * HOUR && until <= now + 90 * 24 * HOUR);
	return cert;
}

static int find(const struct bytes *cert, int64_t at, const struct md_user **who, struct mesh_err *err)
{
	*err = (struct mesh_err){ 0 };
	struct x509_info info;
	int rc = x509_parse(cert->p, cert->n, &info, err);
	const struct bytes key = { (uint8_t *)info.spki.p, info.spki.n };
	return rc ? rc : users_find(&blue, &key, streq(info.ou, "mesh-person") ? info.cn : "", at, who, err);
}

static void a_user_has_one_certificate(void **)
{
	const struct md_user *who;
	struct mesh_err err;
	struct bytes old = add("anna", &key_a, false), guest = add("guest", &key_b, true);
	assert_int_equal(find(&old, now, &who, &err), 0);
	assert_string_equal(who->name, "anna");
	assert_false(who->read_only);
	assert_int_equal(find(&guest, now, &who, &err), 0);
	assert_string_equal(who->name, "guest");
	assert_true(who->read_only);

	struct bytes cert = { 0 }, key_c = public_key(&cert), fresh = add("anna", &key_c, false);
	assert_int_equal(blue.users.n, 2);
	assert_int_equal(find(&fresh, now, &who, &err), 0);
	assert_int_equal(find(&old, now, &who, &err), MESH_E_FORBIDDEN);
	assert_string_equal(err.msg, "the certificate of user anna is not valid any more");

	assert_int_equal(find(&fresh, now + 91 * 24 * HOUR, &who, &err), MESH_E_FORBIDDEN);
	assert_non_null(strstr(err.msg, "expired at"));

	assert_true(users_remove(&blue, "anna"));
	assert_false(users_remove(&blue, "anna"));
	assert_int_equal(find(&fresh, now, &who, &err), MESH_E_FORBIDDEN);
	assert_int_equal(find(&guest, now, &who, &err), 0);
	assert_true(users_remove(&blue, "guest"));
	struct bytes *all[] = { &old, &guest, &cert, &key_c, &fresh };
	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		bytes_set(all[i], NULL, 0);
}

static void nodes_and_users_are_not_mixed_up(void **)
{
	const struct md_user *who;
	struct mesh_err err = { 0 };
	struct net_peer peer;
	struct x509_trust *trust;
	struct bytes node = { 0 }, key = public_key(&node), user = add("anna", &key_a, false);
	assert_int_equal(find(&node, now, &who, &err), MESH_E_FORBIDDEN);
	assert_string_equal(err.msg, "the certificate is not one of a user (meshctl user add)");

	assert_int_equal(x509_trust_new(&root.cert, &trust, &err), 0);
	assert_int_equal(x509_check_node(trust, node.p, node.n, root.id.s, now, &peer, &err), 0);
	assert_int_equal(x509_check_node(trust, user.p, user.n, root.id.s, now, &peer, &err), MESH_E_TLS);
	assert_string_equal(err.msg, "certificate carries no role of a node (OU 'mesh-person')");
	x509_trust_free(trust);
	assert_true(users_remove(&blue, "anna"));
	bytes_set(&node, NULL, 0);
	bytes_set(&key, NULL, 0);
	bytes_set(&user, NULL, 0);
}

static void what_is_refused(void **)
{
	char long_name[70];
	struct bytes junk = { (uint8_t *)(uintptr_t)"junk", 4 }, cert = { 0 }, none = { 0 };
	int64_t until;
	memset(long_name, 'a', sizeof(long_name));
	long_name[65] = 0;
	const struct user_request bad[] = {
		{ .name = "", .key = &key_a },
		{ .name = "a b", .key = &key_a },
		{ .name = "-a", .key = &key_a },
		{ .name = "a/b", .key = &key_a },
		{ .name = "\xc3\xa4", .key = &key_a },
		{ .name = long_name, .key = &key_a },
		{ .name = "a", .key = &junk },
		{ .name = "a", .key = &none },
		{ .name = "a", .key = &key_a, .valid_ns = 1 },
		{ .name = "a", .key = &key_a, .valid_ns = INT64_MAX },
		{ .name = "a", .key = &key_a, .valid_ns = -HOUR },
	};
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		struct md_cluster copy;
		sch_copy(&md_cluster_schema, &copy, &blue);
		assert_int_equal(users_add(&copy, &bad[i], now, &cert, &until, NULL), MESH_E_INVALID);
		sch_clear(&md_cluster_schema, &copy);
	}
	bytes_set(&cert, NULL, 0);
}

static void where_it_listens(void **)
{
	static const struct {
		const char *url, *error;
		bool plain;
	} t[] = {
		{ "tcp://0.0.0.0:2376", NULL, false },
		{ "tcp://10.0.0.1", NULL, false },
		{ "tcp://[::]:2376", NULL, false },
		{ "http://127.0.0.1:2375", NULL, true },
		{ "http://[::1]", NULL, true },
		{ "http://0.0.0.0:2375", "use tcp://0.0.0.0:2376 and give people certificates", true },
		{ "http://10.0.0.1:80", "without TLS anybody could use this machine as root", true },
		{ "http://[::]:2375", "without TLS", true },
		{ "https://10.0.0.1", "must be tcp://ADDR:PORT", false },
		{ "tcp://", "must be tcp://ADDR:PORT", false },
		{ "tcp://host:2376", "must be tcp://ADDR:PORT", false },
		{ "0.0.0.0:2376", "must be tcp://ADDR:PORT", false },
		{ "", "must be tcp://ADDR:PORT", false },
	};
	for (size_t i = 0; i < ARRAY_SIZE(t); i++) {
		struct sockaddr_storage ss;
		struct mesh_err err = { 0 };
		bool plain;
		int rc = tls_listener_parse(t[i].url, &plain, &ss, &err);
		if (!rc != !t[i].error || (rc && !strstr(err.msg, t[i].error)))
			fail_msg("%s: %d %s", t[i].url, rc, err.msg);
		assert_int_equal(plain, t[i].plain);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_user_has_one_certificate),
		cmocka_unit_test(nodes_and_users_are_not_mixed_up),
		cmocka_unit_test(what_is_refused),
		cmocka_unit_test(where_it_listens),
	};
	return cmocka_run_group_tests_name("users", tests, setup, teardown);
}
