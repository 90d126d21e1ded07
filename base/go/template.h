/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the templates of --format and of log tags: Go's (gotmpl.h), with the functions that Docker adds. Pure. */
#pragma once

#include "base/go/gotmpl.h"

/* Runs a template over a value. strict: an absent field is an error, else it gives "<no value>". */
[[nodiscard]] int template_run(const char *text, const json_t *value, bool strict, struct buf *out,
                               struct mesh_err *err);
