/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   keeps foreign text from steering a terminal. Control characters (C0, DEL, C1), the characters that change the
 *         direction of text, and bytes that are not UTF-8 are written as \x1b or \u202e. JSON keeps its meaning, because
 *         it has no raw C0.
 * Thread: one; writing may block.
 * Errors: those of stdio.
 */
#pragma once

#include <stdio.h>

#include "base/core/buf.h"

/* Appends the text in its harmless form. layout: tabs and line ends stay. Pure. */
void terminal_escape(struct buf *out, const void *text, size_t n, bool layout);

/* From now on, all that is written to stdout and stderr passes through terminal_escape, with its layout. */
void terminal_guard(void);
/* Writes to stdout or stderr past the guard: the program's own cursor movements, and the output of containers. */
void terminal_raw(FILE *f, const void *p, size_t n);
void terminal_control(FILE *f, const char *codes);
/* Writes data for programs to stdout: unchanged, unless stdout is a terminal. */
void terminal_data(const void *p, size_t n);
