/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    runs restic. If this process is root, restic gets a sandbox and another user.
 * Streams: a stream is a socket, and only a writer that has succeeded gives it an end of file, however it dies otherwise.
 *          - restic stores a snapshot also after a read error. So it inherits our end of its input, and only shutdown() ends that.
 *          - Its output has one unread byte, which is taken when it has succeeded. Else the kernel resets the socket.
 */
#pragma once

#include <sys/types.h>

#include "cli/backup/catalog.h"
#include "cli/core/api.h"

#define RESTIC_MAKE_FOLDER "install -d -o %d %.300s" /* the user, and the folder */

/* All is borrowed. */
struct restic {
	const char *repository;
	const json_t *env; /* an array of "NAME=VALUE" */
	bool writes;       /* else it takes no locks either */
	const char *cut;   /* the password as version 0.3.0 has read it, if only that opens the repository */
};

struct restic_stream {
	pid_t pid;
	int fd; /* restic's standard input or output */
	int errors;
	bool open; /* it is fed, and not committed */
	const char *repository;
};

/* Reads a file of credentials, and prints its warnings. *out is an array for struct restic. */
int restic_read_env(const char *path, json_t **out, struct mesh_err *err) MESH_MUST_CHECK;
/* Does version 0.3.0 read another password from the file of these variables? */
bool restic_has_cut_password(const json_t *env);
/* Says that the password of a repository that has opened is short, or returns NULL. The caller frees the text. */
char *restic_password_warning(const struct restic *r);
void restic_print_warning(const struct restic *r);

/* args ends with NULL. feeds: the caller writes the stream, and else reads it. restic_end must follow. */
int restic_begin(const struct restic *r, const char *const *args, bool feeds, struct restic_stream *out,
                 struct mesh_err *err) MESH_MUST_CHECK;
/* Says that a fed stream is whole. */
void restic_commit(struct restic_stream *s);
/* Waits for restic, or stops it if its stream is still open. MESH_E_IN_USE: another one has locked the repository. */
int restic_end(struct restic_stream *s, struct mesh_err *err) MESH_MUST_CHECK;
/* Runs it to its end, and appends its output to out, which may be NULL. */
int restic_run(const struct restic *r, const char *const *args, struct buf *out, struct mesh_err *err) MESH_MUST_CHECK;
/* This call comes first, because it sets r->cut. */
int restic_list(struct restic *r, struct catalog *out, struct mesh_err *err) MESH_MUST_CHECK;
#define RESTIC(r, out, err, ...) restic_run(r, (const char *const[]){ __VA_ARGS__, NULL }, out, err)
