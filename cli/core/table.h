/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: aligns columns of text like Go's tabwriter does for docker (cells at least 10 wide, 3 apart). Pure. */
#pragma once

#include "base/buf.h"

/* Aligns lines of tab-separated cells. */
void table_format(const char *text, struct buf *out);
/* The same with another minimum width of cells (docker top uses 20). */
void table_format_min(const char *text, size_t min, struct buf *out);
/* The width of the text on a terminal, in columns. */
size_t text_width(const char *s, size_t n);
