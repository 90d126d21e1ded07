/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: confines git and restic. It gets a root directory in memory with the machine's programs, roots of TLS and
 *       resolver, no capabilities, and of the variables only those that name proxies. It shares the machine's network.
 *       Needs root.
 */
#pragma once

#include <sys/types.h>

#include "base/core/err.h"

#define SANDBOX_HOME "home"      /* below the root; it belongs to the sandbox's user */
#define SANDBOX_USER 65532       /* Debian gives this id to no account */
#define SANDBOX_SHARED "/origin" /* where the sandbox reads the folder "shared" */
#define SANDBOX_CACHE "/cache"

struct sandbox {
	const char *shared; /* may be NULL */
	uid_t user;
	gid_t group;
	bool writes;       /* to the shared folder */
	const char *cache; /* The sandbox may write this folder. It may be NULL. */
};

/* Covers folder with the root, for this process and until its end, and makes that the working directory. */
[[nodiscard]] int sandbox_open(struct sandbox *s, const char *folder, const char *shared, struct mesh_err *err);
/* Writes a file into the home directory, before sandbox_run. */
[[nodiscard]] int sandbox_put(const struct sandbox *s, const char *name, const char *text, struct mesh_err *err);
/* Calls fn inside, in the home directory, and returns its exit status or a negative code. No process outlasts fn. */
[[nodiscard]] int sandbox_run(const struct sandbox *s, int (*fn)(const void *arg), const void *arg, unsigned timeout_s,
                              struct mesh_err *err);
/* Returns an ending for a message, which names the sandbox's user if git or restic has reached no server, or "". */
const char *sandbox_hint(const char *errors);
