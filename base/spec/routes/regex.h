/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   regular expressions of labels. They have the syntax of Go, and are written anew for PCRE, which HAProxy has.
 *         So no label reaches PCRE's verbs, recursion or back references.
 * Pure:   no state.
 * Errors: MESH_E_INVALID; err says what is wrong, and at which character.
 */
#pragma once

#include "base/core/schema.h"

#define DOOR_REGEX_MAX 1024 /* characters */
#define DOOR_GROUPS_MAX 16  /* HAProxy gives Lua 20 captures */

/*
 * The pattern that PCRE gets, with a limit of steps. HAProxy reports a match that PCRE gave up as no match; with the empty
 * alternative, only that one fails. A possessive repetition would read a whole subject in one step.
 */
#define DOOR_REGEX_HEAD "(*NO_AUTO_POSSESS)(*LIMIT_MATCH=%d)(?s)\\A(?:"
#define DOOR_REGEX_FRAME DOOR_REGEX_HEAD "%.*s|)"
#define DOOR_REGEX_STEPS 1000000 /* for an ordinary subject */

struct door_regex {
	/*
	 * From the start of a subject, it captures what precedes the match, the match, and then the expression's groups. A
	 * "(" that no "?" follows always begins a capture.
	 */
	struct buf pcre;
	struct str_list groups; /* their names; "" for none */
	struct str_list leads;  /* texts that a match may have before one of its long repetitions */
};

/* Free out also after a failure. */
[[nodiscard]] int door_regex_parse(const char *text, struct door_regex *out, struct mesh_err *err);
void door_regex_fini(struct door_regex *r);
#define CLEAN_REGEX __attribute__((cleanup(door_regex_fini)))
/* Appends a replacement with each $1, ${1} and ${name} as "${1}", and "$$" as "${}". */
[[nodiscard]] int door_regex_replacement(const struct door_regex *r, const char *text, struct buf *out,
                                         struct mesh_err *err);
