/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/x509/bundle.h"

#include "base/core/mem.h"
#include "control/features/door/x509/pem.h"
#include "control/net/crypto.h"
#include "control/net/x509.h"
#include <wolfssl/wolfcrypt/asn.h>
#include <wolfssl/wolfcrypt/rsa.h>

#define CERTS_MAX 10
#define SPKI_MAX 1200
#define RSA_BYTES_MIN 256    /* Debian's OpenSSL refuses keys of less than 2048 bits. */
#define RSA_SPKI_OVERHEAD 32 /* The encoding of a public key adds at least so many bytes to its modulus. */
#define PKCS1_SHA1 5         /* The OID of SHA-1 with RSA ends in this number; MD2, MD4 and MD5 have lower ones. */

#define INVALID(err, ...) mesh_fail(err, MESH_E_INVALID, __VA_ARGS__)

struct cert {
	const struct bytes *der;
	struct x509_info info;
	bool written;
};

struct certs {
	struct cert v[CERTS_MAX];
	size_t n;
};

/* A certificate has its public key in this encoding (SubjectPublicKeyInfo). */
struct spki {
	uint8_t p[SPKI_MAX];
	size_t n;
};

static bool span_equal(struct x509_span a, struct x509_span b)
{
	return a.n == b.n && !memcmp(a.p, b.p, a.n);
}

/* ---- the key ---- */

static bool is_key(const struct pem_block *b)
{
	return strstr(b->label, "PRIVATE KEY");
}

static int find_key(const struct pem_blocks *all, const struct pem_block **out, struct mesh_err *err)
{
	*out = NULL;
	LIST_EACH(&all->list, const struct pem_block, b) {
		if (!is_key(b))
			continue;
		if (*out && !bytes_equal(&b->der, &(*out)->der))
			return INVALID(err, "it has more than one private key");
		*out = b;
	}

	if (!*out)
		return INVALID(err, "it has no private key: put the key's PEM text behind the certificates");
	if (!(*out)->der.n)
		return INVALID(err, "its private key has a password: remove that with openssl pkey");
	return 0;
}

static bool ecc_public(const struct bytes *der, struct spki *out)
{
	ecc_key k;
	word32 at = 0;
	int n = 0;
	if (wc_ecc_init(&k))
		return false;

	if (!wc_EccPrivateKeyDecode(der->p, &at, &k, (word32)der->n)) {
		int curve = wc_ecc_get_curve_id(k.idx);
		bool supported = curve == ECC_SECP256R1 || curve == ECC_SECP384R1 || curve == ECC_SECP521R1;
		/* The public key is derived anew, because the one in the file may be wrong. */
		if (supported && !wc_ecc_make_pub(&k, NULL))
			n = wc_EccPublicKeyToDer(&k, out->p, sizeof(out->p), 1);
	}
	wc_ecc_free(&k);

	out->n = n > 0 ? (size_t)n : 0;
	return n > 0;
}

static bool rsa_public(const struct bytes *der, struct spki *out)
{
	CLEAN_FREE RsaKey *k = XNEW(RsaKey);
	word32 at = 0;
	int n = 0;
	if (wc_InitRsaKey(k, NULL))
		return false;

	if (!wc_RsaPrivateKeyDecode(der->p, &at, k, (word32)der->n) && wc_RsaEncryptSize(k) >= RSA_BYTES_MIN)
		n = wc_RsaKeyToPublicDer(k, out->p, sizeof(out->p));
	wc_FreeRsaKey(k);

	out->n = n > 0 ? (size_t)n : 0;
	return n > 0;
}

static int public_of(const struct pem_block *key, struct spki *out, struct mesh_err *err)
{
	bool pkcs8 = streq(key->label, "PRIVATE KEY");
	bool may_be_ecc = pkcs8 || streq(key->label, PEM_EC_KEY);
	bool may_be_rsa = pkcs8 || streq(key->label, "RSA PRIVATE KEY");

	if (may_be_ecc && ecc_public(&key->der, out))
		return 0;
	if (may_be_rsa && rsa_public(&key->der, out))
		return 0;
	return INVALID(err, "its private key is neither RSA of 2048 to 4096 bits nor ECDSA of P-256, P-384 or P-521");
}

/* ---- the certificates ---- */

static int read_certs(const struct pem_blocks *all, struct certs *out, struct mesh_err *err)
{
	LIST_EACH(&all->list, const struct pem_block, b) {
		if (!streq(b->label, PEM_CERTIFICATE))
			continue;
		if (out->n == CERTS_MAX)
			return INVALID(err, "it has more than %d certificates", CERTS_MAX);

		struct cert *c = &out->v[out->n++];
		c->der = &b->der;
		if (x509_parse_foreign(b->der.p, b->der.n, &c->info, NULL))
			return INVALID(err, "its certificate number %zu is damaged, or has more than %d bytes", out->n,
			               X509_MAX_BYTES);
	}

	if (!out->n)
		return INVALID(err, "it has no certificate in PEM, which begins with -----BEGIN CERTIFICATE-----");
	return 0;
}

/* RSA is weak with MD2, MD4, MD5 and SHA-1, and ECDSA with SHA-1. */
static bool has_weak_signature(const struct x509_info *c)
{
	static const uint8_t rsa[] = { 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01 };
	static const uint8_t ecdsa_sha1[] = { 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x04, 0x01 };
	struct x509_span oid = c->algorithm;

	if (span_equal(oid, (struct x509_span){ ecdsa_sha1, sizeof(ecdsa_sha1) }))
		return true;

	bool is_rsa = oid.n == sizeof(rsa) + 1 && !memcmp(oid.p, rsa, sizeof(rsa));
	return is_rsa && oid.p[sizeof(rsa)] <= PKCS1_SHA1;
}

static bool has_small_key(const struct x509_info *c)
{
	static const uint8_t rsa[] = { 0x06, 0x09, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01, 0x01 };
	return c->spki.n < RSA_BYTES_MIN + RSA_SPKI_OVERHEAD && memmem(c->spki.p, c->spki.n, rsa, sizeof(rsa));
}

/* wolfSSL reads the parts that x509_parse_foreign skips. Its other objections, as to unknown extensions, do not count. */
static int check_cert(const struct cert *c, struct mesh_err *err)
{
	CLEAN_FREE DecodedCert *dc = XNEW(DecodedCert);
	wc_InitDecodedCert(dc, c->der->p, (word32)c->der->n, NULL);
	int rc = wc_ParseCert(dc, CERT_TYPE, NO_VERIFY, NULL);
	wc_FreeDecodedCert(dc);

	if (rc == ASN_PARSE_E || rc == ASN_OBJECT_ID_E || rc == BUFFER_E)
		return INVALID(err, "one of its certificates is damaged");
	if (has_small_key(&c->info) || has_weak_signature(&c->info))
		return INVALID(err,
		               "one of its certificates is too weak: it is signed with SHA-1 or MD5, or has an RSA "
		               "key of less than 2048 bits");
	return 0;
}

/* Among the certificates for the key, returns the one that lasts longest, or NULL. */
static struct cert *leaf_of(struct certs *all, const struct spki *key)
{
	struct cert *best = NULL;
	for (struct cert *c = all->v; c < all->v + all->n; c++) {
		if (!span_equal(c->info.spki, (struct x509_span){ key->p, key->n }))
			continue;
		if (!best || c->info.not_after > best->info.not_after)
			best = c;
	}
	return best;
}

/* Roots are left out: a client uses only its own. */
static struct cert *issuer_of(struct certs *all, const struct cert *of)
{
	for (struct cert *c = all->v; c < all->v + all->n; c++) {
		bool is_root = span_equal(c->info.subject, c->info.issuer);
		if (!c->written && !is_root && span_equal(c->info.subject, of->info.issuer))
			return c;
	}
	return NULL;
}

static int write_chain(struct certs *all, struct cert *leaf, struct buf *out, struct mesh_err *err)
{
	for (struct cert *c = leaf; c; c = issuer_of(all, c)) {
		int rc = check_cert(c, err);
		if (rc)
			return rc;
		pem_put(out, PEM_CERTIFICATE, c->der);
		c->written = true;
	}
	return 0;
}

static int assemble(const struct pem_blocks *blocks, struct bundle *out, struct mesh_err *err)
{
	struct certs certs = { 0 };
	const struct pem_block *key;
	struct spki spki;

	int rc = read_certs(blocks, &certs, err);
	if (rc)
		return rc;
	rc = find_key(blocks, &key, err);
	if (rc)
		return rc;
	rc = public_of(key, &spki, err);
	if (rc)
		return rc;

	struct cert *leaf = leaf_of(&certs, &spki);
	if (!leaf)
		return INVALID(err, "its private key belongs to none of its certificates");

	__attribute__((cleanup(buf_fini_secret))) struct buf pem = { 0 };
	rc = write_chain(&certs, leaf, &pem, err);
	if (rc)
		return rc;

	pem_put(&pem, key->label, &key->der);
	bytes_set(&out->pem, pem.data, pem.len);
	x509_dns_names(&leaf->info, &out->names);
	out->not_before = leaf->info.not_before;
	out->not_after = leaf->info.not_after;
	return 0;
}

int bundle_read(const void *text, size_t n, struct bundle *out, struct mesh_err *err)
{
	struct pem_blocks blocks;
	*out = (struct bundle){ 0 };
	crypto_init();

	int rc = pem_read(text, n, &blocks, err);
	if (!rc)
		rc = assemble(&blocks, out, err);

	pem_fini(&blocks);
	crypto_trim();
	return rc;
}

void bundle_fini(struct bundle *b)
{
	crypto_secret_clear(&b->pem);
	strs_clear(&b->names);
}

int bundle_read_roots(const char *text, char **out, struct mesh_err *err)
{
	CLEAN_PEM struct pem_blocks blocks = { 0 };
	CLEAN_BUF struct buf pem = { 0 };
	int rc = pem_read(text, strlen(text), &blocks, err);
	if (rc)
		return rc;

	for (size_t i = 0; i < blocks.list.n; i++) {
		const struct pem_block *b = &blocks.list.v[i];
		struct x509_info info;
		if (is_key(b))
			return INVALID(err, "it has a private key: give the certificate alone");
		if (!streq(b->label, PEM_CERTIFICATE) || x509_parse_foreign(b->der.p, b->der.n, &info, NULL))
			return INVALID(err, "its PEM block number %zu is no certificate", i + 1);
		pem_put(&pem, PEM_CERTIFICATE, &b->der);
	}
	if (!pem.len)
		return INVALID(err, "it has no certificate in PEM, which begins with -----BEGIN CERTIFICATE-----");

	*out = buf_take_str(&pem);
	return 0;
}

/* OpenSSL ends a chain only at a certificate that has issued itself. */
int bundle_check_roots(const char *text, int64_t now, struct mesh_err *err)
{
	CLEAN_PEM struct pem_blocks blocks = { 0 };
	int rc = pem_read(text, strlen(text), &blocks, err);
	if (rc)
		return rc;

	const char *fault = "it has no root, only certificates that another one has issued";
	LIST_EACH(&blocks.list, const struct pem_block, b) {
		struct x509_info c;
		if (x509_parse_foreign(b->der.p, b->der.n, &c, NULL) || !span_equal(c.subject, c.issuer))
			continue;

		if (now > c.not_after)
			fault = "its root has expired";
		else if (now < c.not_before)
			fault = "its root is not valid yet";
		else if (has_small_key(&c))
			fault = "its root has an RSA key of less than 2048 bits";
		else
			return 0;
	}
	return INVALID(err, "%s", fault);
}
