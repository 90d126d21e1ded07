/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: waits until a service has converged, and says what it waits for. tally.h shows its tasks. */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

/*
 * Returns 0 when the service has converged; an error when its update was paused, or when waiting cannot help. Meanwhile it
 * prints what "meshctl why" finds. After Ctrl-C the update goes on in the background.
 * running is from delivery_note_running, or NULL. If no other task runs, the monitor time is not waited out.
 */
[[nodiscard]] int progress_service(struct cli *c, const char *name, const json_t *running, bool quiet,
                                   struct mesh_err *err);
/* The same after a new spec was sent: an update that is rolled back is an error, too. before: the service as it was. */
[[nodiscard]] int progress_update(struct cli *c, const char *name, const json_t *before, const json_t *running,
                                  bool quiet, struct mesh_err *err);

struct stack_watch {
	const char *stack;
	int64_t release;            /* its number; 0: the managers keep none */
	const struct str_list *ids; /* of the services to wait for */
	const json_t *before;       /* all services of the stack, as they were */
};
/* The same for services of a stack, one after the other. It also fails when the leader gives one of them up. */
[[nodiscard]] int progress_stack(struct cli *c, const struct stack_watch *s, bool quiet, struct mesh_err *err);
/* Has Ctrl-C ended the last of these waits? */
bool progress_interrupted(void);
/* Replaces *release by its present state, and waits for a leader if there is none. number 0: the newest. */
[[nodiscard]] int progress_release(struct cli *c, const char *stack, int64_t number, json_t **release,
                                   struct mesh_err *err);
