/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Prefaces, and messages of mesh-tls. The root is new in each run, so no plain input may prove a node. To get past the
 * signatures, other inputs are signed here: as a certificate, a flight, a refusal or a transcript.
 */
#include <stdlib.h>

#include "base/core/mem.h"
#include "control/net/monitor.h"
#include "control/net/preface.h"
#include "control/net/tls.h"

#define MUST(condition) ((condition) ? (void)0 : abort())

/* The first byte of an input has two bits for the role, and then one of these. */
enum use { PLAIN, CERTIFICATE, FLIGHT, AFTER_FLIGHT, TRANSCRIPT, USES };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct net_identity *id;
static struct bytes root, root_key, cert, key;
static unsigned passed[USES]; /* how many inputs of each use have got past all signatures */

static void make_node(void)
{
	int64_t now = clock_wall_ns();
	const struct ca_issue what = { .cluster = { "ccccccccccccccccccccccccc" },
		                       .node = { "nnnnnnnnnnnnnnnnnnnnnnnnn" },
		                       .not_before = now - NS_PER_SEC,
		                       .not_after = now + 3600 * NS_PER_SEC };
	struct bytes csr = { 0 };
	MUST(!ca_root_make(now, &root, &root_key, NULL) && !ca_csr_make(&key, &csr, NULL));
	MUST(!ca_issue(&root, &root_key, &csr, &what, &cert, NULL) && !net_identity_new(&root, &cert, &key, &id, NULL));
	free(csr.p);
}

static void as_preface(struct preface *p, const uint8_t *data, size_t size)
{
	CLEAN_BUF struct buf b = { 0 };
	struct mesh_err err;
	buf_put(&b, data, size);
	MUST(preface_unwrap(p, id, &b, &err) <= 0);
}

static void as_message(const uint8_t *data, size_t size, bool server, bool users)
{
	struct monitor m;
	struct monitor_event ev;
	struct mesh_err err;
	monitor_init(&m, server, users, &key);
	if (!monitor_step(&m, users ? NULL : id, data, size, &ev, &err)) {
		if (ev.cert.len || (ev.kind == MONITOR_DONE && ev.has_key) || strpbrk(ev.name, "\n\" ") ||
		    strchr(ev.err.msg, '\n') || !monitor_step(&m, users ? NULL : id, data, size, &ev, &err))
			abort();
	}
	monitor_fini(&m);
}

static bool as_certificate(const uint8_t *data, size_t size)
{
	CLEAN_BUF struct buf made = { 0 };
	uint8_t signature[ECDSA_BYTES], point[ECDSA_BYTES];
	struct mesh_err err;
	MUST(!ecdsa_sign_bytes(&root_key, data, size, signature, NULL));

	const struct proof proof = { .issuer_signature = signature, .body = { data, size } };
	if (proof_certificate(&proof, id, &made, point, &err))
		return false;
	MUST(memmem(data, size, "swarm-", 6));
	return true;
}

static void pass_flight(struct preface *from, struct preface *to, const void *data, size_t size)
{
	CLEAN_BUF struct buf b = { 0 };
	buf_put(&b, data, size);
	MUST(!preface_wrap(from, id, &b, NULL) && preface_unwrap(to, id, &b, NULL) == 1);
	MUST(b.len == size && !memcmp(buf_str(&b), data, size));
}

/* The input is each flight of a handshake, or the reason of a refusal. */
static bool as_flight(const uint8_t *data, size_t size, bool refuses)
{
	struct preface client = { 0 }, server = { .server = true };
	CLEAN_BUF struct buf first = { 0 };
	buf_put(&first, data, size);
	buf_puts(&first, TLS_RESPONDER_NAME); /* A client without it is refused. */
	pass_flight(&client, &server, first.data, first.len);

	if (refuses) {
		CLEAN_BUF struct buf b = { 0 };
		struct mesh_err why = MESH_ERR(MESH_E_TLS, "%.*s", (int)size, data);
		preface_refuse(&server, id, &why, &b);
		MUST(preface_unwrap(&client, id, &b, &why) == MESH_E_TLS && !strchr(why.msg, '\n'));
	} else {
		pass_flight(&server, &client, data, size);
		pass_flight(&client, &server, data, size);
		MUST(!preface_check_peer(&server, &cert, NULL));
	}

	preface_fini(&client);
	preface_fini(&server);
	return !refuses;
}

/* The input follows a recorded flight. */
static bool after_flight(const uint8_t *data, size_t size)
{
	struct preface client = { 0 }, server = { .server = true };
	pass_flight(&client, &server, TLS_RESPONDER_NAME, strlen(TLS_RESPONDER_NAME));
	as_preface(&server, data, size);
	preface_fini(&client);
	return server.held;
}

/* The daemon signs the input as a server, and a true client signs it together with that signature. */
static bool as_transcript(const uint8_t *data, size_t size, bool users)
{
	CLEAN_BUF struct buf sign = { 0 };
	CLEAN_BUF struct buf text = { 0 };
	CLEAN_BUF struct buf done = { 0 };
	uint8_t digest[ECDSA_DIGEST_BYTES], signature[ECDSA_BYTES], point[ECDSA_BYTES];
	struct monitor m;
	struct monitor_event ev;
	monitor_init(&m, true, users, &key);
	buf_put_u8(&sign, MONITOR_SIGN);
	buf_put(&sign, data, size);
	MUST(!monitor_step(&m, users ? NULL : id, sign.data, sign.len, &ev, NULL));

	buf_put(&sign, m.given, m.given_n);
	ecdsa_digest(sign.data + 1, sign.len - 1, digest);
	buf_printf(&text, "%64sTLS 1.3, client CertificateVerify%c", "", 0);
	buf_put(&text, digest, sizeof(digest));
	MUST(!ecdsa_sign_bytes(&key, text.data, text.len, signature, NULL) && proof_key_of(cert.p, cert.n, point));

	buf_put_u8(&done, MONITOR_DONE);
	buf_put(&done, point, sizeof(point));
	proof_put(&done, &cert, signature);
	buf_put(&done, sign.data + 1, sign.len - 1);
	bool proved = !monitor_step(&m, users ? NULL : id, done.data, done.len, &ev, NULL) && ev.has_key;
	MUST(proved == !memmem(data, size, TLS_SIGNER_NAME, strlen(TLS_SIGNER_NAME)));

	buf_fini(&ev.cert);
	monitor_fini(&m);
	return proved;
}

static bool run(enum use use, unsigned role, const uint8_t *data, size_t size)
{
	switch (use) {
	case CERTIFICATE:
		return as_certificate(data, size);
	case FLIGHT:
		return as_flight(data, size, role & 1);
	case AFTER_FLIGHT:
		return after_flight(data, size);
	case TRANSCRIPT:
		return as_transcript(data, size, role & 2);
	default:
		as_preface(&(struct preface){ .server = role & 1 }, data, size);
		as_message(data, size, role, role & 2);
		return false;
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (!id)
		make_node();
	if (!size || size > MONITOR_MESSAGE_MAX)
		return 0;

	enum use use = (*data >> 2) % USES;
	passed[use] += run(use, *data & 3, data + 1, size - 1);
	return 0;
}
