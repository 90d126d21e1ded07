/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   decompresses an archive that another node sends (helpers/layer/pack.h), piece by piece.
 * Bounds: 8 MB of memory for each archive; other nodes need less than 1 MB.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/core/err.h"

struct image_packed;
struct image_packed *image_packed_new(void);
/* p may be NULL. */
void image_packed_free(struct image_packed *p);
/* Writes to fd what the next n bytes stand for, and adds its length to size. MESH_E_CORRUPT: they are no such archive. */
[[nodiscard]] int image_packed_write(struct image_packed *p, int fd, const uint8_t *data, size_t n, int64_t *size);
