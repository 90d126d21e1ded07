/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: downloads layers, three at a time. Each is continued where it broke off, and compared with its size and digest.
 *       An unfinished layer stays in a directory for the next pull. Pulls from one registry share a layer's file: the
 *       one that holds the file's lock downloads it, and the next one continues where that one ends.
 */
#pragma once

#include "control/helpers/registry/client.h"

struct fetch {
	char hex[65]; /* digest */
	int64_t size;
};
/* Writes the layers to files of the monitor. begun is called when all have one, which then only grows. */
[[nodiscard]] int layers_fetch(struct client *c, const struct fetch *v, size_t n, void (*begun)(void),
                               struct mesh_err *err);
