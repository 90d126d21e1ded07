/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/join_msg.h"

#include <string.h>

#include "control/net/x509.h"

#define MSG_MAX_BYTES (48u << 10)
#define TOKEN_MAX 256
#define TOKEN_FIELD (1 << 3 | 2) /* the tag 1, with a length */
#define CSR_MAX_BYTES 2048
#define ADDR_MAX 255
#define ROOTS_MAX_BYTES (4 * X509_MAX_BYTES)

#define T ca_csr_msg
SCHEMA(SF(1, STR, "Token", token, SCH_SECRET),
       SF(2, BYTES, "CSR", csr, 0),
       SF(3, STR, "AdvertiseAddr", advertise_addr, 0),
       SF(4, STR, "DataPathAddr", data_path_addr, 0));
#undef T

#define T ca_cert_msg
SCHEMA(SF(1, ID, "NodeID", node, 0),
       SF(2, ID, "ClusterID", cluster, 0),
       SF(3, BOOL, "Manager", manager, 0),
       SF(4, BYTES, "Root", root, 0),
       SF(5, BYTES, "Certificate", cert, 0),
       SF(6, STR, "DataPathAddr", data_path_addr, 0),
       SF(7, STR, "Seen", seen, 0));
#undef T

static bool too_long(const char *s, size_t max)
{
	return s && strnlen(s, max + 1) > max;
}

static const char *csr_fault(const struct ca_csr_msg *m, bool renew)
{
	if (!m->csr.n || m->csr.n > CSR_MAX_BYTES)
		return "signing request missing or too long";
	if (too_long(m->token, TOKEN_MAX))
		return "token too long";
	if (renew && m->token)
		return "a token where none belongs";
	if (too_long(m->advertise_addr, ADDR_MAX) || too_long(m->data_path_addr, ADDR_MAX))
		return "address too long";
	return NULL;
}

static const char *cert_fault(const struct ca_cert_msg *m)
{
	if (!mesh_id_valid(m->node.s) || !mesh_id_valid(m->cluster.s))
		return "ids missing";
	if (!m->cert.n || m->cert.n > X509_MAX_BYTES)
		return "certificate missing or too long";
	if (!m->root.n || m->root.n > ROOTS_MAX_BYTES)
		return "root certificate missing or too long";
	return NULL;
}

static int finish(const struct schema *s, void *m, const char *fault, const char *what, struct mesh_err *err)
{
	if (!fault)
		return 0;
	sch_clear(s, m);
	return mesh_fail(err, MESH_E_PROTOCOL, "malformed %s: %s", what, fault);
}

void ca_csr_msg_token(const uint8_t *p, size_t n, char token[CA_TOKEN_MAX + 1])
{
	size_t len = n >= 2 && p[0] == TOKEN_FIELD && p[1] <= CA_TOKEN_MAX && p[1] <= n - 2 ? p[1] : 0;
	memset(token, 0, CA_TOKEN_MAX + 1);
	if (len)
		memcpy(token, p + 2, len);
}

int ca_csr_msg_decode(struct ca_csr_msg *m, const uint8_t *p, size_t n, bool renew, struct mesh_err *err)
{
	*m = (struct ca_csr_msg){ 0 };
	const char *fault = n > MSG_MAX_BYTES ? "too long" : NULL;
	if (!fault)
		fault = sch_decode(&ca_csr_msg_schema, m, p, n) ? "not decodable" : csr_fault(m, renew);
	return finish(&ca_csr_msg_schema, m, fault, "join request", err);
}

int ca_cert_msg_decode(struct ca_cert_msg *m, const uint8_t *p, size_t n, struct mesh_err *err)
{
	*m = (struct ca_cert_msg){ 0 };
	const char *fault = n > MSG_MAX_BYTES ? "too long" : NULL;
	if (!fault)
		fault = sch_decode(&ca_cert_msg_schema, m, p, n) ? "not decodable" : cert_fault(m);
	return finish(&ca_cert_msg_schema, m, fault, "answer to the join request", err);
}
