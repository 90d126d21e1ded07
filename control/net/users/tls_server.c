/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/users/tls_server.h"

#include "base/os/clock.h"
#include "base/core/map.h"
#include "control/model/objects/cluster.h"
#include "control/net/ca.h"
#include "control/net/issue.h"

/* A certificate is used for half of its life. */
#define LIFE_NS (48 * 3600 * NS_PER_SEC)

struct tls_server_key {
	struct bytes cert, key;
	struct bytes root; /* that signed it */
	int64_t made_at;
};
struct tls_server_keys {
	const struct str_list *names;
	struct map by_addr; /* struct tls_server_key */
};

struct tls_server_keys *tls_server_keys_new(const struct str_list *names)
{
	struct tls_server_keys *k = XNEW(struct tls_server_keys);
	k->names = names;
	return k;
}

static void key_free(struct tls_server_key *k)
{
	if (!k)
		return;
	bytes_set(&k->cert, NULL, 0);
	crypto_secret_clear(&k->key);
	bytes_set(&k->root, NULL, 0);
	free(k);
}

void tls_server_keys_free(struct tls_server_keys *k)
{
	if (!k)
		return;
	map_fini_with(&k->by_addr, key_free);
	free(k);
}

static int make_cert(const struct tls_server_keys *k, const struct md_cluster *c, const char *addr, int64_t now_ns,
                     struct bytes *key, struct bytes *cert, struct mesh_err *err)
{
	struct crypto_key own;
	struct issue what = { .cluster = c->meta.id,
		              .role = "mesh-api",
		              .name = "mesh-api",
		              .usage = "serverAuth",
		              .not_before = now_ns - CA_EARLY_NS,
		              .not_after = now_ns + LIFE_NS };
	static const char *const local[] = { "localhost", "127.0.0.1", "::1" };
	strs_add(&what.names, addr);
	for (size_t i = 0; i < ARRAY_SIZE(local); i++)
		strs_add(&what.names, local[i]);
	strs_add_all(&what.names, k->names);
	int rc = crypto_key_make(&own, err);
	if (!rc)
		rc = issue_sign(&c->root_cert, &c->root_key, &own.ecc, &what, cert, err);
	if (!rc)
		rc = crypto_key_save(&own, key, err);
	crypto_key_fini(&own);
	crypto_trim();
	strs_clear(&what.names);
	return rc;
}

int tls_server_get(struct tls_server_keys *k, const struct md_cluster *c, const char *addr, int64_t now_ns,
                   const struct bytes **cert, const struct bytes **secret, struct mesh_err *err)
{
	struct tls_server_key *key = map_get(&k->by_addr, addr);
	if (!key || now_ns < key->made_at || now_ns > key->made_at + LIFE_NS / 2 ||
	    !bytes_equal(&key->root, &c->root_cert)) {
		key = XNEW(struct tls_server_key);
		key->made_at = now_ns;
		bytes_set(&key->root, c->root_cert.p, c->root_cert.n);
		int rc = make_cert(k, c, addr, now_ns, &key->key, &key->cert, err);
		if (rc) {
			key_free(key);
			return rc;
		}
		key_free(map_put(&k->by_addr, addr, key));
	}
	*cert = &key->cert;
	*secret = &key->key;
	return 0;
}
