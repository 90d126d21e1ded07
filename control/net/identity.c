/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/identity.h"

#include "base/core/mem.h"
#include "control/net/crypto.h"
#include "control/net/tls.h"
#include "control/net/x509.h"

struct net_identity {
	unsigned refs, generation;
	bool renews_early;
	struct bytes root, cert, key;
	struct net_peer self;
	struct x509_trust *trust; /* NULL: accepts any certificate */
	WOLFSSL_CTX *ctx[2];      /* client, server */
};

/* Frees everything but the struct; refs stays. */
static void identity_clear(struct net_identity *id)
{
	for (int i = 0; i < 2; i++)
		if (id->ctx[i])
			wolfSSL_CTX_free(id->ctx[i]);
	x509_trust_free(id->trust);
	free(id->root.p);
	free(id->cert.p);
	crypto_secret_clear(&id->key);
	*id = (struct net_identity){ .refs = id->refs, .generation = id->generation };
}

static int check_key(const struct bytes *cert, const struct bytes *key, struct mesh_err *err)
{
	struct x509_info info;
	struct crypto_key k;
	int rc = x509_parse(cert->p, cert->n, &info, err);
	if (rc)
		return rc;
	rc = crypto_key_load(&k, key, err);
	if (!rc && !crypto_key_matches(&k, info.spki.p, info.spki.n))
		rc = mesh_fail(err, MESH_E_TLS, "the private key does not belong to the certificate");
	crypto_key_fini(&k);
	return rc;
}

static int identity_fill(struct net_identity *id, const struct bytes *root, const struct bytes *cert,
                         const struct bytes *key, struct mesh_err *err)
{
	bytes_set(&id->root, root->p, root->n);
	bytes_set(&id->cert, cert->p, cert->n);
	bytes_set(&id->key, key->p, key->n);
	int rc = x509_trust_new(&id->root, &id->trust, err);
	if (!rc)
		rc = x509_check_own(id->trust, id->cert.p, id->cert.n, &id->self, err);
	if (!rc)
		rc = check_key(&id->cert, &id->key, err);
	crypto_trim();
	return rc ? mesh_wrap(err, rc, "node certificate") : 0;
}

static struct net_identity *identity_alloc(void)
{
	crypto_init();
	struct net_identity *id = XNEW(struct net_identity);
	id->refs = 1;
	return id;
}

int net_identity_new(const struct bytes *root_cert, const struct bytes *cert, const struct bytes *key,
                     struct net_identity **out, struct mesh_err *err)
{
	struct net_identity *id = identity_alloc();
	int rc = identity_fill(id, root_cert, cert, key, err);
	if (rc) {
		net_identity_free(id);
		return rc;
	}
	*out = id;
	return 0;
}

struct net_identity *net_identity_anonymous(void)
{
	struct net_identity *id = identity_alloc();
	id->self.anonymous = true;
	return id;
}

int net_identity_pinned(const struct bytes *root_cert, struct net_identity **out, struct mesh_err *err)
{
	struct net_identity *id = net_identity_anonymous();
	bytes_set(&id->root, root_cert->p, root_cert->n);
	int rc = x509_trust_new(&id->root, &id->trust, err);
	if (rc) {
		net_identity_free(id);
		return rc;
	}
	*out = id;
	return 0;
}

struct net_identity *net_identity_unchecked(const struct bytes *root_cert, const struct bytes *cert,
                                            const struct bytes *key)
{
	struct net_identity *id = identity_alloc();
	(void)identity_fill(id, root_cert, cert, key, NULL); /* errors are ignored on purpose */
	return id;
}

struct net_identity *net_identity_ref(struct net_identity *id)
{
	id->refs++;
	return id;
}

void net_identity_free(struct net_identity *id)
{
	if (!id || --id->refs)
		return;
	identity_clear(id);
	free(id);
}

int net_identity_replace(struct net_identity *id, const struct bytes *root_cert, const struct bytes *cert,
                         const struct bytes *key, struct mesh_err *err)
{
	struct net_identity fresh = { .refs = id->refs,
		                      .generation = id->generation + 1,
		                      .renews_early = id->renews_early };
	int rc = identity_fill(&fresh, root_cert, cert, key, err);
	if (rc) {
		identity_clear(&fresh);
		return rc;
	}
	identity_clear(id);
	*id = fresh;
	return 0;
}

int net_identity_trust(struct net_identity *id, const struct bytes *roots, struct mesh_err *err)
{
	return net_identity_replace(id, roots, &id->cert, &id->key, err);
}

int net_identity_become(struct net_identity *id, const struct net_identity *other, struct mesh_err *err)
{
	return net_identity_replace(id, &other->root, &other->cert, &other->key, err);
}

struct bytes net_identity_issuer(const struct net_identity *id)
{
	if (!ca_root_at(&id->root, 1).n)
		return ca_root_at(&id->root, 0);
	for (size_t i = 0;; i++) {
		struct bytes one = ca_root_at(&id->root, i);
		struct x509_trust *t;
		if (!one.n)
			return one;
		if (x509_trust_new(&one, &t, NULL))
			continue;
		bool issued = x509_trust_check(t, id->cert.p, id->cert.n) != X509_FOREIGN;
		x509_trust_free(t);
		if (issued)
			return one;
	}
}

const struct net_peer *net_identity_self(const struct net_identity *id)
{
	return &id->self;
}

void net_identity_renew_early(struct net_identity *id)
{
	id->renews_early = true;
}

bool net_identity_renews_early(const struct net_identity *id)
{
	return id->renews_early;
}

const struct bytes *net_identity_root(const struct net_identity *id)
{
	return &id->root;
}

unsigned net_identity_generation(const struct net_identity *id)
{
	return id->generation;
}

bool net_identity_trusts(const struct net_identity *id, const struct bytes *cert)
{
	return !id->trust || x509_trust_check(id->trust, cert->p, cert->n) != X509_FOREIGN;
}

const struct bytes *net_identity_cert(const struct net_identity *id)
{
	return &id->cert;
}

const struct bytes *net_identity_key(const struct net_identity *id)
{
	return &id->key;
}

/* ---- TLS contexts ------------------------------------------------------------------------------ */

/*
 * Accepts every certificate during the handshake. A TLS alert could not say "expired at ...": net_identity_check
 * decides right after the handshake, before any received data is used.
 */
static int verify_later(int, WOLFSSL_X509_STORE_CTX *)
{
	return 1;
}

struct WOLFSSL_CTX *net_identity_ctx(struct net_identity *id, bool server)
{
	if (id->ctx[server])
		return id->ctx[server];
	WOLFSSL_CTX *ctx = wolfSSL_CTX_new(server ? wolfTLSv1_3_server_method() : wolfTLSv1_3_client_method());
	if (!ctx)
		return NULL;
	if (server)
		(void)wolfSSL_CTX_no_ticket_TLSv13(ctx); /* fails only for other versions */
	wolfSSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, verify_later);
	if (!tls_ctx_set(ctx, &id->cert, &id->key) || !tls_ctx_prefer_aes(ctx)) {
		wolfSSL_CTX_free(ctx);
		return NULL;
	}
	id->ctx[server] = ctx;
	return ctx;
}

int net_identity_check(const struct net_identity *id, const void *der, size_t n, int64_t now_ns, struct net_peer *out,
                       struct mesh_err *err)
{
	if (!id->trust) {
		out->anonymous = true;
		return 0;
	}
	return x509_check_node(id->trust, der, n, id->self.cluster.s, now_ns, out, err);
}
