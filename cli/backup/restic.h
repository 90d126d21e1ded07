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
#include "cli/backup/failure.h"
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
	const char *cache; /* restic keeps its cache below this folder. It may be NULL. */
	/* It is called when restic begins to wait for the repository, or has another reason, and with "" when it goes on. It may be NULL. */
	void (*on_waiting)(const char *reason);
};

enum restic_direction {
	RESTIC_OUTPUT, /* The caller reads restic's standard output. */
	RESTIC_INPUT,  /* The caller writes restic's standard input. */
};

struct restic_stream {
	pid_t pid;
	int fd; /* This socket leads to restic's standard input or output. */
	int stderr_fd;
	bool is_input;
	bool uncommitted; /* The stream is an input that restic_commit has not ended. */
	const struct restic *restic;
	bool watches_silence;
	bool given_up;     /* restic was interrupted, because it tried again in vain. */
	char *waits_for;   /* on_waiting has got this last. */
	off_t errors_seen; /* Standard error had this size when it was last looked at. */
	enum restic_failure failure;
	bool may_be_full;
};

/* Reads a file of credentials, and prints its warnings. *out is an array for struct restic. */
[[nodiscard]] int restic_read_env(const char *path, json_t **out, struct mesh_err *err);
/* Returns a warning if the password of an opened repository is short, and NULL otherwise. The caller frees the text. */
char *restic_password_warning(const struct restic *r);
void restic_print_warning(const struct restic *r);

/* Starts restic with args, which end with NULL. After a success, the caller must call restic_end. */
[[nodiscard]] int restic_begin(const struct restic *r, const char *const *args, enum restic_direction direction,
                               struct restic_stream *out, struct mesh_err *err);
/* Writes to its input. Returns false if restic has ended, and restic_end then says why. */
bool restic_write(struct restic_stream *s, const void *p, size_t n);
/* Tells restic that its input is complete. */
void restic_commit(struct restic_stream *s);
/*
 * Waits for restic, or stops it if its input is uncommitted. Returns MESH_E_IN_USE if the repository is locked,
 * MESH_E_EXHAUSTED if it is full, and MESH_E_CORRUPT if a check has found damage.
 */
[[nodiscard]] int restic_end(struct restic_stream *s, struct mesh_err *err);

/* Runs restic to its end, and discards its output. */
[[nodiscard]] int restic_run(const struct restic *r, const char *const *args, struct mesh_err *err);
#define RESTIC(r, err, ...) restic_run(r, (const char *const[]){ __VA_ARGS__, NULL }, err)
/* Creates the repository. Returns MESH_E_CONFLICT if it exists. */
[[nodiscard]] int restic_create(const struct restic *r, struct mesh_err *err);
/* Lists the snapshots. This must be the first use of a repository, because it sets r->cut_password. */
[[nodiscard]] int restic_list(struct restic *r, struct catalog *out, struct mesh_err *err);
