/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: refuses fields of POST /containers/create that cannot be honoured, warns of ignored ones. Pure. */
#pragma once

#include <jansson.h>

#include "base/core/schema.h"

/* Every member with a value is either supported, refused, or named in warnings. */
[[nodiscard]] int run_refuse(const json_t *cfg, struct str_list *warnings, struct mesh_err *err);
/* Is this member of HostConfig supported? */
bool run_host_known(const char *key);
