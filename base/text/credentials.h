/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:     reads the files of credentials for restic, pools and DNS providers (docs/reference/credentials.md). Pure.
 * Contract: a value has all characters of its line, or all between its quotes. Otherwise there is a warning.
 *           Repositories are encrypted with these values, so no change here may give a file another one.
 * Errors:   MESH_E_INVALID. Errors and warnings have the number of a line, and never its text.
 */
#pragma once

#include "base/core/schema.h"

enum credentials_syntax {
	CREDENTIALS_LITERAL, /* only a pair of quotes around a value has a meaning */
	CREDENTIALS_ENV,     /* comments, escapes and the file's own variables have one too, as in .env */
	CREDENTIALS_ENV_CUT, /* the same, but an unknown $NAME is dropped, as by version 0.3.0 */
	CREDENTIALS_SYNTAX_MAX
};

struct credentials {
	struct str_map variables;
	struct str_list warnings;
};

/* out begins empty, and needs credentials_fini also after an error. */
[[nodiscard]] int credentials_parse(const void *text, size_t n, enum credentials_syntax syntax, struct credentials *out,
                                    struct mesh_err *err);
/* Wipes the values. */
void credentials_fini(struct credentials *c);
#define CLEAN_CREDENTIALS __attribute__((cleanup(credentials_fini)))
