/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: descriptors, streams and formatting. It needs only libc, so that mesh-shim can link it too. */
#pragma once

#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include "base/core/err.h"

/* Writes all n bytes, also across signals. Returns 0 or -errno; errno is set too. */
[[nodiscard]] int write_all(int fd, const void *p, size_t n);

/* Returns a non-blocking unix stream socket that listens at path, in place of any file there; -1 with errno. */
[[nodiscard]] int listen_unix(const char *path, int backlog);
/* Reads one short message from a unix socket, and returns the descriptor that came with it, or -1. */
[[nodiscard]] int receive_fd(int conn);
/* Writes 2 * n digits and a NUL, and returns out. */
char *hex_format(const void *p, size_t n, char *out);

/* In a function with "...": formats the arguments after fmt into an array, and returns what vsnprintf does. */
#define FORMAT_ARGS(array, fmt)                                                                                        \
	({                                                                                                             \
		va_list _ap;                                                                                           \
		va_start(_ap, fmt);                                                                                    \
		int _n = vsnprintf(array, sizeof(array), fmt, _ap);                                                    \
		va_end(_ap);                                                                                           \
		_n;                                                                                                    \
	})

/* A stream that is closed at the end of its scope: CLEAN_FILE FILE *f = fopen(path, "re"); */
static inline void io_clean_file(FILE **f)
{
	if (*f)
		fclose(*f);
}
#define CLEAN_FILE __attribute__((cleanup(io_clean_file)))
