/* SPDX-License-Identifier: GPL-2.0-or-later */

#include "base/core/mem.h"
#include "control/net/ca.h"
#include "control/net/certify.h"

#define SECONDS_PER_YEAR 31557600LL

int ca_root_make(int64_t now_ns, struct bytes *cert, struct bytes *key, struct mesh_err *err)
{
	struct certify_key k = { 0 };
	int rc = certify_key_make(&k, err);
	if (!rc)
		rc = certify_root("swarm-ca", now_ns, &k, cert, err);
	if (!rc)
		rc = crypto_key_save(&k.k, key, err);
	crypto_key_fini(&k.k);
	crypto_trim();
	return rc;
}

char *ca_pem_of(const struct bytes *der)
{
	CLEAN_BUF struct buf all = { 0 };
	for (size_t i = 0;; i++) {
		struct bytes one = ca_root_at(der, i);
		if (!one.n)
			break;
		size_t cap = one.n * 2 + 128;
		uint8_t *at = buf_reserve(&all, cap);
		int n = wc_DerToPem(one.p, (word32)one.n, at, (word32)cap, CERT_TYPE);
		all.len += n > 0 ? (size_t)n : 0;
	}
	return xstrdup(buf_str(&all));
}

struct bytes ca_root_at(const struct bytes *roots, size_t i)
{
	for (size_t off = 0, n; off < roots->n; off += n) {
		n = x509_first(roots->p + off, roots->n - off);
		if (!n)
			break;
		if (!i--)
			return (struct bytes){ roots->p + off, n };
	}
	return (struct bytes){ 0 };
}

/* ---- root certificates from an operator ---- */

#define PEM_MAX_BYTES (64u << 10)
#define LEAST_LIFE_NS (SECONDS_PER_YEAR * NS_PER_SEC)

static int read_cert(const char *pem, int64_t now_ns, struct bytes *cert, struct mesh_err *err)
{
	static const char begin[] = "-----BEGIN CERTIFICATE-----";
	const char *at = strstr(pem, begin), *end = at ? strstr(at, "-----END CERTIFICATE-----") : NULL;
	size_t n = strlen(pem);
	struct x509_trust *t = NULL;
	struct x509_info info;
	if (!end || n > PEM_MAX_BYTES)
		return mesh_fail(err, MESH_E_INVALID, "could not parse the desired CA certificate");
	if (strstr(end, begin))
		return mesh_fail(err, MESH_E_INVALID,
		                 "the desired CA certificate cannot contain multiple certificates");
	CLEAN_FREE uint8_t *der = xcalloc(1, n);
	int len = wc_CertPemToDer((const byte *)at, (int)strlen(at), der, (int)n, CERT_TYPE);
	if (len <= 0 || x509_parse(der, (size_t)len, &info, NULL))
		return mesh_fail(err, MESH_E_INVALID, "could not parse the desired CA certificate");
	if (info.not_after < now_ns + LEAST_LIFE_NS)
		return mesh_fail(err, MESH_E_INVALID, "CA certificate expires too soon");
	bytes_set(cert, der, (size_t)len);
	if (x509_trust_new(cert, &t, NULL))
		return mesh_fail(err, MESH_E_INVALID,
		                 "the desired CA certificate is not a self-signed one of a certificate authority");
	x509_trust_free(t);
	return 0;
}

static int read_key(const char *pem, const struct bytes *cert, struct bytes *key, struct mesh_err *err)
{
	uint8_t der[4096];
	struct x509_info info;
	struct crypto_key k;
	size_t n = strlen(pem);
	int len = n <= PEM_MAX_BYTES ? wc_KeyPemToDer((const byte *)pem, (int)n, der, sizeof(der), NULL) : -1;
	if (len <= 0)
		return mesh_fail(err, MESH_E_INVALID, "could not parse the CA key: it must be PEM, and not encrypted");
	struct bytes raw = { der, (size_t)len };
	int rc = x509_parse(cert->p, cert->n, &info, err);
	if (!rc) {
		rc = crypto_key_load(&k, &raw, NULL);
		if (rc)
			rc = mesh_fail(err, MESH_E_INVALID, "the CA key must be an ECDSA key of the curve P-256");
		else if (!crypto_key_matches(&k, info.spki.p, info.spki.n))
			rc = mesh_fail(err, MESH_E_INVALID, "the CA key does not belong to the CA certificate");
		else
			rc = crypto_key_save(&k, key, err);
		crypto_key_fini(&k);
	}
	mesh_wipe(der, sizeof(der));
	return rc;
}

int ca_root_read(const char *cert_pem, const char *key_pem, int64_t now_ns, struct bytes *cert, struct bytes *key,
                 struct mesh_err *err)
{
	crypto_init();
	int rc = read_cert(cert_pem, now_ns, cert, err);
	return rc ? rc : read_key(key_pem, cert, key, err);
}

int ca_tls_info(const struct bytes *cert, struct bytes *subject, struct bytes *public_key)
{
	struct x509_info info;
	int rc = x509_parse(cert->p, cert->n, &info, NULL);
	if (rc)
		return rc;
	bytes_set(subject, info.subject.p, info.subject.n);
	bytes_set(public_key, info.spki.p, info.spki.n);
	return 0;
}
