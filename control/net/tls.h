/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   one TLS 1.3 session on two byte buffers, without sockets. Received bytes go into in; bytes to send appear in
 *         out.
 * Owner:  the session owns both buffers.
 * Errors: MESH_E_TLS; alerts of the other end are translated to text.
 */
#pragma once

#include "control/net/identity.h"

/* RFC 8446 allows a key of AES-GCM 2^24.5 records. wolfSSL 5.5 does not count them, so tls_write changes the keys. */
#define TLS_RECORDS_PER_KEY (1u << 23)

struct WOLFSSL;
struct WOLFSSL_CTX;
struct tls {
	struct WOLFSSL *ssl;
	struct buf in, out;
	size_t in_off;    /* consumed bytes of in */
	uint32_t records; /* sent with the present key */
	bool plain;       /* there is no session here: tls_read and tls_write pass the bytes on as they are */
};

/*
 * A node that can sign its first flight (preface.h) puts this into the server name of each ClientHello. Machines that
 * join and users do not. monitor.h has the reason.
 */
#define TLS_SIGNER_NAME "signer.mesh.invalid"
/* With this name a client says that it responds to a challenge (preface.h). */
#define TLS_RESPONDER_NAME "responder." TLS_SIGNER_NAME
/* A label of so many hex digits stands before that name, with the time of the call in nanoseconds. */
#define TLS_STAMP_BYTES 16

[[nodiscard]] int tls_init(struct tls *t, struct net_identity *id, bool server, struct mesh_err *err);
/* Sets the algorithms that meshd uses, and a certificate with its key; cert may be empty. */
bool tls_ctx_set(struct WOLFSSL_CTX *ctx, const struct bytes *cert, const struct bytes *key);
/* After tls_ctx_set: prefers AES-GCM if this processor has instructions for it. The context must have no crypto device. */
bool tls_ctx_prefer_aes(struct WOLFSSL_CTX *ctx);
/* For a client: offers an X25519 key share, and this server name unless it is empty. */
[[nodiscard]] int tls_offer(struct tls *t, const char *name, struct mesh_err *err);
/* With a context of the caller's. */
[[nodiscard]] int tls_init_ctx(struct tls *t, struct WOLFSSL_CTX *ctx, struct mesh_err *err);
void tls_fini(struct tls *t);
/* 1: done. 0: needs more bytes. */
[[nodiscard]] int tls_handshake(struct tls *t, struct mesh_err *err);
/* The other end's certificate, DER; empty when it presented none. */
void tls_peer_cert(struct tls *t, struct bytes *out);
/* Number of bytes read; 0: needs more input; MESH_E_CLOSED: the other end has closed the session. */
[[nodiscard]] int tls_read(struct tls *t, uint8_t *p, size_t n, struct mesh_err *err);
/* Encrypts p into out. */
[[nodiscard]] int tls_write(struct tls *t, const uint8_t *p, size_t n, struct mesh_err *err);
/* Writes the closing alert to out. */
void tls_shutdown(struct tls *t);
/* Frees a few MB that make handshakes faster, when no more are expected soon. */
void tls_settle(void);
/* As in "5.7.2". */
const char *tls_library_version(void);
/* Unconsumed bytes of t->in. */
size_t tls_unread(const struct tls *t);
