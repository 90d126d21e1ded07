/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/acl.h"

#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HEAD sizeof(struct posix_acl_xattr_header)
#define ENTRY sizeof(struct posix_acl_xattr_entry)

static const struct {
	const char *word;
	uint16_t plain, named; /* tags */
} kinds[] = { { "user", ACL_USER_OBJ, ACL_USER },
	      { "group", ACL_GROUP_OBJ, ACL_GROUP },
	      { "mask", ACL_MASK, 0 },
	      { "other", ACL_OTHER, 0 } };
#define KINDS (sizeof(kinds) / sizeof(*kinds))

size_t acl_format(const uint8_t *p, size_t n, char out[ACL_TEXT_MAX])
{
	char *to = out;
	for (size_t at = HEAD; at + ENTRY <= n; at += ENTRY) {
		struct posix_acl_xattr_entry e;
		size_t k = 0;
		memcpy(&e, p + at, ENTRY);
		while (k < KINDS - 1 && e.e_tag != kinds[k].plain && e.e_tag != kinds[k].named)
			k++;
		to += sprintf(to, "%s:", kinds[k].word);
		if (e.e_tag == kinds[k].named)
			to += sprintf(to, "%u", e.e_id);
		to += sprintf(to, ":%c%c%c\n", e.e_perm & ACL_READ ? 'r' : '-', e.e_perm & ACL_WRITE ? 'w' : '-',
		              e.e_perm & ACL_EXECUTE ? 'x' : '-');
	}
	return (size_t)(to - out);
}

static bool parse_id(const char *text, uint32_t *id)
{
	size_t n = strspn(text, "0123456789");
	unsigned long long v = strtoull(text, NULL, 10);
	*id = (uint32_t)v;
	return n && !text[n] && v < UINT32_MAX;
}

/* "KIND:NAME:rwx", after which star and bsdtar put ":NUMBER". */
static bool parse_entry(char *line, acl_name_fn resolve, struct posix_acl_xattr_entry *e)
{
	const char *word = strsep(&line, ":"), *name = strsep(&line, ":"), *rights = strsep(&line, ":");
	uint32_t id = (uint32_t)ACL_UNDEFINED_ID;
	size_t k = 0;
	while (k < KINDS && strcmp(word, kinds[k].word))
		k++;
	if (k == KINDS || !rights || rights[strspn(rights, "rwx-")] || (*name && !kinds[k].named))
		return false;
	if (*name && !parse_id(line ? line : name, &id) && !resolve(kinds[k].named == ACL_GROUP, name, &id))
		return false;
	e->e_tag = *name ? kinds[k].named : kinds[k].plain;
	e->e_perm = (strchr(rights, 'r') ? ACL_READ : 0) | (strchr(rights, 'w') ? ACL_WRITE : 0) |
	            (strchr(rights, 'x') ? ACL_EXECUTE : 0);
	e->e_id = id;
	return true;
}

/* The kernel takes the entries only in this order. */
static int by_tag(const void *pa, const void *pb)
{
	const struct posix_acl_xattr_entry *a = pa, *b = pb;
	return a->e_tag != b->e_tag ? a->e_tag - b->e_tag : (a->e_id > b->e_id) - (a->e_id < b->e_id);
}

size_t acl_parse(const char *text, acl_name_fn resolve, uint8_t out[ACL_BYTES_MAX])
{
	static struct posix_acl_xattr_entry entries[(ACL_BYTES_MAX - HEAD) / ENTRY];
	const struct posix_acl_xattr_header head = { POSIX_ACL_XATTR_VERSION };
	size_t n = 0;
	while (*(text += strspn(text, ",\n"))) {
		char line[300];
		size_t len = strcspn(text, ",\n");
		if (len >= sizeof(line) || n == sizeof(entries) / ENTRY)
			return 0;
		snprintf(line, sizeof(line), "%.*s", (int)len, text);
		line[strcspn(line, "\t#")] = 0;
		if (!parse_entry(line, resolve, &entries[n++]))
			return 0;
		text += len;
	}
	qsort(entries, n, ENTRY, by_tag);
	memcpy(out, &head, HEAD);
	memcpy(out + HEAD, entries, n * ENTRY);
	return n ? HEAD + n * ENTRY : 0;
}
