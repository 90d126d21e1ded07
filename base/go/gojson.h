/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   writes JSON as Go's encoder does; a cleanup attribute for JSON values. Pure.
 * Errors: none; text that is not UTF-8 is written unchanged.
 */
#pragma once

#include <jansson.h>

#include "base/core/buf.h"

static inline void json_clean(json_t **j)
{
	json_decref(*j);
}
#define JSON_CLEAN __attribute__((cleanup(json_clean))) json_t *

/* indent 0: all on one line. sorted: by key, else in the given order. */
void json_put(struct buf *out, const json_t *v, int indent, bool sorted, bool escape_html);
