/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the flag --encrypt of swarm init and swarm update, and what meshctl shows of the encryption between nodes. */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

/* Returns "auto", "always" or "never", or NULL if the flag is not given. */
const char *encryption_asked(const struct cli *c);
/* Warns if the cluster has another setting than the flag asks for. */
void encryption_warn_if_kept(struct cli *c);
/* Waits until the pairs have followed the flag, and says how they have ended. It returns 1 if one cannot switch. */
[[nodiscard]] int encryption_await(struct cli *c, struct mesh_err *err);

/* These take the answer of /_mesh/encryption, which may be NULL. Is some pair encrypted, or should it be? */
bool encryption_matters(const json_t *status);
/* Returns a node's cell of node ls, such as "all" or "2 of 5, 1 in clear". The caller frees it. */
char *encryption_cell(const json_t *status, const char *node_id);
/* Prints the member Pairs of /_mesh/nodes/{id}, which may be NULL. */
void encryption_print_pairs(const json_t *pairs);
