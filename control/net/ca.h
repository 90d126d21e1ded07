/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    the cluster's certificate authority, node identities and join tokens. No folder but control/net includes
 *          wolfSSL.
 * Names:   a node certificate has O = cluster id, OU = "swarm-manager" | "swarm-worker", CN = node id, as swarmkit's
 *          do; keys are P-256.
 * Token:   "SWMTKN-1-<50 base36: sha256 of the root certificate>-<25 base36 secret>".
 * Root:    while the root is rotated, a parameter for the root holds several certificates, one after the other. The
 *          first one signs, and tokens have its digest; all are trusted.
 * Secrets: private keys are wiped when freed and never logged.
 */
#pragma once

#include "base/core/buf.h"
#include "base/os/clock.h"
#include "base/core/id.h"
#include "base/core/schema.h"
#include "control/net/net.h"

/* Creates a root certificate: self-signed, P-256, 20 years, CN "swarm-ca". Both DER; *key SEC1. */
[[nodiscard]] int ca_root_make(int64_t now_ns, struct bytes *cert, struct bytes *key, struct mesh_err *err);
/* PEM text of one or more concatenated DER certificates; caller frees. */
char *ca_pem_of(const struct bytes *der);
/* The root at index i, borrowed; empty if there are fewer. */
struct bytes ca_root_at(const struct bytes *roots, size_t i);
/*
 * Converts an operator's root certificate and key from PEM to DER and SEC1. MESH_E_INVALID: not exactly one certificate, not of a CA,
 * expires within a year, or the key does not match or is not of the curve P-256.
 */
[[nodiscard]] int ca_root_read(const char *cert_pem, const char *key_pem, int64_t now_ns, struct bytes *cert,
                               struct bytes *key, struct mesh_err *err);
/* Issuer subject and public key of a certificate, DER, as the API shows them in TLSInfo. */
[[nodiscard]] int ca_tls_info(const struct bytes *cert, struct bytes *subject, struct bytes *public_key);

void ca_token_make(const struct bytes *root_cert, struct mesh_rng *rng, char out[128]);
/* MESH_E_INVALID "invalid join token: ..." names what is wrong with its form. */
[[nodiscard]] int ca_token_check_form(const char *token, struct mesh_err *err);
/* Does the token have this root's digest? Constant time. */
bool ca_token_pins(const char *token, const struct bytes *root_cert);
/* Compares in constant time. Invalid tokens are never equal. */
bool ca_token_equal(const char *a, const char *b);

/* A new key and a signing request for it. */
[[nodiscard]] int ca_csr_make(struct bytes *key, struct bytes *csr, struct mesh_err *err);
/* Certificates are valid from this long before their signing, for nodes whose clocks are slow. */
#define CA_EARLY_NS (3600 * NS_PER_SEC)
/* When a certificate is renewed: half of its life is over then. */
static inline int64_t ca_renew_at(int64_t not_before, int64_t not_after)
{
	int64_t issued = not_before + CA_EARLY_NS;
	return issued + (not_after - issued) / 2;
}
/*
 * The end of a certificate that replaces one which has not begun. The issuer's clock may be the wrong one, so the new
 * certificate does not end before the old one.
 */
static inline int64_t ca_not_after(const struct net_peer *old, int64_t now, int64_t life)
{
	return old && now < old->not_before && old->not_after > now + life ? old->not_after : now + life;
}
struct ca_issue {
	cluster_id cluster;
	node_id node;
	bool manager;
	const char *addr; /* IP for the subject alternative name, may be NULL */
	int64_t not_before, not_after;
};
/* Checks that the sender of the request has its key, then signs. cert: DER. */
[[nodiscard]] int ca_issue(const struct bytes *root_cert, const struct bytes *root_key, const struct bytes *csr,
                           const struct ca_issue *what, struct bytes *cert, struct mesh_err *err);

/* A node's identity: root, certificate, key; for net_listen and net_connect, which take references. */
[[nodiscard]] int net_identity_new(const struct bytes *root_cert, const struct bytes *cert, const struct bytes *key,
                                   struct net_identity **out, struct mesh_err *err);
/* For the first step of joining: no certificate, and accepts any certificate of the other end. */
struct net_identity *net_identity_anonymous(void);
void net_identity_free(struct net_identity *id);
/* Takes a reference; net_identity_free drops one. */
struct net_identity *net_identity_ref(struct net_identity *id);
/* For the second step of joining: no certificate, and the other end must have one of this root. */
[[nodiscard]] int net_identity_pinned(const struct bytes *root_cert, struct net_identity **out, struct mesh_err *err);
/* For a renewed certificate: new connections use it. On failure nothing changes. */
[[nodiscard]] int net_identity_replace(struct net_identity *id, const struct bytes *root_cert, const struct bytes *cert,
                                       const struct bytes *key, struct mesh_err *err);
const struct net_peer *net_identity_self(const struct net_identity *id);
/* From now on listeners accept a certificate that has not begun, for its renewal only. */
void net_identity_renew_early(struct net_identity *id);
bool net_identity_renews_early(const struct net_identity *id);
/* Changes the trusted roots and keeps the certificate, which must be from one of them. */
[[nodiscard]] int net_identity_trust(struct net_identity *id, const struct bytes *roots, struct mesh_err *err);
/* Copies certificate, key and roots of another identity into id. */
[[nodiscard]] int net_identity_become(struct net_identity *id, const struct net_identity *other, struct mesh_err *err);
/* The root that issued the certificate, borrowed. */
struct bytes net_identity_issuer(const struct net_identity *id);
/*
 * Files: dir/root.crt, dir/node.crt, dir/node.key (PEM, 0600), written atomically. load reads only node.key, which has
 * key, certificate and root together, so that a crash cannot mix two generations. The other two are copies for users
 * and tools. load: -ENOENT if there is none. An expired certificate loads.
 */
[[nodiscard]] int net_identity_save(const struct net_identity *id, const char *dir, struct mesh_err *err);
[[nodiscard]] int net_identity_load(const char *dir, struct net_identity **out, struct mesh_err *err);
/* The text of node.key, and the identity from it. The text has the private key: wipe it. */
void net_identity_encode(const struct net_identity *id, struct bytes *out);
[[nodiscard]] int net_identity_decode(const struct bytes *text, struct net_identity **out, struct mesh_err *err);
/* DER, borrowed. */
const struct bytes *net_identity_root(const struct net_identity *id);

/* ---- joining ---- */

struct ca_joined {
	node_id node;
	cluster_id cluster;
	bool manager;
	struct net_identity *identity; /* a reference, owned by the receiver */
	/* The address that a manager saw, if that was called at its data path address and takes workers behind NAT. */
	char seen[64];
};
/* Exactly once, never before ca_join returns. joined is NULL when code is not 0; err then has the server's reason. */
typedef void (*ca_join_cb)(void *arg, int code, const struct ca_joined *joined, const struct mesh_err *err);
/* Where other nodes find the one that joins: by connections, and by tunnels. Both may be NULL. */
struct ca_found_at {
	const char *advertise, *data_path;
};
/*
 * Client side of joining: fetches the root certificate over an unverified connection, compares it with the token's
 * digest, connects again trusting only that root, sends token and CSR, and receives the certificate. 20 s in all.
 */
void ca_join(uv_loop_t *loop, const char *addr, const char *token, const struct ca_found_at *self, ca_join_cb cb,
             void *arg);
/*
 * Renews id's certificate over an authenticated connection. The node may get another role: net_identity_self,
 * joined->manager.
 */
void ca_renew(uv_loop_t *loop, struct net_identity *id, const char *addr, ca_join_cb cb, void *arg);

/*
 * Server side, implemented by the manager. decide gets a valid token (join) or the peer (renewal), and chooses the
 * new node's id and role. It answers later, by ca_join_answer: the node must be in the store before its certificate is
 * sent.
 */
struct ca_join_request {
	const char *token;           /* NULL when renewing */
	const struct net_peer *peer; /* when renewing */
	const char *remote_addr;     /* of the connection */
	struct ca_found_at self;     /* as requested, may be empty */
	const struct bytes *csr;
};
struct ca_join_pending; /* an open request; answered exactly once */
struct ca_server_ops {
	void (*root)(void *arg, struct bytes *out); /* copy of the root certificate */
	/* Refuses a token that is not valid. Only after this is the rest of a stranger's request decoded. */
	int (*check_token)(void *arg, const char *token, struct mesh_err *err);
	void (*decide)(void *arg, const struct ca_join_request *r, struct ca_join_pending *p);
	/* Nullable. The manager's data path address, borrowed. */
	const char *(*data_path)(void *arg);
};
/* cert: DER from ca_issue. A refusal is code + err; the client gets the text unchanged. */
void ca_join_answer(struct ca_join_pending *p, int code, const struct ca_issue *what, const struct bytes *cert,
                    const struct mesh_err *err);
/*
 * ca_server_conn_ops: what net_accept_fn returns for an anonymous peer, with a new conn_arg for each connection.
 * ca_server_renew_frame handles NET_RENEW_CSR frames. Open requests may be answered after ca_server_free.
 */
struct ca_server;
struct ca_server *ca_server_new(const struct ca_server_ops *ops, void *arg);
void ca_server_free(struct ca_server *s);
const struct net_conn_ops *ca_server_conn_ops(struct ca_server *s, void **conn_arg);
void ca_server_renew_frame(struct ca_server *s, struct net_conn *c, uint32_t stream, const uint8_t *p, size_t n);
