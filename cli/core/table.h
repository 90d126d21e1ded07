/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   aligns columns of text like Go's tabwriter does for docker (cells at least 10 wide, 3 apart), and makes a table
 *         that is too wide for the terminal narrower. Does no I/O.
 * Thread: one.
 */
#pragma once

#include "base/core/buf.h"

/* From now on tables are at most so many columns wide; 0: any width, as at the start. */
void table_fit_to(size_t columns);
/* Is there such a limit? */
bool table_fits(void);

/*
 * Aligns lines of tab-separated cells; the first has the headers. A table that is too wide moves closer together, folds
 * its headers, loses empty and minor columns, and has its widest cells cut. The column ERROR gets the room that is left,
 * in up to three lines; if that is little, each error goes below its row.
 */
void table_format(const char *text, struct buf *out);
/* The same with another minimum width of cells (docker top uses 20). */
void table_format_min(const char *text, size_t min, struct buf *out);
/* The width of the text on a terminal, in columns. */
size_t text_width(const char *s, size_t n);
/* Appends at most width columns of the text; the last is an ellipsis if the text is wider. */
void text_put_cut(struct buf *out, const char *s, size_t n, size_t width);
