/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: texts for HAProxy that are the same whenever the state is, and their marks. Pure. */
#pragma once

#include "base/core/schema.h"

#define DOOR_MARK_MAX 33 /* A mark is a digest in hex. The size includes the NUL. */

/* This is a file's content. The proxy keeps the mark of what it has, so that a new daemon need not send it again. */
struct door_text {
	struct buf text;
	char mark[DOOR_MARK_MAX];
};

void door_mark(const void *p, size_t n, char out[DOOR_MARK_MAX]);
/* Appends two upper-case hex digits for each byte of text, which may be NULL. */
void door_put_hex(struct buf *out, const char *text);
/* Replaces t by the lines, sorted and each once, and empties the list. */
void door_text_of_lines(struct door_text *t, struct str_list *lines);
/* Sorts by strcmp, and removes repetitions. */
void door_sort(struct str_list *l);
/* Takes the next line from r, without its newline. Returns false if none is left. */
bool door_next_line(struct rd *r, struct rd *line);
