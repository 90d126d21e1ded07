/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: shows the state that the leader gives a change of a service, until the change is over. tally.h shows its tasks. */
#pragma once

#include <jansson.h>

#include "base/os/clock.h"
#include "cli/core/command.h"

/* This tells the leader which change a command waits for. */
struct progress_mark {
	char since[CLOCK_TEXT_MAX]; /* The leader had this time before the change. It is empty for a new service. */
	bool is_rollback;
};

/*
 * A command that will wait calls this before its change. name is NULL for a new service. A mark keeps its first time.
 * Fails if the daemon cannot say when a change is done.
 */
[[nodiscard]] int progress_prepare(struct cli *c, const char *name, struct progress_mark *mark, struct mesh_err *err);
/*
 * Returns 0 when the change has completed; an error when it has ended otherwise, or when waiting cannot help. Meanwhile it
 * prints what "meshctl why" finds. After Ctrl-C the change goes on in the background.
 */
[[nodiscard]] int progress_service(struct cli *c, const char *name, const struct progress_mark *mark, bool quiet,
                                   struct mesh_err *err);

struct stack_watch {
	const char *stack;
	int64_t release;            /* its number; 0: the managers keep none */
	const struct str_list *ids; /* of the services to wait for */
};
/* The same for services of a stack, one after the other. It also fails when the leader gives one of them up. */
[[nodiscard]] int progress_stack(struct cli *c, const struct stack_watch *s, bool quiet, struct mesh_err *err);
/* Has Ctrl-C ended the last of these waits? */
bool progress_interrupted(void);
/* Replaces *release by its present state, and waits for a leader if there is none. number 0: the newest. */
[[nodiscard]] int progress_release(struct cli *c, const char *stack, int64_t number, json_t **release,
                                   struct mesh_err *err);
