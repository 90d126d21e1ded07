/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/x509/authority.h"

#include "base/text/base64.h"
#include "base/core/mem.h"
#include "control/features/door/x509/pem.h"
#include "control/net/certify.h"

#define COMMON_NAME_MAX 64
#define COORDINATE_BYTES 32

static void key_fini(struct certify_key *key)
{
	crypto_key_fini(&key->k);
}
#define CLEAN_KEY __attribute__((cleanup(key_fini)))

/* Appends the key to pem, and moves all of that to out. */
static int finish_with_key(struct buf *pem, struct certify_key *key, struct bytes *out, struct mesh_err *err)
{
	struct bytes der = { 0 };
	int rc = crypto_key_save(&key->k, &der, err);
	if (!rc) {
		pem_put(pem, PEM_EC_KEY, &der);
		bytes_set(out, pem->data, pem->len);
	}

	crypto_secret_clear(&der);
	buf_fini_secret(pem);
	return rc;
}

/* Writes the certificate and its key to out as PEM, and frees der. */
static int finish_certificate(struct bytes *der, struct certify_key *key, struct bytes *out, struct mesh_err *err)
{
	struct buf pem = { 0 };
	pem_put(&pem, PEM_CERTIFICATE, der);
	bytes_set(der, NULL, 0);
	return finish_with_key(&pem, key, out, err);
}

/* ---- certificates ---- */

static int make_root(const char *cluster, int64_t now, struct bytes *out, struct mesh_err *err)
{
	CLEAN_KEY struct certify_key key = { 0 };
	int rc = certify_key_make(&key, err);
	if (rc)
		return rc;

	/* A new root has a new name, so that clients can trust two of them at once. */
	CLEAN_FREE char *name =
		xasprintf("meshd front door %.25s %02x%02x%02x", cluster, key.digest[0], key.digest[1], key.digest[2]);
	struct bytes der = { 0 };
	rc = certify_root(name, now, &key, &der, err);
	if (rc)
		return rc;
	return finish_certificate(&der, &key, out, err);
}

int authority_make(const char *cluster, int64_t now, struct bytes *out, struct mesh_err *err)
{
	int rc = make_root(cluster, now, out, err);
	crypto_trim();
	return rc;
}

char *authority_root(const struct bytes *authority)
{
	CLEAN_PEM struct pem_blocks blocks = { 0 };
	if (pem_read(authority->p, authority->n, &blocks, NULL))
		return NULL;

	const struct pem_block *cert = pem_find(&blocks, PEM_CERTIFICATE);
	if (!cert)
		return NULL;

	struct buf pem = { 0 };
	pem_put(&pem, PEM_CERTIFICATE, &cert->der);
	return buf_take_str(&pem);
}

static int load_authority(const struct pem_blocks *blocks, struct certify_key *key, struct x509_span *subject,
                          struct mesh_err *err)
{
	const struct pem_block *cert = pem_find(blocks, PEM_CERTIFICATE);
	const struct pem_block *secret = pem_find(blocks, PEM_EC_KEY);
	struct x509_info info;
	if (!cert || !secret || x509_parse_foreign(cert->der.p, cert->der.n, &info, NULL))
		return mesh_fail(err, MESH_E_CORRUPT, "the root of the cluster's authority is damaged");

	*subject = info.subject;
	return certify_key_load(key, &secret->der, err);
}

int authority_sign(const struct bytes *authority, const char *host, int64_t not_before, int64_t not_after,
                   struct bytes *out, struct mesh_err *err)
{
	CLEAN_PEM struct pem_blocks blocks = { 0 };
	CLEAN_KEY struct certify_key signer = { 0 };
	CLEAN_KEY struct certify_key key = { 0 };
	struct certify_draft d = { .common_name = strlen(host) <= COMMON_NAME_MAX ? host : "meshd front door",
		                   .host = host,
		                   .not_before = not_before,
		                   .not_after = not_after };
	struct bytes der = { 0 };

	int rc = pem_read(authority->p, authority->n, &blocks, err);
	if (rc)
		return rc;
	rc = load_authority(&blocks, &signer, &d.issuer, err);
	if (rc)
		return rc;

	rc = certify_key_make(&key, err);
	if (rc)
		return rc;
	rc = certify(&d, &key, &signer, &der, err);
	if (rc)
		return rc;
	return finish_certificate(&der, &key, out, err);
}

void authority_trim(void)
{
	crypto_trim();
}

/* ---- ACME ---- */

static int make_request(const char *host, struct bytes *key_pem, struct bytes *request, struct mesh_err *err)
{
	CLEAN_KEY struct certify_key key = { 0 };
	int rc = certify_key_make(&key, err);
	if (rc)
		return rc;

	const char *common_name = strlen(host) <= COMMON_NAME_MAX ? host : NULL;
	struct bytes der = { 0 };
	rc = certify_request(common_name, host, &key, &der, err);
	if (rc)
		return rc;

	struct buf pem = { 0 };
	pem_put(&pem, "CERTIFICATE REQUEST", &der);
	bytes_set(&der, NULL, 0);
	bytes_set(request, pem.data, pem.len);

	buf_clear(&pem);
	return finish_with_key(&pem, &key, key_pem, err);
}

int authority_request(const char *host, struct bytes *key_pem, struct bytes *request, struct mesh_err *err)
{
	int rc = make_request(host, key_pem, request, err);
	crypto_trim();
	return rc;
}

static int thumbprint_of(const struct certify_key *key, char **out, struct mesh_err *err)
{
	/* The coordinates of the public key are the end of its encoding. */
	const uint8_t *point = key->spki + key->spki_bytes - 2 * COORDINATE_BYTES;
	CLEAN_FREE char *x = base64url_dup(point, COORDINATE_BYTES);
	CLEAN_FREE char *y = base64url_dup(point + COORDINATE_BYTES, COORDINATE_BYTES);
	CLEAN_FREE char *jwk = xasprintf("{\"crv\":\"P-256\",\"kty\":\"EC\",\"x\":\"%s\",\"y\":\"%s\"}", x, y);

	uint8_t digest[WC_SHA256_DIGEST_SIZE];
	int rc = wc_Sha256Hash((const byte *)jwk, (word32)strlen(jwk), digest);
	if (rc)
		return crypto_fail(err, rc, "thumbprint");

	*out = base64url_dup(digest, sizeof(digest));
	return 0;
}

static int make_account(struct bytes *key_pem, char **thumbprint, struct mesh_err *err)
{
	CLEAN_KEY struct certify_key key = { 0 };
	int rc = certify_key_make(&key, err);
	if (rc)
		return rc;
	rc = thumbprint_of(&key, thumbprint, err);
	if (rc)
		return rc;

	struct buf pem = { 0 };
	return finish_with_key(&pem, &key, key_pem, err);
}

int authority_account(struct bytes *key_pem, char **thumbprint, struct mesh_err *err)
{
	int rc = make_account(key_pem, thumbprint, err);
	crypto_trim();
	return rc;
}

void authority_wipe(struct bytes *b)
{
	crypto_secret_clear(b);
}
