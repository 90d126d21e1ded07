/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/preface.h"

#include "base/core/mem.h"
#include "control/net/identity.h"

#define MAGIC "mesh"
#define MAGIC_BYTES 4

/* What TLS signs begins with blanks, and a signing request with a sequence of DER. */
static void put_signed(struct buf *out, const struct preface *p, bool of_server, uint8_t kind, const void *payload,
                       size_t n)
{
	buf_puts(out, of_server ? "meshd, server preface" : "meshd, client preface");
	if (of_server)
		buf_put(out, p->client_signature, ECDSA_BYTES);
	buf_put_u8(out, kind);
	buf_put(out, payload, n);
}

int preface_wrap(struct preface *p, const struct net_identity *id, enum preface_kind kind, struct buf *b,
                 struct mesh_err *err)
{
	CLEAN_BUF struct buf text = { 0 };
	CLEAN_BUF struct buf rest = { 0 };
	uint8_t signature[ECDSA_BYTES];
	put_signed(&text, p, p->server, kind, b->data, b->len);
	int rc = ecdsa_sign_bytes(net_identity_key(id), text.data, text.len, signature, err);
	if (rc)
		return rc;
	if (!p->server)
		memcpy(p->client_signature, signature, ECDSA_BYTES);

	proof_put(&rest, net_identity_cert(id), signature);
	buf_put(&rest, b->data, b->len);
	buf_clear(b);
	buf_puts(b, MAGIC);
	buf_put_u8(b, kind);
	buf_put_u16(b, (uint16_t)rest.len); /* it has two certificates at most */
	buf_put(b, rest.data, rest.len);
	return 0;
}

static int check(struct preface *p, const struct net_identity *id, uint8_t kind, const struct proof *proof,
                 const struct rd *payload, struct mesh_err *err)
{
	CLEAN_BUF struct buf cert = { 0 };
	CLEAN_BUF struct buf text = { 0 };
	uint8_t point[ECDSA_BYTES];
	if (p->server)
		memcpy(p->client_signature, proof->signature, ECDSA_BYTES);
	int rc = proof_certificate(proof, id, &cert, point, err);
	if (rc)
		return rc;
	put_signed(&text, p, !p->server, kind, payload->p, rd_left(payload));
	if (!ecdsa_verifies(point, text.data, text.len, proof->signature))
		return mesh_fail(err, MESH_E_TLS, "the other end does not hold the key of its certificate");
	return 0;
}

int preface_unwrap(struct preface *p, const struct net_identity *id, struct buf *b, struct mesh_err *err)
{
	if (b->len && memcmp(b->data, MAGIC, b->len < MAGIC_BYTES ? b->len : MAGIC_BYTES))
		return mesh_fail(err, MESH_E_PROTOCOL, "the other end does not speak TLS");
	if (b->len < PREFACE_HEAD_BYTES)
		return 0;
	struct rd r = rd_of(b->data + MAGIC_BYTES, b->len - MAGIC_BYTES);
	uint8_t kind = rd_u8(&r);
	size_t n = rd_u16(&r);
	if (rd_left(&r) < n)
		return 0;

	r = rd_of(r.p, n);
	struct proof proof = proof_get(&r);
	if (r.bad || (kind != PREFACE_FLIGHT && (kind != PREFACE_REFUSAL || p->server)))
		return mesh_fail(err, MESH_E_PROTOCOL, "the other end does not speak TLS as meshd does");
	int rc = check(p, id, kind, &proof, &r, err);
	if (rc)
		return rc;
	if (kind == PREFACE_REFUSAL) {
		struct mesh_err said;
		net_error_decode(r.p, rd_left(&r), &said);
		return mesh_fail(err, MESH_E_TLS, "refused this node: %s", said.msg);
	}
	buf_consume(b, (size_t)(r.p - b->data));
	return 1;
}
