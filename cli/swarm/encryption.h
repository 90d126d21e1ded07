/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the flag --encrypt of swarm init and swarm update, and what meshctl shows of the encryption between nodes. */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

/* Returns "auto", "always" or "never", or NULL if the flag is not given. */
const char *encryption_asked(const struct cli *c);
/* Warns if the cluster has another setting than the flag asks for. */
void encryption_warn_if_kept(struct cli *c);
