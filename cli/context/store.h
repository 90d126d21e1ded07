/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   contexts, which are names for daemons, in the files of docker's client; and the choice of the daemon to ask.
 * Files:  beside config.json: contexts/meta/ID/meta.json and contexts/tls/ID/docker/{ca,cert,key}.pem. ID is the SHA-256
 *         of the name. "currentContext" in config.json names the one in use, and contexts/meshctl the one that
 *         meshctl chose last.
 * Owner:  results belong to the caller.
 */
#pragma once

#include "cli/core/api.h"

#define CONTEXT_DEFAULT "default" /* is not stored: it stands for the environment, or this machine's daemon */
#define CONTEXT_HOST "Endpoints.docker.Host"
#define CONTEXT_SKIP_VERIFY "Endpoints.docker.SkipTLSVerify"

enum { CONTEXT_FILES = 3 };
extern const char *const context_files[CONTEXT_FILES]; /* "ca.pem", "cert.pem", "key.pem" */

struct context {
	json_t *meta;
	struct buf files[CONTEXT_FILES]; /* empty: there is none */
};
void context_fini(struct context *x);

/* part: "meta" or "tls". */
char *context_dir(const char *name, const char *part);
/* MESH_E_NOT_FOUND if there is none of that name. */
[[nodiscard]] int context_read(const char *name, struct context *out, struct mesh_err *err);
/* Creates or replaces the context that meta names. */
[[nodiscard]] int context_write(const struct context *x, struct mesh_err *err);
[[nodiscard]] int context_remove(const char *name, struct mesh_err *err);
/* The meta of all contexts, sorted by name, after that of the default one. */
json_t *context_list(void);

/* The name of the variable that chooses a daemon whatever config.json says; NULL if none is set. */
const char *context_overridden(void);
/* Remembers that meshctl made this context the current one. On a node, commands follow no other. */
[[nodiscard]] int context_note_choice(const char *name, struct mesh_err *err);
/* The name of the context that commands use. */
char *context_current(const struct cli *c);
/* Sets c->host and the files for TLS by the current context, unless -H has set the host. */
[[nodiscard]] int context_apply(struct cli *c, struct mesh_err *err);
