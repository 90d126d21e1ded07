/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: connects to the published ports before and after an adoption (plan/probes.h). Blocks. */
#pragma once

#include "cli/adopt/hosts.h"

/* Adds to the plan which ports are open now. */
int ports_describe(struct adoption *a, struct mesh_err *err) MESH_MUST_CHECK;
/* Records which are open now. */
int ports_record(struct adoption *a, struct mesh_err *err) MESH_MUST_CHECK;
/* Compares them with the record, if there is one. It stays while they differ: the plan then has ChangedPorts, and this fails. */
int ports_compare(struct adoption *a, struct mesh_err *err) MESH_MUST_CHECK;
