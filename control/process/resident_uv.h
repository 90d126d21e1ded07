/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: keeps a confined mode of mesh-shim running (base/os/confined.h), and answers its messages. The next message is
 *       read only when the last answer has been sent, so the process cannot make the daemon keep more than one.
 * Loop: libuv.
 */
#pragma once

#include <uv.h>

#include "base/core/buf.h"

#define RESIDENT_MESSAGE_MAX (32u << 10) /* in both directions; a longer answer is sent in pieces */

struct resident_ops {
	const char *name;
	/* Takes a message, and may append an answer. Returns NULL, or what is wrong with it, which ends the process. */
	const char *(*take)(void *arg, const void *p, size_t n, struct buf *answer);
	/* The process is lost, and later messages come from another. May be NULL. */
	void (*lost)(void *arg);
};

/* Takes the listener fd, of which each process gets a copy. One that cannot start, or leaves clients waiting, counts as lost. */
struct resident *resident_start(uv_loop_t *loop, const struct resident_ops *ops, void *arg, int fd);
/* Kills the process. No callback comes afterwards, and none may call this. */
void resident_close(struct resident *r);
