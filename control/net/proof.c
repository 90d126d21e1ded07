/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/proof.h"

#include "base/core/mem.h"
#include "control/net/ca.h"

void proof_put(struct buf *out, const struct bytes *cert, const uint8_t signature[ECDSA_BYTES])
{
	struct x509_info info;
	uint8_t issuer[ECDSA_BYTES];
	if (x509_parse(cert->p, cert->n, &info, NULL))
		info = (struct x509_info){ 0 };
	ecdsa_from_der(info.signature.p, info.signature.n, issuer);
	buf_put(out, signature, ECDSA_BYTES);
	buf_put(out, issuer, ECDSA_BYTES);
	buf_put(out, info.o, MESH_ID_LEN);
	buf_put_u16(out, (uint16_t)info.body.n);
	buf_put(out, info.body.p, info.body.n);
}

struct proof proof_get(struct rd *r)
{
	struct proof p = { 0 };
	p.signature = rd_bytes(r, ECDSA_BYTES);
	p.issuer_signature = rd_bytes(r, ECDSA_BYTES);
	const uint8_t *cluster = rd_bytes(r, MESH_ID_LEN);
	if (cluster)
		memcpy(p.cluster.s, cluster, MESH_ID_LEN);
	p.body.n = rd_u16(r);
	p.body.p = rd_bytes(r, p.body.n);
	return p;
}

bool proof_key_of(const void *cert, size_t n, uint8_t point[ECDSA_BYTES])
{
	struct x509_info info;
	if (x509_parse(cert, n, &info, NULL))
		return false;
	ecdsa_from_spki(info.spki.p, info.spki.n, point);
	return true;
}

static bool is_issued(const struct proof *p, const struct bytes *roots)
{
	uint8_t point[ECDSA_BYTES];
	struct bytes root;
	for (size_t i = 0; (root = ca_root_at(roots, i)).n; i++)
		if (proof_key_of(root.p, root.n, point) &&
		    ecdsa_verifies(point, p->body.p, p->body.n, p->issuer_signature))
			return true;
	return false;
}

int proof_certificate(const struct proof *p, const struct net_identity *id, struct buf *cert,
                      uint8_t point[ECDSA_BYTES], struct mesh_err *err)
{
	uint8_t der[ECDSA_DER_MAX];
	struct x509_info info;
	struct net_peer node;
	if (!is_issued(p, net_identity_root(id)))
		return x509_foreign(p->cluster.s, net_identity_self(id)->cluster.s, err);

	x509_assemble(p->body, (struct x509_span){ der, ecdsa_to_der(p->issuer_signature, der) }, cert);
	if (x509_parse(cert->data, cert->len, &info, NULL))
		return mesh_fail(err, MESH_E_TLS, "certificate is malformed");

	/* The root also signs for users, the API and dashboards. */
	int rc = x509_check_subject(&info, net_identity_self(id)->cluster.s, &node, err);
	if (rc)
		return rc;

	ecdsa_from_spki(info.spki.p, info.spki.n, point);
	return 0;
}
