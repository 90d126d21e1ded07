/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   regular expressions of labels. They have the syntax of Go, and are written anew for PCRE, which HAProxy has.
 *         So no label reaches PCRE's verbs, recursion or back references.
 * Pure:   no state.
 * Errors: MESH_E_INVALID; err says what is wrong, and at which character.
 */
#pragma once

#include "base/schema.h"

#define DOOR_REGEX_MAX 1024 /* characters */
#define DOOR_GROUPS_MAX 16  /* HAProxy gives Lua 20 captures */

struct door_regex {
	/*
	 * From the start of a subject, it captures what precedes the match, the match, and then the expression's groups. A
	 * "(" that no "?" follows always begins a capture.
	 */
	struct buf pcre;
	struct str_list groups; /* their names; "" for none */
};

/* Free out also after a failure. */
int door_regex_parse(const char *text, struct door_regex *out, struct mesh_err *err) MESH_MUST_CHECK;
void door_regex_fini(struct door_regex *r);
#define CLEAN_REGEX __attribute__((cleanup(door_regex_fini)))
/* Appends a replacement with each $1, ${1} and ${name} as "${1}", and "$$" as "${}". */
int door_regex_replacement(const struct door_regex *r, const char *text, struct buf *out,
                           struct mesh_err *err) MESH_MUST_CHECK;
