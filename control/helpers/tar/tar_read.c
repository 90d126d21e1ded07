/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads tar archives. Where programs read the same bytes differently, it does as Go's archive/tar, which the engine uses. */
#include "control/helpers/tar/tar_int.h"

#include <errno.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- the input -------------------------------------------------------------------------------- */

static ssize_t from_stdin(const char **piece)
{
	static char buf[64 << 10];
	ssize_t n;
	do
		n = read(0, buf, sizeof(buf));
	while (n < 0 && errno == EINTR);
	*piece = buf;
	return n;
}

static struct {
	const char *at; /* the rest of the current piece of the input */
	size_t len;
	int64_t left, pad; /* of the entry's data */
	tar_source_fn source;
	tar_frame_fn frame;
	bool ended, cut;
} in = { .source = from_stdin };

void tar_from(tar_source_fn source, tar_frame_fn frame)
{
	in.source = source;
	in.frame = frame;
}

/* Gets the next piece of the input if the current one is used up. False: the input has ended. */
static bool more(void)
{
	if (in.len)
		return true;
	ssize_t n = in.source(&in.at);
	in.len = n > 0 ? (size_t)n : 0;
	return n > 0;
}

bool tar_take(void *to, size_t n)
{
	for (char *p = to; n;) {
		if (!more())
			return false;
		size_t part = n < in.len ? n : in.len;
		if (in.frame)
			in.frame(in.at, part);
		if (p) {
			memcpy(p, in.at, part);
			p += part;
		}
		in.at += part;
		in.len -= part;
		n -= part;
	}
	return true;
}

static bool pass_over(int64_t n)
{
	while (n > 0) {
		size_t part = n < (1 << 30) ? (size_t)n : (size_t)1 << 30;
		if (!tar_take(NULL, part))
			return false;
		n -= (int64_t)part;
	}
	return true;
}

bool tar_drain(void)
{
	bool zeros = true;
	while (more()) {
		for (size_t i = 0; zeros && i < in.len; i++)
			zeros = !in.at[i];
		(void)tar_take(NULL, in.len);
	}
	return zeros;
}

bool tar_ended(void)
{
	return in.ended;
}

bool tar_is_cut(void)
{
	return in.cut;
}

void tar_skip(void)
{
	in.left = in.pad = 0;
	in.len = 0;
}

ssize_t tar_read(const char **piece, int64_t max)
{
	if (!in.left)
		return 0;
	in.cut = !more();
	if (in.cut)
		return -1;
	max = max < in.left ? max : in.left;
	size_t n = (int64_t)in.len < max ? in.len : (size_t)max;
	*piece = in.at;
	in.at += n;
	in.len -= n;
	in.left -= (int64_t)n;
	return (ssize_t)n;
}

/* ---- numbers ---------------------------------------------------------------------------------- */

/* The first bit marks the format. The others are the number in two's complement, highest byte first. */
static bool binary(const unsigned char *p, size_t n, int64_t *out)
{
	unsigned char invert = *p & 0x40 ? 0xff : 0;
	uint64_t v = (*p ^ invert) & 0x7fu;
	for (size_t i = 1; i < n; i++) {
		if (v >> 55)
			return false;
		v = v << 8 | (unsigned char)(p[i] ^ invert);
	}
	*out = invert ? -(int64_t)v - 1 : (int64_t)v;
	return true;
}

bool tar_number(const char *p, size_t n, int64_t *out)
{
	size_t i = 0;
	if (*p & 0x80)
		return binary((const unsigned char *)p, n, out);
	while (i < n && (p[i] == ' ' || !p[i]))
		i++;
	for (*out = 0; i < n && p[i] >= '0' && p[i] <= '7'; i++) /* a field has at most 12 digits */
		*out = *out << 3 | (p[i] - '0');
	while (i < n && p[i] == ' ')
		i++;
	return i == n || !p[i];
}
#define NUMBER(field, out) tar_number(field, sizeof(field), out)

bool tar_decimal(const char *p, size_t n, int64_t *out)
{
	*out = 0;
	for (size_t i = 0; i < n; i++) {
		if (p[i] < '0' || p[i] > '9' || ckd_mul(out, *out, 10) || ckd_add(out, *out, p[i] - '0'))
			return false;
	}
	return n > 0;
}

/* ---- PAX records ------------------------------------------------------------------------------ */

static int refuse(char *why, const char *what)
{
	snprintf(why, TAR_WHY, "%s", what);
	return -1;
}

static int refuse_cut(char *why)
{
	in.cut = true;
	return refuse(why, "unexpected EOF");
}

static int refuse_entry(char *why, const struct tar_entry *e, const char *what)
{
	snprintf(why, TAR_WHY, "\"%.150s\" in the archive %.80s", e->name, what);
	return -1;
}

static bool set_name(char to[PATH_MAX], const char *p, size_t n)
{
	if (n >= PATH_MAX || memchr(p, 0, n))
		return false;
	memcpy(to, p, n);
	to[n] = 0;
	return true;
}

static bool set_id(uint32_t *to, const char *p, size_t n)
{
	int64_t v;
	bool good = tar_decimal(p, n, &v) && v <= UINT32_MAX;
	*to = (uint32_t)v;
	return good;
}

/* "-12.345": seconds since 1970. */
static bool set_mtime(struct tar_entry *e, const char *p)
{
	bool negative = *p == '-';
	p += negative;
	size_t whole = strcspn(p, ".");
	const char *fraction = p + whole + (p[whole] == '.');
	size_t digits = strspn(fraction, "0123456789");
	if (!tar_decimal(p, whole, &e->mtime) || fraction[digits])
		return false;
	e->mtime_nsec = 0;
	for (size_t i = 0; i < 9; i++)
		e->mtime_nsec = e->mtime_nsec * 10 + (i < digits ? (uint32_t)(fraction[i] - '0') : 0);
	if (negative)
		e->mtime = -e->mtime - (e->mtime_nsec > 0);
	if (negative && e->mtime_nsec)
		e->mtime_nsec = 1000000000 - e->mtime_nsec;
	return true;
}

static bool add_xattr(struct tar_entry *e, const char *name, const char *value, size_t n)
{
	size_t name_size = strlen(name) + 1;
	uint32_t len = (uint32_t)n;
	if (!strcmp(name, "security.capability") && n <= TAR_CAPS_MAX) {
		memcpy(e->caps, value, n);
		e->caps_len = n;
		return true;
	}
	if (e->xattrs_len + name_size + sizeof(len) + n > sizeof(e->xattrs))
		return false;
	memcpy(e->xattrs + e->xattrs_len, name, name_size);
	memcpy(e->xattrs + e->xattrs_len + name_size, &len, sizeof(len));
	memcpy(e->xattrs + e->xattrs_len + name_size + sizeof(len), value, n);
	e->xattrs_len += name_size + sizeof(len) + n;
	return true;
}

/* What the headers before an entry have for it. Of several headers of one type, the last counts. */
static struct {
	char *pax;
	size_t pax_len;
	char name[PATH_MAX], link[PATH_MAX]; /* GNU's long names, and the true name of a sparse file; "": none */
} extra;

/* False: the value is invalid, or too long. */
static bool pax_record(struct tar_entry *e, const char *key, const char *value, size_t n)
{
	static const char xattr[] = "SCHILY.xattr.", sparse[] = "GNU.sparse.";
	if (!strncmp(key, xattr, sizeof(xattr) - 1))
		return add_xattr(e, key + sizeof(xattr) - 1, value, n);
	if (!n) /* the field of the header counts */
		return true;
	if (!strcmp(key, "GNU.sparse.name"))
		return set_name(extra.name, value, n);
	if (!strncmp(key, sparse, sizeof(sparse) - 1))
		return sparse_record(key + sizeof(sparse) - 1, value, n);
	if (!strcmp(key, "SCHILY.acl.access"))
		e->acl[0] = value;
	if (!strcmp(key, "SCHILY.acl.default"))
		e->acl[1] = value;
	if (!strcmp(key, "path"))
		return set_name(e->name, value, n);
	if (!strcmp(key, "linkpath"))
		return set_name(e->link, value, n);
	if (!strcmp(key, "size"))
		return tar_decimal(value, n, &e->size);
	if (!strcmp(key, "mtime"))
		return set_mtime(e, value);
	if (!strcmp(key, "uid"))
		return set_id(&e->uid, value, n);
	if (!strcmp(key, "gid"))
		return set_id(&e->gid, value, n);
	return true;
}

/* Each record is "LEN KEY=VALUE\n". */
static int pax_read(struct tar_entry *e, char *text, size_t n, char *why)
{
	for (size_t at = 0; at < n;) {
		char *p = text + at, *space = memchr(p, ' ', n - at), what[80];
		char *eq = space ? memchr(space, '=', (size_t)(text + n - space)) : NULL;
		int64_t len;
		if (!eq || !tar_decimal(p, (size_t)(space - p), &len) || (uint64_t)len > n - at || p + len <= eq + 1 ||
		    p[len - 1] != '\n' || eq == space + 1 || memchr(space, 0, (size_t)(eq - space)))
			return refuse(why, "the archive has a broken extended header");
		*eq = p[len - 1] = 0;
		if (!pax_record(e, space + 1, eq + 1, (size_t)(p + len - 1 - (eq + 1)))) {
			snprintf(what, sizeof(what), "has a record %.32s that is invalid or too long", space + 1);
			return refuse_entry(why, e, what);
		}
		at += (size_t)len;
	}
	return 0;
}

/* ---- headers ---------------------------------------------------------------------------------- */

static int64_t padding(int64_t size)
{
	return (TAR_BLOCK - size % TAR_BLOCK) % TAR_BLOCK;
}

/* Reads the data of a PAX or GNU header. The records of a global header ('g') have no effect, as in the engine. */
static int read_extra(const struct tar_header *h, char *why)
{
	int64_t size;
	if (!NUMBER(h->size, &size) || size < 0 || size > TAR_PAX_MAX)
		return refuse(why, "the archive has an extended header that is too large");
	char *text = calloc(1, (size_t)size + 1);
	int rc = 0;
	if (!text || !tar_take(text, (size_t)size) || !pass_over(padding(size))) {
		rc = refuse_cut(why);
	} else if (h->type == 'x') {
		free(extra.pax);
		extra.pax = text;
		extra.pax_len = (size_t)size;
		return 0;
	} else if (h->type != 'g' && !set_name(h->type == 'L' ? extra.name : extra.link, text, strlen(text))) {
		rc = refuse(why, "a name in the archive is too long");
	}
	free(text);
	return rc;
}

/* Some old programs add the bytes up as signed ones. */
static bool sum_is_right(const struct tar_header *h)
{
	int64_t said, sum = 0, signed_sum = 0;
	for (size_t i = 0; i < TAR_BLOCK; i++) {
		bool own = i >= offsetof(struct tar_header, sum) && i < offsetof(struct tar_header, type);
		sum += own ? ' ' : ((const unsigned char *)h)[i];
		signed_sum += own ? ' ' : ((const signed char *)h)[i];
	}
	return NUMBER(h->sum, &said) && (said == sum || said == signed_sum);
}

/* Returns how many bytes of the header may be the beginning of the entry's name. */
static int prefix_size(const struct tar_header *h)
{
	int64_t time;
	if (!memcmp(h->magic, "ustar\0", 6))
		return memcmp(h->trailer, "tar\0", 4) ? 155 : 131;
	/* GNU's format has two times there. Go before 1.8 wrote a prefix all the same. */
	return !memcmp(h->magic, "ustar ", 6) && !(NUMBER(h->gnu.atime, &time) && NUMBER(h->gnu.ctime, &time)) ? 155
	                                                                                                       : 0;
}

static bool read_fields(const struct tar_header *h, struct tar_entry *e)
{
	int64_t mode, uid, gid, major = 0, minor = 0;
	int prefix = h->prefix[0] ? prefix_size(h) : 0;
	snprintf(e->name, sizeof(e->name), "%.*s%s%.100s", prefix, h->prefix, prefix ? "/" : "", h->name);
	snprintf(e->link, sizeof(e->link), "%.100s", h->link);
	e->type = h->type == '\0' || h->type == '7' || h->type == 'S' ? '0' : h->type;
	bool device = e->type == '3' || e->type == '4';
	if (!NUMBER(h->mode, &mode) || !NUMBER(h->uid, &uid) || !NUMBER(h->gid, &gid) || !NUMBER(h->size, &e->size) ||
	    !NUMBER(h->mtime, &e->mtime) || (device && !(NUMBER(h->major, &major) && NUMBER(h->minor, &minor))))
		return false;
	e->mode = (uint32_t)mode & 07777;
	e->uid = (uint32_t)uid;
	e->gid = (uint32_t)gid;
	e->major = (uint32_t)major;
	e->minor = (uint32_t)minor;
	return e->size >= 0 && e->uid == uid && e->gid == gid && e->major == major && e->minor == minor;
}

static int read_entry(const struct tar_header *h, struct tar_entry *e, char *why)
{
	if (!read_fields(h, e))
		return refuse_entry(why, e, "has a broken header");
	if (pax_read(e, extra.pax, extra.pax_len, why))
		return -1;
	if (*extra.name)
		strcpy(e->name, extra.name);
	if (*extra.link)
		strcpy(e->link, extra.link);
	size_t n = strlen(e->name);
	if (e->type == '0' && n && e->name[n - 1] == '/')
		e->type = '5'; /* as programs before ustar wrote directories */
	bool data = h->type ? h->type < '1' || h->type > '6' : e->type == '0';
	e->stored = data ? e->size : 0;
	if (e->stored > INT64_MAX / 2) /* sums of offsets and sizes must not overflow */
		return refuse_entry(why, e, "has a broken header");
	const char *wrong = sparse_finish(h, e);
	if (wrong)
		return refuse_entry(why, e, wrong);
	in.left = e->stored;
	in.pad = padding(in.left);
	return 1;
}

static bool is_zeros(const struct tar_header *h)
{
	static const char zeros[TAR_BLOCK];
	return !memcmp(h, zeros, TAR_BLOCK);
}

/* An archive ends with two blocks of zeros, or fewer. One such block between entries would hide those after it. */
static int read_end(char *why)
{
	struct tar_header h;
	in.ended = true;
	return tar_take(&h, TAR_BLOCK) && !is_zeros(&h) ? refuse(why, "the archive goes on after a block of zeros") : 0;
}

int tar_next(struct tar_entry *e, char why[TAR_WHY])
{
	struct tar_header h;
	if (!pass_over(in.left))
		return refuse_cut(why);
	(void)pass_over(in.pad); /* an archive may end in the padding, as those of `docker build -f -` do */
	in.left = in.pad = 0;
	memset(e, 0, offsetof(struct tar_entry, xattrs));
	extra.pax_len = 0;
	*extra.name = *extra.link = 0;
	sparse_reset();
	for (;;) {
		if (!more() && !extra.pax_len && !*extra.name && !*extra.link)
			return 0;
		if (!tar_take(&h, TAR_BLOCK))
			return refuse_cut(why);
		if (is_zeros(&h))
			return read_end(why);
		if (!sum_is_right(&h))
			return refuse(why, "archive/tar: invalid tar header");
		if (!h.type || !strchr("xgLK", h.type))
			return read_entry(&h, e, why);
		if (read_extra(&h, why))
			return -1;
	}
}
