/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the files of a pull, which only the monitor (monitor.h) names and creates: the layout, unfinished layers, and
 *        what the node has already.
 * Trust: a document is stored under the digest of its bytes, and the confined process never has its file. That process
 *        can write a layer's file at any time, so mesh-layer compares what it has unpacked with the configuration.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/err.h"
#include "control/helpers/registry/request.h"

/* The options of registry.h. Each may be NULL. */
struct folder_config {
	const char *ref, *dir, *keep, *have, *store;
};
/* Makes the layout's directories and takes its lock, if there is a dir. Call it before monitor_start. c stays. */
[[nodiscard]] int folder_open(const struct folder_config *c, struct mesh_err *err);
/* False: the lock's file has been removed. The confined process calls this. */
bool folder_is_wanted(void);

/* The answers to the requests of these names. */
bool folder_has(const char *hex);
bool folder_read_stored(enum request_kind kind, const char *hex, struct buf *out);
[[nodiscard]] int folder_put(enum request_kind kind, const struct buf *document, struct mesh_err *err);
[[nodiscard]] int folder_open_layer(const char *hex, int64_t size, int *fd, struct mesh_err *err);
void folder_forget_layer(const char *hex);
