/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   signs the flights of the TLS handshake between nodes. The daemon gives wolfSSL only a flight that a node of its
 *         cluster has signed; later records are encrypted with keys that follow from these. Pure. Internal to control/net.
 * Format: "mesh", u8 kind, u16 length of the rest, a proof (proof.h), the payload. A response has only a signature in
 *         place of the proof. A signature covers the direction, the kind, the payload and the signature before it.
 * Replay: the client's first flight can be recorded. Its response signs the server's signature, which is never the same,
 *         so a recording brings no other byte to wolfSSL. That needs no time, counter or further round trip.
 */
#pragma once

#include "control/net/proof.h"
#include "control/net/tls.h"

#define PREFACE_FIRST_BYTE 'm' /* no TLS record begins with it */
#define PREFACE_HEAD_BYTES 7
/* A server sends this head alone to a node that has begun with plain TLS. That node then begins again, with a preface. */
#define PREFACE_INVITATION "mesh\0\0\0"

enum preface_kind {
	PREFACE_FLIGHT = 1, /* the client's first flight */
	PREFACE_REFUSAL,    /* from the server; its payload is that of NET_ERROR */
	PREFACE_CHALLENGE,  /* the server's flight, which asks for a response */
	PREFACE_RESPONSE,   /* the client's second flight */
};
/* One end of a connection. All but server is zero at first. */
struct preface {
	bool server;
	bool sent;     /* this end has signed a flight */
	bool held;     /* the other end's proof has held, and peer_key is its key */
	bool response; /* the client has yet to respond */
	uint8_t peer_key[ECDSA_BYTES];
	uint8_t last_signature[ECDSA_BYTES];
	uint8_t stamp[TLS_STAMP_BYTES]; /* the signed time of the client's first flight; zeros: it has none */
	struct bytes key; /* the first flight was signed with it; the identity may be renewed before the response */
};
void preface_fini(struct preface *p);

/* Puts a head and a signature before the flight in b, unless this end has signed all that it must. */
[[nodiscard]] int preface_wrap(struct preface *p, const struct net_identity *id, struct buf *b, struct mesh_err *err);
/* Replaces b with a server's signed refusal; with nothing if it cannot sign. */
void preface_refuse(struct preface *p, const struct net_identity *id, const struct mesh_err *why, struct buf *b);
/*
 * b: all that has come. 1: it is now for TLS. 0: more must come. MESH_E_PROTOCOL: it is no preface. MESH_E_VERSION: the
 * other end is too old to know challenges. Other errors: the proof does not hold, or the server has refused.
 */
[[nodiscard]] int preface_unwrap(struct preface *p, const struct net_identity *id, struct buf *b, struct mesh_err *err);
/* For two flights that one key has signed: is a, which has arrived after b, the later call? A recording is not. */
bool preface_is_later(const struct preface *a, const struct preface *b);
/* Fails unless the certificate that TLS has shown has the key of the proof. */
[[nodiscard]] int preface_check_peer(const struct preface *p, const struct bytes *cert, struct mesh_err *err);
