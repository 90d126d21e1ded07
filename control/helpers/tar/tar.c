/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes tar archives. */
#include "base/io.h"
#include "control/helpers/tar/tar_int.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct {
	char buf[64 << 10];
	size_t len;
} out;

void tar_flush(void)
{
	if (write_all(1, out.buf, out.len))
		_exit(1);
	out.len = 0;
}

void tar_data(const void *p, size_t n)
{
	for (const char *from = p; n;) {
		size_t take = n < sizeof(out.buf) - out.len ? n : sizeof(out.buf) - out.len;
		memcpy(out.buf + out.len, from, take);
		out.len += take;
		from += take;
		n -= take;
		if (out.len == sizeof(out.buf))
			tar_flush();
	}
}

void tar_pad(int64_t size)
{
	static const char zeros[BLOCK];
	tar_data(zeros, (size_t)((BLOCK - size % BLOCK) % BLOCK));
}

void tar_end(void)
{
	static const char zeros[2 * BLOCK];
	tar_data(zeros, sizeof(zeros));
	tar_flush();
}

/* Octal with a closing NUL. False: v does not fit, and the field is 0; a PAX record has the value. */
static bool put_octal(char *to, size_t n, uint64_t v)
{
	bool fits = v >> (3 * (n - 1)) == 0;
	snprintf(to, n, "%0*llo", (int)n - 1, fits ? (unsigned long long)v : 0ULL);
	return fits;
}

static void put_header(struct header *h)
{
	unsigned sum = 0;
	memcpy(h->magic, "ustar", 6);
	memcpy(h->version, "00", 2);
	memset(h->sum, ' ', sizeof(h->sum));
	for (size_t i = 0; i < BLOCK; i++)
		sum += ((const unsigned char *)h)[i];
	snprintf(h->sum, sizeof(h->sum), "%06o", sum);
	tar_data(h, BLOCK);
}

static struct {
	char buf[4 * PATH_MAX];
	size_t len;
} pax;

/* "LEN KEY=VALUE\n", where LEN counts itself. */
static void pax_add(const char *key, const void *value, size_t n)
{
	size_t body = strlen(key) + n + 3, len = body + 1;
	for (size_t digits = 1, ten = 10; len >= ten; ten *= 10)
		len = body + ++digits;
	if (pax.len + len > sizeof(pax.buf) - 1)
		return; /* names, links and numbers always fit */
	int head = snprintf(pax.buf + pax.len, sizeof(pax.buf) - pax.len, "%zu %s=", len, key);
	memcpy(pax.buf + pax.len + head, value, n);
	pax.len += len;
	pax.buf[pax.len - 1] = '\n';
}

static void pax_number(const char *key, int64_t v)
{
	char text[24];
	pax_add(key, text, (size_t)snprintf(text, sizeof(text), "%lld", (long long)v));
}

static void pax_text(char *to, size_t n, const char *key, const char *value)
{
	size_t len = strlen(value);
	memcpy(to, value, len < n ? len : n);
	if (len > n)
		pax_add(key, value, len);
}

void tar_put(const struct tar_entry *e)
{
	struct header h = { .type = e->type }, x = { .name = "PaxHeaders/x", .type = 'x' };
	bool data = e->type == '0';
	pax.len = 0;
	pax_text(h.name, sizeof(h.name), "path", e->name);
	pax_text(h.link, sizeof(h.link), "linkpath", e->link);
	(void)put_octal(h.mode, sizeof(h.mode), e->mode & 07777);
	if (!put_octal(h.uid, sizeof(h.uid), e->uid))
		pax_number("uid", e->uid);
	if (!put_octal(h.gid, sizeof(h.gid), e->gid))
		pax_number("gid", e->gid);
	if (!put_octal(h.size, sizeof(h.size), data ? (uint64_t)e->size : 0))
		pax_number("size", e->size);
	if (!put_octal(h.mtime, sizeof(h.mtime), (uint64_t)e->mtime))
		pax_number("mtime", e->mtime);
	(void)put_octal(h.major, sizeof(h.major), e->major);
	(void)put_octal(h.minor, sizeof(h.minor), e->minor);
	if (e->caps_len)
		pax_add("SCHILY.xattr.security.capability", e->caps, e->caps_len);
	if (pax.len) {
		(void)put_octal(x.mode, sizeof(x.mode), 0644);
		(void)put_octal(x.uid, sizeof(x.uid), 0);
		(void)put_octal(x.gid, sizeof(x.gid), 0);
		(void)put_octal(x.mtime, sizeof(x.mtime), 0);
		(void)put_octal(x.size, sizeof(x.size), pax.len);
		put_header(&x);
		tar_data(pax.buf, pax.len);
		tar_pad((int64_t)pax.len);
	}
	put_header(&h);
}
