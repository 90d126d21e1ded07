/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   compresses standard output by zstd, in a process of its own.
 * Errors: 0, or errno. If the compressed data cannot be written, writing to standard output fails too.
 */
#pragma once

/* What is written to standard output from now on is compressed. */
int pack_begin(void);
/* Closes standard output, and waits until all is written. */
int pack_end(void);
