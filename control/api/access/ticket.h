/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   tickets, with which a user shows a dashboard who it is (docs/internals/dashboard.md). A ticket is
 *         signed with a key that follows from the cluster's root key, and nothing is stored. The API itself takes none.
 * Errors: MESH_E_NOT_FOUND for an unknown user; MESH_E_UNAUTHORIZED with the reason why a ticket is not valid.
 * Pure:   no state.
 */
#pragma once

#include "control/model/objects/common.h"

#define TICKET_DASHBOARD_MAX 280

struct ticket {
	char *dashboard; /* "https://mesh.example.org:8443" */
	char *user;      /* NULL: somebody who can open a manager's socket */
	bool read_only;
	int64_t made_at;
	uint64_t nonce;
};
void ticket_clear(struct ticket *t);
/* The ticket of a read-only user is read-only. The caller frees *out. */
[[nodiscard]] int ticket_sign(const struct md_cluster *c, const struct ticket *t, char **out, struct mesh_err *err);
/* It is valid as long as its user's certificate is. out must be zeroed; clear it also after an error. */
[[nodiscard]] int ticket_check(const struct md_cluster *c, const char *text, int64_t now, struct ticket *out,
                               struct mesh_err *err);
