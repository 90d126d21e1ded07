/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <arpa/inet.h>
#include <stdio.h>

#include "base/core/mem.h"
#include "control/net/ca.h"
#include "control/net/issue.h"
#include "control/net/x509.h"
#include <wolfssl/wolfcrypt/asn.h>

#define CERT_DER_MAX 4096
#define CSR_MAX_BYTES 2048
#define ALT_NAMES_MAX 2048

static int make_csr(struct crypto_key *k, struct bytes *csr, struct mesh_err *err)
{
	CLEAN_FREE Cert *c = XNEW(Cert);
	CLEAN_FREE uint8_t *der = xcalloc(1, CSR_MAX_BYTES);
	int rc = wc_InitCert(c);
	if (rc)
		return crypto_fail(err, rc, "signing request");
	c->sigType = CTC_SHA256wECDSA;
	/* A request needs some name; the CA replaces it. */
	snprintf(c->subject.commonName, sizeof(c->subject.commonName), "mesh-node");
	rc = wc_MakeCertReq_ex(c, der, CSR_MAX_BYTES, ECC_TYPE, &k->ecc);
	if (rc < 0)
		return crypto_fail(err, rc, "signing request");
	return crypto_sign(c, der, CSR_MAX_BYTES, k, csr, err);
}

int ca_csr_make(struct bytes *key, struct bytes *csr, struct mesh_err *err)
{
	struct crypto_key k;
	int rc = crypto_key_make(&k, err);
	if (!rc)
		rc = make_csr(&k, csr, err);
	if (!rc)
		rc = crypto_key_save(&k, key, err);
	crypto_key_fini(&k);
	crypto_trim();
	return rc;
}

/* Verifies the request's signature and reads its public key. pub must be initialised. */
static int csr_public_key(const struct bytes *csr, ecc_key *pub, struct mesh_err *err)
{
	if (!csr->n || csr->n > CSR_MAX_BYTES)
		return mesh_fail(err, MESH_E_INVALID, "signing request of %zu bytes", csr->n);
	CLEAN_FREE DecodedCert *dc = XNEW(DecodedCert);
	wc_InitDecodedCert(dc, csr->p, (word32)csr->n, NULL);
	int rc = wc_ParseCert(dc, CERTREQ_TYPE, VERIFY, NULL);
	if (rc)
		rc = mesh_fail(err, MESH_E_INVALID, "signing request: %s", wc_GetErrorString(rc));
	else if (dc->keyOID != ECDSAk)
		rc = mesh_fail(err, MESH_E_INVALID, "signing request: its key is not of the curve P-256");
	else
		rc = crypto_public_load(pub, dc->publicKey, dc->pubKeySize, err);
	wc_FreeDecodedCert(dc);
	return rc;
}

/* Writes the names as DER GeneralNames: addresses as such, all others as DNS names. */
static int put_alt_names(Cert *c, const struct str_list *names, struct mesh_err *err)
{
	size_t n = 4;
	if (!names->n)
		return 0;
	for (size_t i = 0; i < names->n; i++) {
		const char *name = names->v[i];
		uint8_t ip[16];
		size_t ip_n = inet_pton(AF_INET, name, ip) == 1 ? 4 : inet_pton(AF_INET6, name, ip) == 1 ? 16 : 0;
		size_t len = ip_n ? ip_n : strlen(name);
		if (!len || len > 127 || n + len + 2 > ALT_NAMES_MAX)
			return mesh_fail(err, MESH_E_INVALID, "a certificate cannot have the name '%.64s'", name);
		c->altNames[n++] = ip_n ? 0x87 : 0x82;
		c->altNames[n++] = (byte)len;
		memcpy(c->altNames + n, ip_n ? (const void *)ip : name, len);
		n += len;
	}
	size_t head = n - 4 < 128 ? 2 : 4;
	memmove(c->altNames + head, c->altNames + 4, n - 4);
	c->altNames[0] = 0x30;
	c->altNames[1] = head == 2 ? (byte)(n - 4) : 0x82;
	if (head == 4) {
		c->altNames[2] = (byte)((n - 4) >> 8);
		c->altNames[3] = (byte)(n - 4);
	}
	c->altNamesSz = (int)(n - 4 + head);
	return 0;
}

static int fill(Cert *c, const struct bytes *root_cert, ecc_key *pub, const struct issue *what, struct mesh_err *err)
{
	int rc = wc_InitCert(c);
	if (rc)
		return crypto_fail(err, rc, "certificate");
	c->sigType = CTC_SHA256wECDSA;
	snprintf(c->subject.org, sizeof(c->subject.org), "%s", what->cluster);
	snprintf(c->subject.unit, sizeof(c->subject.unit), "%s", what->role);
	snprintf(c->subject.commonName, sizeof(c->subject.commonName), "%s", what->name);
	crypto_set_dates(c, what->not_before, what->not_after);
	rc = put_alt_names(c, &what->names, err);
	if (rc)
		return rc;
	if ((rc = wc_SetIssuerBuffer(c, root_cert->p, (int)root_cert->n)) ||
	    (rc = wc_SetAuthKeyIdFromCert(c, root_cert->p, (int)root_cert->n)) ||
	    (rc = wc_SetSubjectKeyIdFromPublicKey_ex(c, ECC_TYPE, pub)) ||
	    (rc = wc_SetKeyUsage(c, "digitalSignature")) || (rc = wc_SetExtKeyUsage(c, what->usage)))
		return crypto_fail(err, rc, "certificate");
	return 0;
}

static int sign(const struct bytes *root_cert, struct crypto_key *ca, ecc_key *pub, const struct issue *what,
                struct bytes *cert, struct mesh_err *err)
{
	CLEAN_FREE Cert *c = XNEW(Cert);
	CLEAN_FREE uint8_t *der = xcalloc(1, CERT_DER_MAX);
	int rc = fill(c, root_cert, pub, what, err);
	if (rc)
		return rc;
	rc = wc_MakeCert_ex(c, der, CERT_DER_MAX, ECC_TYPE, pub, &ca->rng);
	if (rc < 0)
		return crypto_fail(err, rc, "certificate");
	return crypto_sign(c, der, CERT_DER_MAX, ca, cert, err);
}

int issue_sign(const struct bytes *root_cert, const struct bytes *root_key, ecc_key *pub, const struct issue *what,
               struct bytes *cert, struct mesh_err *err)
{
	struct crypto_key ca;
	struct x509_info root;
	/* While the root is rotated, the newest certificate is the first. */
	struct bytes first = { root_cert->p, x509_first(root_cert->p, root_cert->n) };
	int rc = x509_parse(first.p, first.n, &root, err);
	if (rc)
		return mesh_wrap(err, rc, "root");
	rc = crypto_key_load(&ca, root_key, err);
	if (!rc && !crypto_key_matches(&ca, root.spki.p, root.spki.n))
		rc = mesh_fail(err, MESH_E_TLS, "the root's key does not belong to the root certificate");
	if (!rc)
		rc = sign(&first, &ca, pub, what, cert, err);
	crypto_key_fini(&ca);
	return rc;
}

static int check_issue(const struct ca_issue *what, struct mesh_err *err)
{
	uint8_t ip[16];
	if (!mesh_id_valid(what->cluster.s) || !mesh_id_valid(what->node.s))
		return mesh_fail(err, MESH_E_INVALID, "a certificate needs the ids of cluster and node");
	if (what->not_after <= what->not_before)
		return mesh_fail(err, MESH_E_INVALID, "a certificate must end after it begins");
	if (what->addr && *what->addr && inet_pton(AF_INET, what->addr, ip) != 1 &&
	    inet_pton(AF_INET6, what->addr, ip) != 1)
		return mesh_fail(err, MESH_E_INVALID, "'%.64s' is not an IP address", what->addr);
	return 0;
}

int ca_issue(const struct bytes *root_cert, const struct bytes *root_key, const struct bytes *csr,
             const struct ca_issue *what, struct bytes *cert, struct mesh_err *err)
{
	ecc_key pub;
	int rc = check_issue(what, err);
	if (rc)
		return rc;
	struct issue w = { .cluster = what->cluster.s,
		           .role = what->manager ? "swarm-manager" : "swarm-worker",
		           .name = what->node.s,
		           .usage = "serverAuth,clientAuth",
		           .not_before = what->not_before,
		           .not_after = what->not_after };
	strs_add(&w.names, w.name);
	strs_add(&w.names, w.role);
	if (what->addr && *what->addr)
		strs_add(&w.names, what->addr);
	rc = wc_ecc_init(&pub);
	if (rc) {
		rc = crypto_fail(err, rc, "public key");
	} else {
		rc = csr_public_key(csr, &pub, err);
		if (!rc)
			rc = issue_sign(root_cert, root_key, &pub, &w, cert, err);
		wc_ecc_free(&pub);
	}
	strs_clear(&w.names);
	crypto_trim();
	return rc;
}
