/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: signs certificates of all kinds with the cluster's root key. Internal to control/net. */
#pragma once

#include "control/net/crypto.h"

/* What a certificate says. All strings are borrowed. */
struct issue {
	const char *cluster, *role, *name; /* O, OU, CN */
	const char *usage;                 /* "serverAuth,clientAuth" */
	struct str_list names;             /* DNS names and addresses of a server */
	int64_t not_before, not_after;
};
[[nodiscard]] int issue_sign(const struct bytes *root_cert, const struct bytes *root_key, ecc_key *pub,
                             const struct issue *what, struct bytes *cert, struct mesh_err *err);
