/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   furnishes the root directory of a sandbox, for git and for buildah. The new root is the working directory, in
 *         a mount namespace of the caller. It needs only libc, so that mesh-shim can link it too.
 * Errors: false, with errno.
 */
#pragma once

#include <stdbool.h>

#include "base/core/err.h"

/* Mounts a file or folder of the machine at the absolute path inside. A path that is NULL or missing is left out. */
bool sandbox_show(const char *path, const char *inside, bool writable) MESH_MUST_CHECK;
/* Shows each path at its own place, for reading. The list ends with NULL. */
bool sandbox_show_all(const char *const *paths) MESH_MUST_CHECK;
/*
 * Shows what programs need besides /usr: the loader's files, the resolver's, and the roots of TLS. Those of
 * SSL_CERT_FILE are at SANDBOX_ROOTS.
 */
bool sandbox_show_system(void) MESH_MUST_CHECK;
#define SANDBOX_ROOTS "/roots.pem"
/* Keeps only the variables that name proxies, and wipes the text of the others, which /proc would show. */
void sandbox_keep_only_proxies(void);
