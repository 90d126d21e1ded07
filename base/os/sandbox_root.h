/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   furnishes the root directory of a sandbox. The new root is the working directory, in a
 *         mount namespace of the caller. It needs only libc, so that mesh-shim can link it too.
 * Errors: false, with errno.
 */
#pragma once

#include "base/core/err.h"

/* Mounts a file or folder of the machine at the absolute path inside. A path that is NULL or missing is left out. */
[[nodiscard]] bool sandbox_show(const char *path, const char *inside, bool writable);
/* Shows each path at its own place, for reading. The list ends with NULL. */
[[nodiscard]] bool sandbox_show_all(const char *const *paths);
/* Shows the loader's files outside /usr. */
[[nodiscard]] bool sandbox_show_loader(void);
/*
 * Shows the resolver's files and the roots of TLS to every user of the sandbox, also those that are links or that only
 * root may read. It shows no private key that the machine hides from its users.
 */
[[nodiscard]] bool sandbox_show_network(void);
/*
 * Shows what programs need besides /usr: those two, and the other files of the certificates' folders as they are. The
 * roots of SSL_CERT_FILE are at SANDBOX_ROOTS.
 */
[[nodiscard]] bool sandbox_show_system(void);
#define SANDBOX_ROOTS "/roots.pem"
/* Keeps only the variables that name proxies, and wipes the text of the others, which /proc would show. */
void sandbox_keep_only_proxies(void);
