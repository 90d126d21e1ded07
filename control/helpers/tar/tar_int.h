/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the files of the tar reader share. */
#pragma once

#include "base/text/tar.h"
#include "control/helpers/tar/tar.h"

/* ---- tar_read.c ---- */
/* Reads n bytes of the input that are not data of a file; to NULL drops them. False: the input has fewer. */
bool tar_take(void *to, size_t n);
/* Reads a numeric field of a header: octal, or GNU's binary format. False: it is neither. */
bool tar_number(const char *field, size_t n, int64_t *out);
/* Reads n decimal digits. False: p has other characters or none, or the number has more than 63 bits. */
bool tar_decimal(const char *p, size_t n, int64_t *out);

/* ---- tar_sparse.c: the map of a sparse file, in GNU's old format or in its PAX formats 0.0, 0.1 and 1.0 ---- */
/* Forgets the map of the entry before. */
void sparse_reset(void);
/* Takes a PAX record "GNU.sparse.KEY". False: it is invalid. */
bool sparse_record(const char *key, const char *value, size_t n);
/*
 * Sets e->sparse, e->extents and e->size, and reads from the input what it has of the map. e->stored must be the size in
 * the entry's header; it loses the size of a map among the data. Returns NULL, or what is wrong.
 */
const char *sparse_finish(const struct tar_header *h, struct tar_entry *e);
