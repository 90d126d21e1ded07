/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   converts text files of any editor or shell to UTF-8 with \n line ends, and compares words. Pure.
 * Errors: MESH_E_INVALID with the file's name and the line. A wrong encoding without a byte order mark is an error; it
 *         is not guessed.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/err.h"

/* Removes a byte order mark, converts UTF-16, and turns \r\n and \r into \n. name: the file's, for errors. */
[[nodiscard]] int text_plain(struct buf *text, const char *name, struct mesh_err *err);
/* The same for files that may hold any bytes but NUL, such as paths: what is not UTF-8 stays as it is. */
[[nodiscard]] int text_plain_bytes(struct buf *text, const char *name, struct mesh_err *err);

/* The Damerau-Levenshtein distance of two words; 40 if one is longer than that. */
unsigned text_distance(const char *a, const char *b);
/* Is word another one than meant, but only by a slip or two of the fingers? */
bool text_is_typo(const char *word, const char *meant);
