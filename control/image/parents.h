/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   a layer's archive may have "tmp/file" without "tmp/". Such a directory keeps the owner, mode and attributes that
 *         a lower layer gave it. An overlay shows those of the highest layer, and a layer serves images with different
 *         lower ones. So an image that needs it gets a layer of its own on top, which has only directories.
 * Thread: any; it blocks.
 */
#pragma once

#include "base/core/schema.h"

#define PARENTS_DIR "parents"

/* Makes that layer as PARENTS_DIR in the directory image, if it is needed. layers: directories, highest first. 0 or -errno. */
[[nodiscard]] int parents_make(const char *image, const struct str_list *layers);
