/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: progress lines. A terminal gets them rewritten in place, other outputs get a line for each change. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/map.h"

struct screen_row {
	char *id, *text;
};
struct screen {
	struct VEC(struct screen_row) lines;
	bool tty, quiet;
};
/* Shows "id: text" in the line with this id, or in a new line below the others. */
void screen_line(struct screen *s, const char *id, const char *text);
void screen_free(struct screen *s);
/* "action [====>    ]" */
void screen_bar(char *out, size_t cap, const char *action, int64_t done, int64_t total);
