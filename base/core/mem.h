/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   allocation, and cleanup at the end of a scope.
 * Errors: the x* allocators never return NULL. Without memory the process logs that and aborts. Tasks, maps and
 *         programs go on without meshd, and its supervisor starts it again (docs/internals/contributing.md).
 */
#pragma once

#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/core/err.h"

void *xcalloc(size_t n, size_t size);
void *xrealloc(void *p, size_t size);
/* NULL in, NULL out. */
char *xstrdup(const char *s);
char *xstrndup(const char *s, size_t n);
void *xmemdup(const void *p, size_t n);
char *xasprintf(const char *fmt, ...) MESH_PRINTF(1, 2);
char *xvasprintf(const char *fmt, va_list ap) MESH_PRINTF(1, 0);
/* In a function whose last parameters are fmt and "...": their text. The caller frees it. */
#define FORMATTED(fmt)                                                                                                 \
	({                                                                                                             \
		va_list ap_;                                                                                           \
		va_start(ap_, fmt);                                                                                    \
		char *text_ = xvasprintf(fmt, ap_);                                                                    \
		va_end(ap_);                                                                                           \
		text_;                                                                                                 \
	})
/* Overwrites a key or token. The compiler cannot optimise this away. */
void mesh_wipe(void *p, size_t n);
/* Overwrites a string and frees it. NULL is allowed. */
void free_secret(char *s);

#define XNEW(type) ((type *)xcalloc(1, sizeof(type)))
#define ARRAY_SIZE(a) (sizeof(a) / sizeof((a)[0]))
#define CONTAINER_OF(ptr, type, member) ((type *)((char *)(ptr) - offsetof(type, member)))

/* Variables that are freed at the end of their scope: CLEAN_FREE char *s = ...; TAKE(s) passes s on instead. */
static inline void mesh_clean_free(void *pp)
{
	free(*(void **)pp);
}
static inline void mesh_clean_close(int *fd)
{
	if (*fd >= 0)
		close(*fd);
}
#define CLEAN_FREE __attribute__((cleanup(mesh_clean_free)))
#define CLEAN_CLOSE __attribute__((cleanup(mesh_clean_close)))
#define TAKE(p)                                                                                                        \
	({                                                                                                             \
		typeof(p) _taken = (p);                                                                                \
		(p) = NULL;                                                                                            \
		_taken;                                                                                                \
	})
#define TAKE_FD(fd)                                                                                                    \
	({                                                                                                             \
		int _taken = (fd);                                                                                     \
		(fd) = -1;                                                                                             \
		_taken;                                                                                                \
	})

static inline int streq(const char *a, const char *b)
{
	return strcmp(a ? a : "", b ? b : "") == 0;
}

static inline int starts_with(const char *s, const char *prefix)
{
	return strncmp(s, prefix, strlen(prefix)) == 0;
}
