/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: progress lines. A terminal gets them rewritten in place, other outputs get a line for each change. */
#pragma once

#include <stdint.h>

#include "base/core/map.h"

struct screen_row {
	char *id, *text;
};
struct screen {
	struct VEC(struct screen_row) lines;
	bool tty, quiet;
};
/* Shows "id: text" in the line with this id, or in a new line below the others. A blank text only holds a place on a terminal. */
void screen_line(struct screen *s, const char *id, const char *text);
/* The width of the terminal of standard output; 0 if that is no terminal, or does not tell. */
size_t screen_columns(void);
/* Forgets the lines: later ones begin below whatever is printed meanwhile. */
void screen_free(struct screen *s);
/* "action [====>    ]" */
void screen_bar(char *out, size_t cap, const char *action, int64_t done, int64_t total);
