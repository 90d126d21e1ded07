/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/preface.h"

#include "base/core/mem.h"
#include "control/model/wire/too_old.h"
#include "control/net/crypto.h"

#define MAGIC "mesh"
#define MAGIC_BYTES 4

void preface_fini(struct preface *p)
{
	crypto_secret_clear(&p->key);
	*p = (struct preface){ 0 };
}

/* What TLS signs begins with blanks, and a signing request with a sequence of DER. */
static void put_signed(struct buf *out, const struct preface *p, bool of_server, uint8_t kind, const struct rd *payload)
{
	if (of_server || kind == PREFACE_RESPONSE) {
		buf_puts(out, of_server ? "meshd, server preface" : "meshd, client response");
		buf_put(out, p->last_signature, ECDSA_BYTES);
	} else {
		buf_puts(out, "meshd, client preface");
	}
	buf_put_u8(out, kind);
	buf_put(out, payload->p, rd_left(payload));
}

/* ---- sending ---- */

static int wrap(struct preface *p, const struct net_identity *id, enum preface_kind kind, struct buf *b,
                struct mesh_err *err)
{
	CLEAN_BUF struct buf text = { 0 };
	CLEAN_BUF struct buf rest = { 0 };
	const struct rd payload = rd_of(buf_str(b), b->len);

	if (!p->sent)
		bytes_set(&p->key, net_identity_key(id)->p, net_identity_key(id)->n);
	p->sent = true;
	put_signed(&text, p, p->server, kind, &payload);
	int rc = ecdsa_sign_bytes(&p->key, text.data, text.len, p->last_signature, err);
	if (rc)
		return rc;

	if (kind == PREFACE_RESPONSE)
		buf_put(&rest, p->last_signature, ECDSA_BYTES);
	else
		proof_put(&rest, net_identity_cert(id), p->last_signature);
	buf_put(&rest, b->data, b->len);

	buf_clear(b);
	buf_puts(b, MAGIC);
	buf_put_u8(b, kind);
	buf_put_u16(b, (uint16_t)rest.len); /* it has two certificates at most */
	buf_put(b, rest.data, rest.len);
	return 0;
}

int preface_wrap(struct preface *p, const struct net_identity *id, struct buf *b, struct mesh_err *err)
{
	if (!p->sent)
		return wrap(p, id, p->server ? PREFACE_CHALLENGE : PREFACE_FLIGHT, b, err);
	if (p->server || !p->response)
		return 0;

	p->response = false;
	return wrap(p, id, PREFACE_RESPONSE, b, err);
}

void preface_refuse(struct preface *p, const struct net_identity *id, const struct mesh_err *why, struct buf *b)
{
	buf_clear(b);
	net_error_encode(b, why);
	if (wrap(p, id, PREFACE_REFUSAL, b, NULL))
		buf_clear(b);
}

/* ---- receiving ---- */

static bool is_expected(const struct preface *p, uint8_t kind)
{
	if (!p->server)
		return kind == PREFACE_FLIGHT || kind == PREFACE_CHALLENGE || kind == PREFACE_REFUSAL;
	return kind == (p->response ? PREFACE_RESPONSE : PREFACE_FLIGHT);
}

static int fail_unsigned(struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_PROTOCOL, "the other end has not signed what follows its first flight");
}

/* Reads up to the payload, and checks its signature. */
static int check(struct preface *p, const struct net_identity *id, uint8_t kind, struct rd *r, struct mesh_err *err)
{
	CLEAN_BUF struct buf cert = { 0 };
	CLEAN_BUF struct buf text = { 0 };
	struct proof proof = { 0 };

	if (kind == PREFACE_RESPONSE)
		proof.signature = rd_bytes(r, ECDSA_BYTES);
	else
		proof = proof_get(r);
	if (r->bad || !is_expected(p, kind))
		return mesh_fail(err, MESH_E_PROTOCOL, "the other end does not speak TLS as meshd does");

	put_signed(&text, p, !p->server, kind, r);
	memcpy(p->last_signature, proof.signature, ECDSA_BYTES);
	if (kind != PREFACE_RESPONSE) {
		int rc = proof_certificate(&proof, id, &cert, p->peer_key, err);
		if (rc)
			return rc;
	}

	if (!ecdsa_verifies(p->peer_key, text.data, text.len, proof.signature))
		return mesh_fail(err, MESH_E_TLS, "the other end does not hold the key of its certificate");
	return 0;
}

/* Returns whether the client says that it responds to a challenge. */
static bool read_server_name(struct preface *p, const struct rd *flight)
{
	const uint8_t *name = memmem(flight->p, rd_left(flight), TLS_RESPONDER_NAME, strlen(TLS_RESPONDER_NAME));

	if (name && name - flight->p > TLS_STAMP_BYTES && name[-1] == '.')
		memcpy(p->stamp, name - 1 - TLS_STAMP_BYTES, TLS_STAMP_BYTES);
	return name;
}

int preface_unwrap(struct preface *p, const struct net_identity *id, struct buf *b, struct mesh_err *err)
{
	if (p->held && !p->response)
		return 1;
	if (b->len && memcmp(b->data, MAGIC, b->len < MAGIC_BYTES ? b->len : MAGIC_BYTES))
		return p->held ? fail_unsigned(err)
		               : mesh_fail(err, MESH_E_PROTOCOL, "the other end does not speak TLS");
	if (b->len < PREFACE_HEAD_BYTES)
		return 0;

	struct rd r = rd_of(b->data + MAGIC_BYTES, b->len - MAGIC_BYTES);
	uint8_t kind = rd_u8(&r);
	size_t n = rd_u16(&r);
	if (rd_left(&r) < n)
		return 0;
	if (rd_left(&r) > n && !p->held)
		return fail_unsigned(err);

	r = rd_of(r.p, n);
	int rc = check(p, id, kind, &r, err);
	if (rc)
		return rc;
	if (kind == PREFACE_REFUSAL) {
		struct mesh_err said;
		net_error_decode(r.p, rd_left(&r), &said);
		return mesh_fail(err, MESH_E_TLS, "refused this node: %s", said.msg);
	}

	if (kind == PREFACE_FLIGHT && !p->server)
		return too_old_fail(err, "the node that was called", NULL);
	if (kind == PREFACE_FLIGHT && !read_server_name(p, &r))
		return too_old_fail(err, "the calling node", NULL);

	p->response = kind != PREFACE_RESPONSE;
	p->held = true;
	buf_consume(b, (size_t)(r.p - b->data));
	return 1;
}

bool preface_is_later(const struct preface *a, const struct preface *b)
{
	return memcmp(a->stamp, b->stamp, TLS_STAMP_BYTES) > 0;
}

int preface_check_peer(const struct preface *p, const struct bytes *cert, struct mesh_err *err)
{
	uint8_t key[ECDSA_BYTES];
	if (!proof_key_of(cert->p, cert->n, key) || memcmp(key, p->peer_key, ECDSA_BYTES))
		return mesh_fail(err, MESH_E_TLS, "the other end has shown another key in TLS than in its preface");
	return 0;
}
