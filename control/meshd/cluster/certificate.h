/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: renews this node's certificate and follows the roots that it trusts. */
#pragma once

#include "control/meshd/node/meshd.h"

/* Starts or restarts the timer that renews the certificate. */
void certificate_watch(struct meshd *m);
void certificate_unwatch(struct meshd *m);
/* Signs a certificate for this node with the cluster's key; managers only. */
[[nodiscard]] int certificate_issue(struct meshd *m, const struct md_cluster *c, bool manager, struct bytes *key,
                                    struct bytes *cert, struct mesh_err *err);
/* Trusts these roots from now on, and renews the certificate if the first of them did not issue it. */
void certificate_follow(struct meshd *m, const struct bytes *roots);
/*
 * The same for a manager, which signs its new certificate itself. It also replaces an expired one, which no other node would accept.
 * True: the identity changed and must be saved.
 */
bool certificate_follow_store(struct meshd *m, const struct md_cluster *c);
