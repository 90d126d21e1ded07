/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  (want, have) -> the commands of HAProxy's runtime API that make them equal, and whether that takes a new
 *        process. Pure.
 * Rules: servers are never deleted, because HAProxy 2.6 may free one that a request still uses. They are retired, and a
 *        new process drops them when they are many.
 * Owner: a struct door_plan owns its commands; a zeroed one is empty.
 */
#pragma once

#include "control/features/door/haproxy/have.h"

#define DOOR_MARK_CONFIG "config" /* The mark of door_config_head has this key. */
/* In the first line of a command, this stands for the version that the last "prepare map" has answered. */
#define DOOR_VERSION "@?"

#define DOOR_EMPTY_ANSWER NULL
#define DOOR_ANY_ANSWER ""

struct door_command {
	char *text;         /* The text lacks the last newline. */
	const char *expect; /* This is a text that the answer must contain, DOOR_EMPTY_ANSWER or DOOR_ANY_ANSWER. */
	bool waits;         /* The command may be sent only when all before it have succeeded. */
};
struct door_plan {
	struct VEC(struct door_command) commands;
	bool reload; /* A new process must start after the commands. */
};

/*
 * config is the mark of the wanted door_config_head. bans_before is an earlier list of bans, or NULL. If the proxy has
 * that list, it gets only the difference.
 */
void door_plan(const struct door_want *w, const char *config, const struct door_text *bans_before,
               const struct door_have *h, struct door_plan *out);

/*
 * A new protection needs a new process, which may start late or never. This part of door_plan has the old one make the
 * name's requests wait until then, as for a task that starts.
 */
void door_plan_hold(struct door_plan *p, const struct door_want *w, const struct door_have *h);

/*
 * A request that was running when its server was retired leaves an idle connection, for which the task's drain would
 * wait. Plans to close these, from the answer to DOOR_ASK_CONNECTIONS.
 * Returns whether retired servers still have connections.
 */
#define DOOR_ASK_CONNECTIONS "show servers conn"
bool door_plan_idle(const char *answer, size_t n, struct door_plan *out);

/* Appends a command, and takes text. */
struct door_command *door_plan_add(struct door_plan *p, const char *expect, char *text);
/* Wipes the keys. */
void door_plan_fini(struct door_plan *p);
