/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: connects to the published ports before and after an adoption (plan/probes.h). Blocks. */
#pragma once

#include "cli/adopt/hosts.h"

/* Adds to the plan which ports are open now. */
[[nodiscard]] int ports_describe(struct adoption *a, struct mesh_err *err);
/* Records which are open now. */
[[nodiscard]] int ports_record(struct adoption *a, struct mesh_err *err);
/* Compares them with the record, if there is one. It stays while they differ: the plan then has ChangedPorts, and this fails. */
[[nodiscard]] int ports_compare(struct adoption *a, struct mesh_err *err);
