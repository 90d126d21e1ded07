/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   signs the first flight of TLS in each direction between nodes. The daemon gives wolfSSL only a flight that a
 *         certificate of its cluster has signed; all later records are encrypted with keys that follow from the two
 *         flights. So a replayed preface leads nowhere, and it needs no time or counter. Pure. Internal to control/net.
 * Format: "mesh", u8 kind, u16 length of the rest, a proof (proof.h), the payload. The proof signs the direction, the
 *         kind and the payload; that of the server also the client's signature.
 */
#pragma once

#include "control/net/proof.h"

#define PREFACE_FIRST_BYTE 'm' /* no TLS record begins with it */
#define PREFACE_HEAD_BYTES 7

enum preface_kind {
	PREFACE_FLIGHT = 1,
	PREFACE_REFUSAL, /* from the server; its payload is that of NET_ERROR */
};
/* One end of a connection. */
struct preface {
	bool server;
	uint8_t client_signature[ECDSA_BYTES];
};

/* Puts the head and the proof before the payload in b. */
int preface_wrap(struct preface *p, const struct net_identity *id, enum preface_kind kind, struct buf *b,
                 struct mesh_err *err) MESH_MUST_CHECK;
/*
 * b: all that has come. 1: it now begins with the flight. 0: more must come. MESH_E_PROTOCOL: it is no preface. Other
 * errors: the proof does not hold, or the server has refused.
 */
int preface_unwrap(struct preface *p, const struct net_identity *id, struct buf *b,
                   struct mesh_err *err) MESH_MUST_CHECK;
