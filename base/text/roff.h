/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: writes manual pages (man(7)) from plain text, which it escapes. */
#pragma once

#include "base/core/buf.h"

void roff_begin(struct buf *out, const char *page, int section, const char *summary);
void roff_section(struct buf *out, const char *title);
/* Paragraphs are separated by empty lines. */
void roff_text(struct buf *out, const char *text);
/* A term and its description. */
void roff_item(struct buf *out, const char *term, const char *text);
/* Lines that are not refilled. */
void roff_lines(struct buf *out, const char *text);
