/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes tar archives. */
#include "base/os/io.h"
#include "control/helpers/tar/tar_int.h"

#include <stdio.h>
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
	tar_data(tar_zeros, tar_padding((uint64_t)size));
}

void tar_end(void)
{
	tar_data(tar_zeros, sizeof(tar_zeros));
	tar_flush();
}

static void put_header(struct tar_header *h)
{
	tar_header_finish(h);
	tar_data(h, TAR_BLOCK);
}

static struct {
	char buf[TAR_PAX_MAX];
	size_t len;
} pax;

/* "LEN KEY=VALUE\n", where LEN counts itself. */
void tar_record(const char *key, const void *value, size_t n)
{
	size_t body = strlen(key) + n + 3, len = body + 1;
	for (size_t digits = 1, ten = 10; len >= ten; ten *= 10)
		len = body + ++digits;
	if (pax.len + len > sizeof(pax.buf) - 1)
		_exit(1); /* no reader would take the entry */
	int head = snprintf(pax.buf + pax.len, sizeof(pax.buf) - pax.len, "%zu %s=", len, key);
	memcpy(pax.buf + pax.len + head, value, n);
	pax.len += len;
	pax.buf[pax.len - 1] = '\n';
}

static void pax_number(const char *key, int64_t v)
{
	char text[24];
	tar_record(key, text, (size_t)snprintf(text, sizeof(text), "%lld", (long long)v));
}

static void pax_text(char *to, size_t n, const char *key, const char *value)
{
	size_t len = strlen(value);
	memcpy(to, value, len < n ? len : n);
	if (len > n)
		tar_record(key, value, len);
}

static void pax_mtime(const struct tar_entry *e)
{
	char text[40];
	bool negative = e->mtime < 0;
	int n = snprintf(text, sizeof(text), "%s%lld.%09u", negative ? "-" : "",
	                 (long long)(negative ? -(e->mtime + 1) : e->mtime),
	                 negative ? 1000000000 - e->mtime_nsec : e->mtime_nsec);
	tar_record("mtime", text, (size_t)n);
}

/* A key ends at "=", so GNU tar writes that as %3D, and "%" as %25. */
static void pax_xattrs(const struct tar_entry *e)
{
	for (size_t at = 0; at < e->xattrs_len;) {
		char key[16 + 3 * XATTR_NAME_MAX] = "SCHILY.xattr.", *to = key + strlen(key);
		uint32_t n;
		for (; e->xattrs[at]; at++)
			to += sprintf(to, strchr("=%", e->xattrs[at]) ? "%%%02X" : "%c", e->xattrs[at]);
		memcpy(&n, e->xattrs + at + 1, sizeof(n));
		at += 1 + sizeof(n);
		tar_record(key, e->xattrs + at, n);
		at += n;
	}
}

/* The data of a sparse file begins with its map. Returns the map's size in whole blocks, and writes it if write. */
static int64_t sparse_map(const struct tar_entry *e, bool write)
{
	char line[48];
	int64_t size = 0;
	for (size_t i = 0; i <= e->extents_len; i++) {
		const struct tar_extent *x = i ? &e->extents[i - 1] : NULL;
		int n = x ? sprintf(line, "%lld\n%lld\n", (long long)x->offset, (long long)x->size)
		          : sprintf(line, "%zu\n", e->extents_len);
		if (write)
			tar_data(line, (size_t)n);
		size += n;
	}
	if (write)
		tar_pad(size);
	return (size + TAR_BLOCK - 1) / TAR_BLOCK * TAR_BLOCK;
}

/* A program that does not know the format unpacks map and data under a name that nobody takes for the file. */
static void pax_sparse(struct tar_header *h, const struct tar_entry *e)
{
	const char *slash = strrchr(e->name, '/');
	snprintf(h->name, sizeof(h->name), "GNUSparseFile.0/%s", slash ? slash + 1 : e->name);
	pax_number("GNU.sparse.major", 1);
	pax_number("GNU.sparse.minor", 0);
	tar_record("GNU.sparse.name", e->name, strlen(e->name));
	pax_number("GNU.sparse.realsize", e->size);
}

void tar_put(const struct tar_entry *e)
{
	struct tar_header h = tar_header_of(e->type, e->mode, 0);
	int64_t size = e->type != '0' ? 0 : e->sparse ? sparse_map(e, false) + e->stored : e->size;
	if (e->sparse)
		pax_sparse(&h, e);
	else
		pax_text(h.name, sizeof(h.name), "path", e->name);
	pax_text(h.link, sizeof(h.link), "linkpath", e->link);
	if (!tar_set_number(h.uid, sizeof(h.uid), e->uid))
		pax_number("uid", e->uid);
	if (!tar_set_number(h.gid, sizeof(h.gid), e->gid))
		pax_number("gid", e->gid);
	if (!tar_set_number(h.size, sizeof(h.size), (uint64_t)size))
		pax_number("size", size);
	bool fits = tar_set_number(h.mtime, sizeof(h.mtime), (uint64_t)e->mtime);
	if (e->mtime_nsec)
		pax_mtime(e);
	else if (!fits)
		pax_number("mtime", e->mtime);
	(void)tar_set_number(h.major, sizeof(h.major), e->major);
	(void)tar_set_number(h.minor, sizeof(h.minor), e->minor);
	if (e->caps_len)
		tar_record("SCHILY.xattr.security.capability", e->caps, e->caps_len);
	pax_xattrs(e);
	if (pax.len) {
		struct tar_header x = tar_header_of('x', 0644, pax.len);
		strcpy(x.name, "PaxHeaders/x");
		put_header(&x);
		tar_data(pax.buf, pax.len);
		tar_pad((int64_t)pax.len);
	}
	pax.len = 0;
	put_header(&h);
	if (e->sparse)
		(void)sparse_map(e, true);
}
