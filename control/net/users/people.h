/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   who may use the API from other machines. The cluster object has each person's public key, so a certificate
 *         ends everywhere when its entry is removed or gets another key.
 * Names:  a person's certificate has O = cluster id, OU = "mesh-person", CN = name. That is no role of a node, so
 *         connections between nodes refuse it.
 * Errors: MESH_E_INVALID for a bad name, key or time; MESH_E_FORBIDDEN with the reason why somebody is not let in.
 */
#ifndef CONTROL_NET_USERS_PEOPLE_H
#define CONTROL_NET_USERS_PEOPLE_H

#include "base/err.h"
#include "control/model/model.h"

#define PERSON_NAME_MAX 64
#define PERSON_DEFAULT_NS (90 * 24 * 3600 * 1000000000LL)

struct person_request {
	const char *name;
	bool read_only;
	int64_t valid_ns;        /* 0: PERSON_DEFAULT_NS */
	const struct bytes *key; /* public key of the curve P-256, SubjectPublicKeyInfo */
};
/* Enters the person in c, or replaces the entry of that name, and signs a certificate (DER). */
int people_add(struct md_cluster *c, const struct person_request *r, int64_t now_ns, struct bytes *cert,
               int64_t *expires_at, struct mesh_err *err) MESH_MUST_CHECK;
/* False: there is nobody of that name. */
bool people_remove(struct md_cluster *c, const char *name);
/* Whose certificate is this? *out is borrowed from c. */
int people_find(const struct md_cluster *c, const void *cert, size_t n, int64_t now_ns, const struct md_person **out,
                struct mesh_err *err) MESH_MUST_CHECK;

#endif
