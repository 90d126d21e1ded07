/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   writes and reads the recipe of a layer. The recipe has all bytes of the layer's archive except the data of
 *         files, and for that data the paths of the unpacked files. With both, the archive can be written again byte
 *         for byte. So a node stores a layer once and can still send it with its original digest.
 * Format: a gzip stream of "mesh-layer 1\n" and records. 'f' LENGTH BYTES: bytes of the archive. 'd' SIZE LENGTH PATH:
 *         the data of a file, SIZE bytes; PATH is relative to the layer's directory. 'e' OFFSET SIZE LENGTH
 *         PATH: the same from OFFSET on, for the extents of a sparse file. LENGTH has 32 bits, OFFSET and SIZE 64, little
 *         endian.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define RECIPE_WHY 256

/* ---- writing: 0 or an errno ---- */
int recipe_begin(int fd);
/* Adds bytes of the archive that are not the data of a file. */
void recipe_frame(const void *p, size_t n);
/* Adds a part of a file, by its path. */
void recipe_data(const char *path, int64_t offset, int64_t size);
int recipe_end(void);

/* ---- reading ---- */
/* 0, or -1 with why: fd has no recipe. */
int recipe_open(int fd, char why[RECIPE_WHY]);
/* Returns the size of the archive, and sets fd back to its beginning. -1: why says what is wrong. */
int64_t recipe_size(int fd, char why[RECIPE_WHY]);
/*
 * Returns the size of the next piece of the archive. 0: the end. -1: why says what is wrong. The layer's directory must
 * be the working directory.
 */
ssize_t recipe_read(const char **piece, char why[RECIPE_WHY]);
