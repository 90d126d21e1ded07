/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:     how functions report errors. They return 0 or a negative code. A function whose error needs an explanation
 *           also takes a struct mesh_err * as its last parameter, which may be NULL.
 * Codes:    -errno for system errors, MESH_E_* (at most -1000) for domain errors. One table gives each its name, text,
 *           HTTP status and exit status.
 * Contract: the function that finds the error fills it (mesh_fail), its callers may add a prefix (mesh_wrap), and the
 *           API, CLI or log prints it once: "service 'web': network 'blue': not found".
 * Owner:    struct mesh_err lives on the caller's stack; nothing is allocated.
 */
#pragma once

#include <stddef.h>

#include "base/core/cause.h"

#define MESH_PRINTF(f, a) __attribute__((format(printf, f, a)))

/*    name                 value  http exit text */
#define MESH_ERRORS(X)                                                                                                 \
	X(MESH_E_NOT_FOUND, -1001, 404, 1, "not found")                                                                \
	X(MESH_E_CONFLICT, -1002, 409, 1, "conflict")                                                                  \
	X(MESH_E_INVALID, -1003, 400, 1, "invalid argument")                                                           \
	X(MESH_E_IN_USE, -1004, 400, 1, "in use")                                                                      \
	X(MESH_E_NOT_MANAGER, -1005, 503, 1, "this node is not a swarm manager")                                       \
	X(MESH_E_NO_LEADER, -1006, 503, 1, "the swarm has no leader")                                                  \
	X(MESH_E_OUT_OF_SEQUENCE, -1007, 500, 1, "update out of sequence")                                             \
	X(MESH_E_UNAUTHORIZED, -1008, 401, 1, "unauthorized")                                                          \
	X(MESH_E_FORBIDDEN, -1009, 403, 1, "forbidden")                                                                \
	X(MESH_E_PROTOCOL, -1010, 400, 1, "protocol error")                                                            \
	X(MESH_E_CORRUPT, -1011, 500, 1, "data is corrupt")                                                            \
	X(MESH_E_VERSION, -1012, 500, 1, "unsupported version")                                                        \
	X(MESH_E_EXHAUSTED, -1013, 400, 1, "pool exhausted")                                                           \
	X(MESH_E_UNSUPPORTED, -1014, 501, 1, "not supported")                                                          \
	X(MESH_E_TLS, -1015, 500, 1, "TLS error")                                                                      \
	X(MESH_E_TIMEOUT, -1016, 504, 1, "timed out")                                                                  \
	X(MESH_E_CLOSED, -1017, 500, 1, "closed")                                                                      \
	X(MESH_E_RUNTIME, -1018, 500, 1, "container runtime error")                                                    \
	X(MESH_E_LOCKED, -1019, 503, 1, "the swarm is locked")                                                         \
	X(MESH_E_USAGE, -1020, 400, 125, "usage error")

enum mesh_code {
#define X(name, value, http, exit, text) name = value,
	MESH_ERRORS(X)
#undef X
};

struct mesh_err {
	int code;      /* 0, or the negative code that was returned */
	char msg[760]; /* one line, without a newline or a full stop at the end */
	enum cause cause;
	char subject[256]; /* This is the name or path that is at fault. It may be empty. */
};

/* The text of a code alone ("not found", strerror for -errno). Never NULL. */
const char *mesh_code_text(int code);
/* The HTTP status and the exit status for a code. */
int mesh_code_http(int code);
int mesh_code_exit(int code);

/* Fills err (may be NULL) and returns code. Appends ": <text of code>" for -errno codes only. A full disk is its own cause. */
int mesh_fail(struct mesh_err *err, int code, const char *fmt, ...) MESH_PRINTF(3, 4);
/* Gives err (may be NULL) the cause if code is an error and it has none yet. Returns code. */
int mesh_because(struct mesh_err *err, enum cause cause, int code);
#define mesh_fail_as(err, cause, ...) mesh_because(err, cause, mesh_fail(err, __VA_ARGS__))
/* mesh_fail as a value: struct mesh_err err = MESH_ERR(MESH_E_TIMEOUT, "no answer from %s", name); */
#define MESH_ERR(...)                                                                                                  \
	({                                                                                                             \
		struct mesh_err _err = { 0 };                                                                          \
		mesh_fail(&_err, __VA_ARGS__);                                                                         \
		_err;                                                                                                  \
	})
/* Gives err (may be NULL) the subject if code is an error and the subject fits. Returns code. */
int mesh_about(struct mesh_err *err, const char *subject, int code);
/* Prefixes err->msg with "fmt: ". Returns err->code, or code when err is NULL. */
int mesh_wrap(struct mesh_err *err, int code, const char *fmt, ...) MESH_PRINTF(3, 4);
/* The message of err, or the text of code when err is NULL or empty. Never NULL. */
const char *mesh_err_text(const struct mesh_err *err, int code);
