/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   judges the messages of mesh-tls, the confined process that has one connection (confined/process.h). Anybody may
 *         have taken that process over. It has no private key: the daemon signs once for it, and checks the other end's
 *         signature itself. The daemon only hashes and searches the handshake's transcript. Pure. Internal to control/net.
 * Fresh:  a transcript counts only if it has what the daemon chose for this connection: as a server its signature, as a
 *         client its random server name.
 * Signer: a node that signs prefaces needs mesh-tls only for a second call, and its server name then ends with
 *         TLS_SIGNER_NAME. As a server the daemon neither signs nor accepts such a transcript. So nothing that it signs for
 *         mesh-tls is of use against another such node.
 */
#pragma once

#include "control/net/proof.h"

#define MONITOR_TRANSCRIPT_MAX (32u << 10)
#define MONITOR_MESSAGE_MAX (1 + 1 + ECDSA_BYTES + PROOF_MAX_BYTES + MONITOR_TRANSCRIPT_MAX)
#define MONITOR_NAME_BYTES 65

/* The first byte of a message from the process. It may send each once. */
enum monitor_kind {
	MONITOR_SIGN = 1, /* the transcript. The answer is a signature in DER */
	MONITOR_ASK,   /* a key, and the name in a user's certificate (65 bytes). The answer is 1 if it is a user's */
	MONITOR_DONE,  /* nothing if the other end has no certificate; else its key, its proof and the transcript */
	MONITOR_ENDED, /* as NET_ERROR */
	MONITOR_SIGNER, /* nothing: the server has sent PREFACE_INVITATION. As an event also: the client signs prefaces */
};
/* The daemon's first message. The certificate follows, if there is one. */
struct monitor_setup {
	bool server, users;
	char name[MONITOR_NAME_BYTES]; /* a client's server name */
};

struct monitor {
	struct monitor_setup setup;
	struct bytes key;
	uint8_t given[ECDSA_DER_MAX]; /* the daemon's signature */
	size_t given_n;
	unsigned seen; /* a bit for each kind */
};
/* key: copied; empty for a client without a certificate. */
void monitor_init(struct monitor *m, bool server, bool users, const struct bytes *key);
void monitor_fini(struct monitor *m);

struct monitor_event {
	enum monitor_kind kind;
	bool has_key; /* ASK: always. DONE: the other end has proved that it has this key */
	uint8_t key[ECDSA_SPKI_BYTES];
	char name[MONITOR_NAME_BYTES]; /* ASK: printable, and not proved */
	struct buf cert;     /* DONE between nodes: of a trusted root; empty: there is none. The caller frees it */
	struct mesh_err err; /* SIGN and DONE: why the connection is refused. ENDED: why it has ended */
};
/*
 * id: whose roots count; NULL for users. After SIGN without an error, the answer is m->given. MESH_E_PROTOCOL: no honest
 * process sends this message.
 */
[[nodiscard]] int monitor_step(struct monitor *m, const struct net_identity *id, const void *p, size_t n,
                               struct monitor_event *out, struct mesh_err *err);
