/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/message.h"

#include <stdckdint.h>

#include <sys/stat.h>

#include "base/os/clock.h"
#include "control/features/volumes/helpers/xattrs.h"

static const char *take_text(struct message *m, size_t max)
{
	const uint8_t *text = m->rest;
	const uint8_t *nul = memchr(text, 0, m->rest_size);
	if (!nul || (size_t)(nul - text) > max)
		return NULL;

	m->rest_size -= (size_t)(nul + 1 - text);
	m->rest = nul + 1;
	return (const char *)text;
}

/* A name must not lead out of its directory. */
static bool name_ok(const char *name)
{
	return !strchr(name, '/') && strcmp(name, ".") && strcmp(name, "..");
}

static bool mode_ok(uint32_t mode)
{
	if (mode & ~(S_IFMT | 07777u))
		return false;

	switch (mode & S_IFMT) {
	case S_IFREG:
	case S_IFDIR:
	case S_IFLNK:
	case S_IFCHR:
	case S_IFBLK:
	case S_IFIFO:
	case S_IFSOCK:
		return true;
	default:
		return false;
	}
}

static bool xattrs_ok(const uint8_t *list, size_t n)
{
	struct xattr x;
	size_t at = 0;

	while (xattr_next(list, n, &at, &x))
		if (!xattr_is_portable(x.name))
			return false;
	return at == n;
}

static bool range_ok(const struct message_range *r)
{
	int64_t end;
	return r->offset >= 0 && r->size > 0 && !ckd_add(&end, r->offset, r->size);
}

static bool decode_entry(struct message *m)
{
	m->name = take_text(m, NAME_MAX);
	if (!m->name)
		return false;
	m->link = take_text(m, PATH_MAX - 1);
	if (!m->link)
		return false;

	const struct message_entry *e = &m->entry;
	if (!name_ok(m->name) || !mode_ok(e->mode) || !xattrs_ok(m->rest, m->rest_size))
		return false;
	if (e->size < 0 || e->mtime_nsec >= NS_PER_SEC)
		return false;

	if (S_ISDIR(e->mode))
		return !e->flags;
	return *m->name != 0;
}

bool message_decode(uint32_t type, const uint8_t *p, size_t n, struct message *out)
{
	static const size_t fixed[MESSAGE_TYPE_MAX] = {
		[MESSAGE_HELLO] = sizeof(out->hello),         [MESSAGE_BEGIN] = sizeof(out->begin),
		[MESSAGE_ENTRY] = sizeof(out->entry),         [MESSAGE_DATA] = sizeof(out->range),
		[MESSAGE_HOLE] = sizeof(out->range),          [MESSAGE_CLOSE] = sizeof(out->close),
		[MESSAGE_PROGRESS] = sizeof(out->done_bytes), [MESSAGE_END] = sizeof(out->token),
	};
	if (!type || type >= MESSAGE_TYPE_MAX || n < fixed[type])
		return false;

	*out = (struct message){ .type = type, .rest = p + fixed[type], .rest_size = n - fixed[type] };
	memcpy(&out->entry, p, fixed[type]); /* entry is the largest member of the union. */

	switch (type) {
	case MESSAGE_ENTRY:
		return decode_entry(out);
	case MESSAGE_DATA:
		return range_ok(&out->range) && out->rest_size == (uint64_t)out->range.size;
	case MESSAGE_HOLE:
		return range_ok(&out->range) && !out->rest_size;
	case MESSAGE_HELLO:
	case MESSAGE_INDEX:
		return true;
	default:
		return !out->rest_size;
	}
}
