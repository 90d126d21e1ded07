/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the files of "meshctl swarm" share. */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

extern const struct command swarm_ca;

/* Sends the spec in swarm, an answer of GET /swarm, as an update. rotate: "worker", "manager", "key" or "". */
[[nodiscard]] int swarm_update(struct cli *c, json_t *swarm, const char *rotate, struct mesh_err *err);
