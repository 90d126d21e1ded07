/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  splits mesh-registry in two. The process that talks to the registry is confined, and can write in no folder. Its
 *        parent, mesh-monitor, stays root and has the files (folder.h) and the layers to push (archive.h).
 * Trust: the monitor reads only requests of a fixed size (request.h), and hashes documents. One that breaks the rules
 *        ends both processes.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/err.h"
#include "control/helpers/registry/request.h"

/* Returns only in the child, or with an error. The parent serves it, and exits with its status. */
[[nodiscard]] int monitor_start(struct mesh_err *err);

/* ---- the child ---- */

/* Returns the answer, or a negative code. hex and fd may be NULL; the caller closes *fd. */
int monitor_ask(enum request_kind kind, const char *hex, int64_t number, int *fd, struct mesh_err *err);
/* For REQUEST_STORED_*: replaces the content of out. False: the node has no such document. */
bool monitor_get(enum request_kind kind, const char *hex, struct buf *out);
/* For REQUEST_PUT_*. */
[[nodiscard]] int monitor_put(enum request_kind kind, const struct buf *document, struct mesh_err *err);
