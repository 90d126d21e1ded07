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

/* The arguments of this format are the user and the folder. */
#define RESTIC_MAKE_FOLDER "install -d -o %d %.300s"

/* All pointers are borrowed. */
struct restic {
	const char *repository;
	const json_t *env; /* This array has texts "NAME=VALUE". */
	bool writes;       /* A restic that does not write takes no locks either. */
	/* This is the password as version 0.3.0 has read it, if only that opens the repository, and NULL otherwise. */
	const char *cut_password;
};

enum restic_direction {
	RESTIC_OUTPUT, /* The caller reads restic's standard output. */
	RESTIC_INPUT,  /* The caller writes restic's standard input. */
};

/* restic_end derives the reason of a failure from restic's standard error. */
enum restic_failure {
	RESTIC_FAILURE_NONE,
	RESTIC_FAILURE_OTHER,
	RESTIC_FAILURE_LOCKED,
	RESTIC_FAILURE_FOLDER_DENIED,
	RESTIC_FAILURE_WRONG_PASSWORD,
	RESTIC_FAILURE_EXISTS,
};

struct restic_stream {
	pid_t pid;
	int fd; /* This socket leads to restic's standard input or output. */
	int stderr_fd;
	bool uncommitted; /* The stream is an input that restic_commit has not ended. */
	const char *repository;
	enum restic_failure failure;
};

/* Reads a file of credentials, and prints its warnings. *out is an array for struct restic. */
int restic_read_env(const char *path, json_t **out, struct mesh_err *err) MESH_MUST_CHECK;
/* Does version 0.3.0 read another password from the file of these variables? */
bool restic_has_cut_password(const json_t *env);
/* Returns a warning if the password of an opened repository is short, and NULL otherwise. The caller frees the text. */
char *restic_password_warning(const struct restic *r);
void restic_print_warning(const struct restic *r);

/* Starts restic with args, which end with NULL. After a success, the caller must call restic_end. */
int restic_begin(const struct restic *r, const char *const *args, enum restic_direction direction,
                 struct restic_stream *out, struct mesh_err *err) MESH_MUST_CHECK;
/* Tells restic that its input is complete. */
void restic_commit(struct restic_stream *s);
/* Waits for restic, or stops it if its input is uncommitted. Returns MESH_E_IN_USE if the repository is locked. */
int restic_end(struct restic_stream *s, struct mesh_err *err) MESH_MUST_CHECK;

/* Runs restic to its end, and discards its output. */
int restic_run(const struct restic *r, const char *const *args, struct mesh_err *err) MESH_MUST_CHECK;
#define RESTIC(r, err, ...) restic_run(r, (const char *const[]){ __VA_ARGS__, NULL }, err)
/* Creates the repository. Returns MESH_E_CONFLICT if it exists. */
int restic_create(const struct restic *r, struct mesh_err *err) MESH_MUST_CHECK;
/* Lists the snapshots. This must be the first use of a repository, because it sets r->cut_password. */
int restic_list(struct restic *r, struct catalog *out, struct mesh_err *err) MESH_MUST_CHECK;
