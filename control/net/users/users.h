/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   who may use the API from other machines. The cluster object has each user's public key, so a certificate
 *         ends everywhere when its entry is removed or gets another key.
 * Names:  a user's certificate has O = cluster id, OU = "mesh-person", CN = name. That is no role of a node, so
 *         connections between nodes refuse it.
 * Errors: MESH_E_INVALID for a bad name, key or time; MESH_E_FORBIDDEN with the reason why somebody is not let in.
 */
#pragma once

#include "base/core/err.h"
#include "control/model/objects/cluster.h"

#define USER_NAME_MAX 64
#define USER_DEFAULT_NS (90 * 24 * 3600 * 1000000000LL)

struct user_request {
	const char *name;
	bool read_only;
	int64_t valid_ns;        /* 0: USER_DEFAULT_NS */
	const struct bytes *key; /* public key of the curve P-256, SubjectPublicKeyInfo */
};
/* Enters the user in c, or replaces the entry of that name, and signs a certificate (DER). */
[[nodiscard]] int users_add(struct md_cluster *c, const struct user_request *r, int64_t now_ns, struct bytes *cert,
                            int64_t *expires_at, struct mesh_err *err);
/* False: there is nobody of that name. */
bool users_remove(struct md_cluster *c, const char *name);
/* Whose key is this? name: of the user that its certificate names, or ""; it is only for the error. *out is borrowed from c. */
[[nodiscard]] int users_find(const struct md_cluster *c, const struct bytes *key, const char *name, int64_t now_ns,
                             const struct md_user **out, struct mesh_err *err);
/* Signs a certificate for a year, for the server of a dashboard with these names. The caller frees *pem. */
[[nodiscard]] int users_dashboard_cert(const struct md_cluster *c, const struct bytes *key,
                                       const struct str_list *names, int64_t now_ns, char **pem, struct mesh_err *err);
