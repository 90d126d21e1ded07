/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/message.h"

#include <sys/stat.h>

#include "control/features/volumes/helpers/xattrs.h"

static const char *take_text(struct message *m, size_t max)
{
	const uint8_t *text = m->rest, *nul = memchr(text, 0, m->rest_size);
	if (!nul || (size_t)(nul - text) > max)
		return NULL;
	m->rest_size -= (size_t)(nul + 1 - text);
	m->rest = nul + 1;
	return (const char *)text;
}

static bool decode_entry(struct message *m)
{
	const struct message_entry *e = &m->entry;
	uint32_t kind = e->mode & S_IFMT;
	struct xattr x;
	size_t at = 0;
	if (!(m->name = take_text(m, NAME_MAX)) || !(m->link = take_text(m, PATH_MAX - 1)))
		return false;
	if (strchr(m->name, '/') || !strcmp(m->name, ".") || !strcmp(m->name, ".."))
		return false;
	if (kind != S_IFREG && kind != S_IFDIR && kind != S_IFLNK && kind != S_IFCHR && kind != S_IFBLK &&
	    kind != S_IFIFO && kind != S_IFSOCK)
		return false;
	while (xattr_next(m->rest, m->rest_size, &at, &x))
		if (!xattr_travels(x.name))
			return false;
	return at == m->rest_size && e->size >= 0 && e->mtime_nsec < 1000000000 && !(e->mode & ~(S_IFMT | 07777u)) &&
	       (kind == S_IFDIR ? !e->flags : *m->name != 0);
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
	memcpy(&out->entry, p, fixed[type]); /* the largest member of the union */
	const struct message_range *r = &out->range;
	switch (type) {
	case MESSAGE_ENTRY:
		return decode_entry(out);
	case MESSAGE_DATA:
	case MESSAGE_HOLE:
		return r->offset >= 0 && r->size > 0 && r->size <= INT64_MAX - r->offset &&
		       out->rest_size == (type == MESSAGE_DATA ? (uint64_t)r->size : 0);
	default:
		return type == MESSAGE_INDEX || type == MESSAGE_HELLO || !out->rest_size;
	}
}
