/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: commands run in a container (docker exec): the runtime's exec command as a child process, with its streams or
 *       terminal.
 */
#pragma once

#include "control/agent/core/callback.h"

struct agent_exec_spec {
	struct str_list cmd, env;
	char *user, *dir;
	bool tty, stdin_, stdout_, stderr_, privileged;
	uint16_t rows, cols;
};
extern const struct schema agent_exec_spec_schema;
struct agent_exec;
struct agent_exec_ops {
	/*
	 * stream: 1 stdout or terminal, 2 stderr. False: stop; agent_exec_resume continues. Meanwhile the process
	 * blocks.
	 */
	bool (*on_data)(void *arg, int stream, const uint8_t *p, size_t n);
	void (*on_taken)(void *arg); /* after agent_exec_write returned false: write again. NULL: writes nothing */
	void (*on_exit)(void *arg, int exit_code, const struct mesh_err *err); /* once, last, after all output */
	void (*on_drop)(void *arg); /* nullable; instead of on_exit when the agent closes */
	void (*on_begun)(
		void *arg); /* after agent_exec_await: the process exists. Not called if it has ended by then */
};
/* Refuses a container that does not run or is paused. */
[[nodiscard]] int agent_exec_check(struct agent *a, const char *container, struct mesh_err *err);
[[nodiscard]] int agent_exec_start(struct agent *a, const char *container, const struct agent_exec_spec *spec,
                                   const struct agent_exec_ops *ops, void *arg, struct agent_exec **out,
                                   struct mesh_err *err);
/* stdin; n = 0 closes it. False: the bytes are taken, but wait for on_taken before the next. */
bool agent_exec_write(struct agent_exec *e, const void *p, size_t n);
void agent_exec_resume(struct agent_exec *e);
void agent_exec_await(struct agent_exec *e);
void agent_exec_resize(struct agent_exec *e, uint16_t rows, uint16_t cols);
/* Kills the process and all its descendants; on_exit follows. */
void agent_exec_kill(struct agent_exec *e);
int agent_exec_pid(const struct agent_exec *e);

/* For agent_close: kills the process. Calls on_drop, and no other callback. */
void agent_exec_drop(struct agent_exec *e);
