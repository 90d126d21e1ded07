/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the unchanged blocks of a large file on several cores, because tasks wait for a still pass. */
#pragma once

#include "control/features/volumes/helpers/index.h"

/*
 * Returns the whole blocks of old that the file still has, and then one with INDEX_END. The caller frees them.
 * Returns NULL if the file is small or cannot be mapped. The process ends if the file shrinks meanwhile.
 */
struct index_block *unchanged_find(int fd, int64_t size, const struct index_file *old, const uint8_t secret[16]);
