/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: creates the plan's objects in meshd, or in the trial daemon. What exists stays as it is. Blocks. */
#pragma once

#include "cli/adopt/hosts.h"

/* Has a task of the swarm give out the secrets, and keeps them in the memory of its machine. */
[[nodiscard]] int secrets_read(struct adoption *a, struct mesh_err *err);
[[nodiscard]] int secrets_remove_reader(struct adoption *a, struct mesh_err *err);
/* Fills a->secrets from there. */
[[nodiscard]] int secrets_fetch(struct adoption *a, struct mesh_err *err);

/* The config-only networks of one machine. */
[[nodiscard]] int objects_create_local(struct host *h, struct cli *c, struct mesh_err *err);
/* Networks, secrets, configs and services. A service that is refused keeps no other from being created. */
[[nodiscard]] int objects_create(struct adoption *a, struct cli *c, struct mesh_err *err);
/* Removes the constraints that were only for the first start. */
[[nodiscard]] int objects_unpin(struct adoption *a, struct cli *c, struct mesh_err *err);
