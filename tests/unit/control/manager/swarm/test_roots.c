/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Rotation of the cluster's root: what is trusted and who signs at each step, and whom the steps wait for. */
#include "base/text/base64.h"
#include "control/meshd/manager/roots.h"
#include "tests/unit/control/net/net_fixture.h"

#include "control/manager/swarm/roots.h"
#include "control/model/json.h"
#include "tests/support/commit.h"

#define YEAR (366LL * 24 * HOUR)

static struct cluster old, new, newer;

static int setup(void **)
{
	cluster_make(&old, 1);
	cluster_make(&new, 2);
	cluster_make(&newer, 3);
	return 0;
}

static int teardown(void **)
{
	cluster_fini(&old);
	cluster_fini(&new);
	cluster_fini(&newer);
	return 0;
}

static void expect_roots(const struct md_cluster *c, const struct cluster *const *want)
{
	size_t i = 0;
	for (; want[i]; i++) {
		struct bytes one = ca_root_at(&c->root_cert, i);
		assert_true(bytes_equal(&one, &want[i]->cert));
	}
	assert_int_equal(ca_root_at(&c->root_cert, i).n, 0);
	assert_int_equal(c->root_rotation_in_progress, i > 1);
}
#define EXPECT_ROOTS(c, ...) expect_roots((c), (const struct cluster *const[]){ __VA_ARGS__, NULL })

static void the_last_wish_counts(void **)
{
	struct md_cluster c = { 0 };
	struct mesh_err err = { 0 };
	bytes_set(&c.root_cert, old.cert.p, old.cert.n);
	bytes_set(&c.root_key, old.key.p, old.key.n);
	assert_int_equal(roots_begin(&c, &new.cert, &new.key, &err), 0);
	EXPECT_ROOTS(&c, &old, &new);
	assert_true(bytes_equal(&c.next_root_key, &new.key));
	assert_true(bytes_equal(&c.root_key, &old.key));
	char *pem = ca_pem_of(&new.cert);
	assert_string_equal(c.tls.trust_root, pem);
	free(pem);
	/* Another one before the first is in force. */
	assert_int_equal(roots_begin(&c, &newer.cert, &newer.key, &err), 0);
	EXPECT_ROOTS(&c, &old, &newer);
	assert_true(bytes_equal(&c.next_root_key, &newer.key));
	/* Back to the one that is. */
	assert_int_equal(roots_begin(&c, &old.cert, &old.key, &err), 0);
	EXPECT_ROOTS(&c, &old);
	assert_int_equal(c.next_root_key.n, 0);
	sch_clear(&md_cluster_schema, &c);
}

static void too_many_wait(void **)
{
	struct md_cluster c = { 0 };
	struct mesh_err err = { 0 };
	struct buf three = { 0 };
	struct bytes cert = { 0 }, key = { 0 };
	buf_put(&three, old.cert.p, old.cert.n);
	buf_put(&three, new.cert.p, new.cert.n);
	buf_put(&three, newer.cert.p, newer.cert.n);
	bytes_set(&c.root_cert, three.data, three.len);
	assert_int_equal(ca_root_make(clock_wall_ns(), &cert, &key, &err), 0);
	assert_int_equal(roots_begin(&c, &cert, &key, &err), 0);
	bytes_set(&c.next_root_key, NULL, 0); /* as if it signed */
	bytes_set(&cert, NULL, 0);
	assert_int_equal(ca_root_make(clock_wall_ns(), &cert, &key, &err), 0);
	assert_int_equal(roots_begin(&c, &cert, &key, &err), MESH_E_CONFLICT);
	assert_non_null(strstr(err.msg, "node rm"));
	buf_fini(&three);
	bytes_set(&cert, NULL, 0);
	bytes_set(&key, NULL, 0);
	sch_clear(&md_cluster_schema, &c);
}

/* ---- when it goes on ---- */

static struct store *store;

static void node_says(const char *id, const char *trusts, const char *issuer)
{
	struct store_tx *tx = store_tx_new(store, 1);
	struct md_node *n = store_get(store, STORE_NODE, id) ? store_tx_edit(tx, STORE_NODE, id)
	                                                     : store_tx_create(tx, STORE_NODE, id);
	str_set(&n->description.tls.trust_root, trusts);
	bytes_set(&n->description.tls.issuer_public_key, issuer, strlen(issuer));
	commit_tx(store, tx);
}

static void cluster_is(bool rotating, const char *issuer, const char *next_key)
{
	struct store_tx *tx = store_tx_new(store, 1);
	struct md_cluster *c = store_get(store, STORE_CLUSTER, "c") ? store_tx_edit(tx, STORE_CLUSTER, "c")
	                                                            : store_tx_create(tx, STORE_CLUSTER, "c");
	c->root_rotation_in_progress = rotating;
	bytes_set(&c->tls.issuer_public_key, issuer, strlen(issuer));
	bytes_set(&c->next_root_key, next_key, strlen(next_key));
	commit_tx(store, tx);
}

static void every_node_is_waited_for(void **)
{
	store = store_new();
	assert_int_equal(roots_step(store, "old"), ROOTS_WAIT);
	cluster_is(false, "old", "");
	node_says("a", "old", "old");
	node_says("b", "old", "old");
	assert_int_equal(roots_step(store, "old"), ROOTS_WAIT);
	/* All are to trust the new one before it signs. */
	cluster_is(true, "new", "key");
	assert_int_equal(roots_step(store, "old new"), ROOTS_WAIT);
	node_says("a", "old new", "old");
	assert_int_equal(roots_step(store, "old new"), ROOTS_WAIT);
	node_says("b", "old new", "old");
	assert_int_equal(roots_step(store, "old new"), ROOTS_SWITCH);
	/* All are to have its certificates before the old one goes. */
	cluster_is(true, "new", "");
	assert_int_equal(roots_step(store, "new old"), ROOTS_WAIT);
	node_says("a", "new old", "new");
	node_says("b", "new old", "old");
	assert_int_equal(roots_step(store, "new old"), ROOTS_WAIT);
	node_says("b", "new old", "new");
	assert_int_equal(roots_step(store, "new old"), ROOTS_END);
	/* One that joins meanwhile, too; one that is removed is not waited for. */
	struct store_tx *tx = store_tx_new(store, 1);
	(void)store_tx_create(tx, STORE_NODE, "c");
	commit_tx(store, tx);
	assert_int_equal(roots_step(store, "new old"), ROOTS_WAIT);
	tx = store_tx_new(store, 1);
	store_tx_delete(tx, STORE_NODE, "c");
	commit_tx(store, tx);
	assert_int_equal(roots_step(store, "new old"), ROOTS_END);
	store_free(store);
}

/* ---- a root that an operator brings ---- */

static char *pem_of_key(const struct bytes *key)
{
	struct buf text = { 0 }, out = { 0 };
	base64_encode(&text, key->p, key->n);
	buf_puts(&out, "-----BEGIN EC PRIVATE KEY-----\n");
	for (size_t i = 0; i < text.len; i += 64) {
		buf_put(&out, text.data + i, text.len - i < 64 ? text.len - i : 64);
		buf_puts(&out, "\n");
	}
	buf_puts(&out, "-----END EC PRIVATE KEY-----\n");
	buf_fini(&text);
	return buf_take_str(&out);
}

static void own_root(void **)
{
	struct mesh_err err = { 0 };
	struct bytes cert = { 0 }, key = { 0 };
	int64_t now = clock_wall_ns();
	char *pem = ca_pem_of(&new.cert), *other = ca_pem_of(&old.cert), *two = xasprintf("%s%s", pem, other);
	char dir[] = "/tmp/mesh-test-roots-XXXXXX", text[4096] = "";
	/* A key as PEM, from where nodes keep theirs. */
	struct ca_issue what = issue_for(&new, true);
	struct net_identity *id = identity_of(&new, &what);
	assert_non_null(mkdtemp(dir));
	assert_int_equal(net_identity_save(id, dir, &err), 0);
	char *path = xasprintf("%s/node.key", dir);
	FILE *f = fopen(path, "r");
	assert_non_null(f);
	assert_true(fread(text, 1, sizeof(text) - 1, f) > 0);
	fclose(f);
	struct {
		const char *cert, *key, *text;
		int64_t now;
	} refused[] = {
		{ "junk", "", "could not parse the desired CA certificate", now },
		{ two, "", "cannot contain multiple certificates", now },
		{ pem, "", "could not parse the CA key", now },
		{ pem, "-----BEGIN EC PRIVATE KEY-----\nAAAA\n-----END EC PRIVATE KEY-----\n", "the CA key", now },
		{ pem, text, "does not belong to the CA certificate", now },
		{ pem, text, "expires too soon", now + 19 * YEAR + YEAR / 2 },
	};
	for (size_t i = 0; i < ARRAY_SIZE(refused); i++) {
		err = (struct mesh_err){ 0 };
		int rc = ca_root_read(refused[i].cert, refused[i].key, refused[i].now, &cert, &key, &err);
		assert_int_equal(rc, MESH_E_INVALID);
		if (!strstr(err.msg, refused[i].text))
			fail_msg("case %zu: %s", i, err.msg);
	}
	char *right = pem_of_key(&new.key);
	if (ca_root_read(pem, right, now, &cert, &key, &err))
		fail_msg("%s", err.msg);
	assert_true(bytes_equal(&cert, &new.cert));
	assert_true(bytes_equal(&key, &new.key));
	free(right);
	const char *const names[] = { "node.key", "node.crt", "root.crt", "node.key.copy" };
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		free(path);
		path = xasprintf("%s/%s", dir, names[i]);
		unlink(path);
	}
	rmdir(dir);
	free(path);
	net_identity_free(id);
	bytes_set(&cert, NULL, 0);
	bytes_set(&key, NULL, 0);
	free(pem);
	free(other);
	free(two);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_last_wish_counts),
		cmocka_unit_test(too_many_wait),
		cmocka_unit_test(every_node_is_waited_for),
		cmocka_unit_test(own_root),
	};
	return cmocka_run_group_tests(tests, setup, teardown);
}
