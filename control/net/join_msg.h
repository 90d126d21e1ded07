/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the bodies of join frames, encoded by their schemas. Pure. NET_JOIN_ROOT is empty, NET_JOIN_ROOT_REPLY is one
 *         certificate (DER), a refusal is NET_ERROR on the request's stream.
 * Errors: MESH_E_PROTOCOL with the reason; the struct is empty then.
 */
#pragma once

#include "base/core/id.h"
#include "base/core/schema.h"

struct ca_csr_msg { /* NET_JOIN_CSR; NET_RENEW_CSR without a token */
	char *token;
	struct bytes csr;
	char *advertise_addr, *data_path_addr; /* may be NULL */
};
struct ca_cert_msg { /* NET_JOIN_CERT */
	node_id node;
	cluster_id cluster;
	bool manager;
	struct bytes root; /* all trusted roots */
	struct bytes cert;
	char *data_path_addr, *seen; /* the manager's own, and the source of the request; both may be NULL */
};
extern const struct schema ca_csr_msg_schema, ca_cert_msg_schema;

#define CA_TOKEN_MAX 127
/* Copies the token with which every NET_JOIN_CSR begins, and reads nothing else. It is empty if there is none. */
void ca_csr_msg_token(const uint8_t *p, size_t n, char token[CA_TOKEN_MAX + 1]);
[[nodiscard]] int ca_csr_msg_decode(struct ca_csr_msg *m, const uint8_t *p, size_t n, bool renew, struct mesh_err *err);
[[nodiscard]] int ca_cert_msg_decode(struct ca_cert_msg *m, const uint8_t *p, size_t n, struct mesh_err *err);
