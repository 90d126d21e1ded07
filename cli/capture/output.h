/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the file or pipe that a capture goes to. A file that exists keeps its contents until output_begin.
 * Owner: it borrows the path, and owns the descriptor of a file (output_close).
 */
#pragma once

#include <sys/types.h>

#include "base/core/err.h"

struct output {
	const char *path; /* It is NULL for standard output. */
	int fd;
	bool regular;
	bool provisional; /* output_open has created the file, and the capture has not begun. */
};

/* "" and "-" mean standard output. It refuses a terminal, and waits for the reader of a named pipe. */
[[nodiscard]] int output_open(struct output *o, const char *path, struct mesh_err *err);
/* Makes the file private and empty. */
[[nodiscard]] int output_begin(struct output *o, struct mesh_err *err);
/* Writes what fits without waiting for a reader. Returns the number of bytes, or -errno. */
[[nodiscard]] ssize_t output_write(const struct output *o, const void *p, size_t n);
/* Removes the last n bytes of a file. */
void output_take_back(const struct output *o, size_t n);
/* Returns 0 or -errno. A file that was created in vain is removed. */
[[nodiscard]] int output_close(struct output *o);
