/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/mem.h"

#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>

[[noreturn]] static void out_of_memory(size_t size)
{
	fprintf(stderr, "meshd: out of memory (wanted %zu bytes)\n", size);
	abort();
}

void *xcalloc(size_t n, size_t size)
{
	void *p = calloc(n ? n : 1, size ? size : 1);
	if (!p)
		out_of_memory(n * size);
	return p;
}

void *xrealloc(void *p, size_t size)
{
	p = realloc(p, size ? size : 1);
	if (!p)
		out_of_memory(size);
	return p;
}

char *xstrdup(const char *s)
{
	return s ? xmemdup(s, strlen(s) + 1) : NULL;
}

char *xstrndup(const char *s, size_t n)
{
	if (!s)
		return NULL;
	n = strnlen(s, n);
	char *d = xrealloc(NULL, n + 1);
	memcpy(d, s, n);
	d[n] = '\0';
	return d;
}

void *xmemdup(const void *p, size_t n)
{
	void *d = xrealloc(NULL, n);
	if (n)
		memcpy(d, p, n);
	return d;
}

char *xvasprintf(const char *fmt, va_list ap)
{
	char *s = NULL;
	int n = vasprintf(&s, fmt, ap);
	if (n < 0)
		out_of_memory(0);
	return s;
}

char *xasprintf(const char *fmt, ...)
{
	va_list ap;
	va_start(ap, fmt);
	char *s = xvasprintf(fmt, ap);
	va_end(ap);
	return s;
}

void mesh_wipe(void *p, size_t n)
{
	if (p)
		explicit_bzero(p, n);
}

void free_secret(char *s)
{
	if (s)
		mesh_wipe(s, strlen(s));
	free(s);
}
