/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  runs the daemon's child programs, each in a process group of its own. Code off the loop uses spawn_run.
 * Life:  a child is valid until its on_done is called. That is the last callback, and the only one after a cancel.
 * Loop:  libuv. No function calls back before it returns, and a callback may call any of them.
 */
#pragma once

#include <uv.h>

#include "base/core/buf.h"
#include "base/core/err.h"
#include "base/os/spawn.h"

#define CHILD_OUT_BYTES (64u << 20)
#define CHILD_TAIL_BYTES (64u << 10)
#define CHILD_STALL_MS 120000 /* for programs that copy users' files */

struct child;
/*
 * code: the exit status, 128 + signal, or a negative errno: UV_ECANCELED, UV_ETIMEDOUT, UV_EFBIG, or why it could not start.
 * out: the standard output, unless on_out took it. errout: the last CHILD_TAIL_BYTES of standard error. Both are borrowed.
 */
typedef void (*child_done)(void *arg, int code, struct buf *out, struct buf *errout);
/* A line of standard error. One of more than CHILD_TAIL_BYTES comes in parts. */
typedef void (*child_line)(void *arg, const char *line);
/* Output as it comes. False: no more is read until child_resume. */
typedef bool (*child_data)(void *arg, const uint8_t *p, size_t n);

struct child_spec {
	struct spawn program; /* without fds it gets pipes, and an environment without the user's home directory */
	const void *owner;    /* for child_cancel_owned; NULL: the caller keeps the child and cancels it */
	uint64_t timeout_ms;  /* 0: it may run as long as its owner wants it */
	uint64_t stall_ms;    /* instead: it times out if it does not run for so long, and does not wait for us */
	uint64_t grace_ms;    /* between SIGTERM and SIGKILL; 0: SIGKILL at once */
	size_t out_bytes;     /* it is killed if more is collected; 0: CHILD_OUT_BYTES */
	bool input;           /* its standard input stays open for child_write */
	bool bulk; /* its input and output are sockets, which move many bytes in half the CPU time of pipes */
	/* Each may be NULL. */
	child_data on_out, on_err;
	child_line on_line;
	void (*on_written)(void *arg, size_t n); /* these bytes of child_write have left the queue */
	void (*on_room)(void *arg);              /* after child_write returned false */
	void (*on_exit)(void *arg);              /* the process has ended; output may follow */
	child_done on_done;
	void *arg;
};

/* Returns a negative errno if the program cannot start; then no callback comes. */
[[nodiscard]] int child_start(uv_loop_t *loop, const struct child_spec *spec, struct child **out);
/* The same, but on_done gets that error, with a text in errout. */
struct child *child_run(uv_loop_t *loop, const struct child_spec *spec);
/* Starts a program with its own fds that outlives the daemon. It does not keep the loop alive. */
[[nodiscard]] int child_start_detached(uv_loop_t *loop, const struct spawn *program);
pid_t child_pid(const struct child *c);

/* Takes fd, a terminal's master, as the input and output of a child without pipes. */
void child_set_terminal(struct child *c, int fd);
void child_resize_terminal(struct child *c, uint16_t rows, uint16_t cols);
/* Queues input; n = 0 ends it. False: the queue is long, wait for on_room. Input that nobody reads is dropped. */
bool child_write(struct child *c, const void *p, size_t n);
void child_resume(struct child *c);

/* Kills the process group. on_done comes when the child has ended, or has outlasted SIGKILL for 2 s. */
void child_cancel(struct child *c);
void child_cancel_owned(const void *owner);
/* Lets the process run on when the daemon stops. No callback follows. */
void child_release(struct child *c);

/*
 * The reason in a tool's output: the text of "level=fatal msg=..." (buildah), otherwise the last line. Never NULL;
 * changes errout.
 */
const char *child_complaint(struct buf *errout);
