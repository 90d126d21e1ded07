/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/monitor.h"

#include <stdio.h>
#include <sys/random.h>

#include "base/core/mem.h"
#include "base/os/io.h"
#include "control/net/crypto.h"
#include "control/net/tls.h"

#define NONCE_BYTES 16
#define ERRNO_MAX 133

void monitor_init(struct monitor *m, bool server, bool users, const struct bytes *key)
{
	uint8_t nonce[NONCE_BYTES];
	char hex[2 * NONCE_BYTES + 1];
	*m = (struct monitor){ .setup = { .server = server, .users = users } };
	bytes_set(&m->key, key->p, key->n);
	if (server)
		return;
	if (getrandom(nonce, sizeof(nonce), 0) != sizeof(nonce))
		abort();
	snprintf(m->setup.name, sizeof(m->setup.name), "%s.%s", hex_format(nonce, sizeof(nonce), hex),
	         key->n ? TLS_SIGNER_NAME : "invalid");
}

void monitor_fini(struct monitor *m)
{
	crypto_secret_clear(&m->key);
}

static bool has(const struct rd *transcript, const void *p, size_t n)
{
	return n && memmem(transcript->p, rd_left(transcript), p, n);
}

static bool is_of_a_signer(const struct rd *transcript)
{
	return has(transcript, TLS_SIGNER_NAME, strlen(TLS_SIGNER_NAME));
}

static bool is_of_this_connection(const struct monitor *m, const struct rd *transcript)
{
	if (m->setup.server)
		return has(transcript, m->given, m->given_n) && !is_of_a_signer(transcript);
	return has(transcript, m->setup.name, strlen(m->setup.name));
}

/* What CertificateVerify signs (RFC 8446, 4.4.3). All of meshd's cipher suites use SHA-256. */
static void put_signed(struct buf *out, bool of_server, const struct rd *transcript)
{
	buf_printf(out, "%64sTLS 1.3, %s CertificateVerify", "", of_server ? "server" : "client");
	buf_put_u8(out, 0);
	ecdsa_digest(transcript->p, rd_left(transcript), buf_reserve(out, ECDSA_DIGEST_BYTES));
	out->len += ECDSA_DIGEST_BYTES;
}

static const char *on_sign(struct monitor *m, const struct rd *transcript, struct monitor_event *out)
{
	CLEAN_BUF struct buf text = { 0 };
	uint8_t signature[ECDSA_BYTES];
	if (!m->key.n || (!m->setup.server && !is_of_this_connection(m, transcript)))
		return "it wants a signature for another connection";
	if (m->setup.server && is_of_a_signer(transcript)) {
		if (m->setup.users)
			(void)mesh_fail(&out->err, MESH_E_TLS, "a node has called the port of the API");
		else
			out->kind = MONITOR_SIGNER;
		return NULL;
	}
	put_signed(&text, m->setup.server, transcript);
	if (!ecdsa_sign_bytes(&m->key, text.data, text.len, signature, &out->err))
		m->given_n = ecdsa_to_der(signature, m->given);
	return NULL;
}

static const char *on_ask(const struct monitor *m, struct rd *r, struct monitor_event *out)
{
	const uint8_t *point = rd_bytes(r, ECDSA_BYTES), *name = rd_bytes(r, MONITOR_NAME_BYTES);
	if (!m->setup.users || r->bad || rd_left(r))
		return "it sent a malformed question";
	for (size_t i = 0; i < MONITOR_NAME_BYTES - 1 && name[i]; i++)
		out->name[i] = name[i] > ' ' && name[i] <= '~' && name[i] != '"' ? (char)name[i] : '?';
	out->has_key = true;
	ecdsa_to_spki(point, out->key);
	return NULL;
}

/* The process has verified the signature too, so an honest one reports only a good one. */
static const char *on_done(const struct monitor *m, const struct net_identity *id, struct rd *r,
                           struct monitor_event *out)
{
	CLEAN_BUF struct buf text = { 0 };
	uint8_t point[ECDSA_BYTES];
	/* In the first step of joining no root is known, and the answer is compared with the token. */
	if (id && !net_identity_root(id)->n)
		return NULL;
	if (!rd_left(r))
		return m->setup.server && !m->setup.users ? NULL : "it names nobody";

	const uint8_t *claimed = rd_bytes(r, ECDSA_BYTES);
	struct proof proof = proof_get(r);
	if (r->bad)
		return "it sent a malformed proof";
	memcpy(point, claimed, ECDSA_BYTES);
	if (id && proof_certificate(&proof, id, &out->cert, point, &out->err))
		return NULL;
	put_signed(&text, !m->setup.server, r);
	if (!is_of_this_connection(m, r) || !ecdsa_verifies(point, text.data, text.len, proof.signature))
		return "it sent a forged identity";
	out->has_key = true;
	ecdsa_to_spki(point, out->key);
	return NULL;
}

/* Other codes would be taken for the word of a manager. */
static const char *on_ended(const struct rd *r, struct monitor_event *out)
{
	net_error_decode(r->p, rd_left(r), &out->err);
	if (out->err.code != MESH_E_CLOSED && out->err.code < -ERRNO_MAX)
		out->err.code = MESH_E_TLS;
	out->err.cause = 0;
	return NULL;
}

static const char *on_signer(const struct monitor *m)
{
	bool may_be_invited = !m->setup.server && m->key.n && !m->given_n;
	return may_be_invited ? NULL : "it sent a message out of turn";
}

static const char *fault_of(struct monitor *m, const struct net_identity *id, struct rd *r, struct monitor_event *out)
{
	uint8_t kind = rd_u8(r);
	if (kind < MONITOR_SIGN || kind > MONITOR_SIGNER)
		return "it sent an unknown message";
	if (m->seen & 1u << kind || (kind != MONITOR_ENDED && m->seen >= 1u << MONITOR_DONE))
		return "it sent a message out of turn";
	m->seen |= 1u << kind;
	out->kind = kind;

	switch (kind) {
	case MONITOR_SIGN:
		return on_sign(m, r, out);
	case MONITOR_ASK:
		return on_ask(m, r, out);
	case MONITOR_DONE:
		return on_done(m, id, r, out);
	case MONITOR_SIGNER:
		return on_signer(m);
	default:
		return on_ended(r, out);
	}
}

int monitor_step(struct monitor *m, const struct net_identity *id, const void *p, size_t n, struct monitor_event *out,
                 struct mesh_err *err)
{
	struct rd r = rd_of(p, n);
	*out = (struct monitor_event){ 0 };
	const char *fault = fault_of(m, id, &r, out);
	if (fault || out->err.code)
		buf_fini(&out->cert);
	return fault ? mesh_fail(err, MESH_E_PROTOCOL, "%s", fault) : 0;
}
