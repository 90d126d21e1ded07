/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   one connection to HAProxy's runtime API, so that all of its commands reach one process.
 * Loop:   libuv. Callbacks come from the loop, and never after door_runtime_close, which they may call.
 * Errors: MESH_E_INVALID: HAProxy has refused a command. MESH_E_TIMEOUT: it does not answer. Others: there is no
 *         connection. After an error the connection can only be closed.
 */
#pragma once

#include <uv.h>

#include "control/features/door/haproxy/plan.h"

struct door_runtime_calls {
	/* Borrows the answer to the command with this index, if it is the expected one. The callback may be NULL. */
	void (*answer)(void *arg, size_t index, const char *text, size_t n);
	/* err is NULL on success. refused is NULL, or the command that HAProxy has refused with the text in err. */
	void (*done)(void *arg, const struct mesh_err *err, const struct door_command *refused);
};

struct door_runtime *door_runtime_open(uv_loop_t *loop, const char *dir, void *arg);
/* Sends the commands, of which there is at least one. They are borrowed until done; only then may others follow. */
void door_runtime_run(struct door_runtime *r, const struct door_plan *plan, struct door_runtime_calls calls);
/* r may be NULL. */
void door_runtime_close(struct door_runtime *r);
