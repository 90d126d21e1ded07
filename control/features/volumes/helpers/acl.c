/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/acl.h"

#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HEAD_SIZE sizeof(struct posix_acl_xattr_header)
#define ENTRY_SIZE sizeof(struct posix_acl_xattr_entry)

static const struct {
	const char *word;
	uint16_t plain_tag;
	uint16_t named_tag; /* It is 0 if entries of this kind name no user or group. */
} kinds[] = {
	{ "user", ACL_USER_OBJ, ACL_USER },
	{ "group", ACL_GROUP_OBJ, ACL_GROUP },
	{ "mask", ACL_MASK, 0 },
	{ "other", ACL_OTHER, 0 },
};
#define KINDS (sizeof(kinds) / sizeof(*kinds))

static char right_letter(uint16_t rights, uint16_t right, char letter)
{
	return rights & right ? letter : '-';
}

/* An unknown tag counts as the last kind. */
static size_t kind_of_tag(uint16_t tag)
{
	for (size_t k = 0; k < KINDS; k++)
		if (tag == kinds[k].plain_tag || tag == kinds[k].named_tag)
			return k;
	return KINDS - 1;
}

size_t acl_format(const uint8_t *p, size_t n, char out[ACL_TEXT_MAX])
{
	char *to = out;
	for (size_t at = HEAD_SIZE; at + ENTRY_SIZE <= n; at += ENTRY_SIZE) {
		struct posix_acl_xattr_entry e;
		memcpy(&e, p + at, ENTRY_SIZE);
		size_t k = kind_of_tag(e.e_tag);

		to += sprintf(to, "%s:", kinds[k].word);
		if (e.e_tag == kinds[k].named_tag)
			to += sprintf(to, "%u", e.e_id);
		to += sprintf(to, ":%c%c%c\n", right_letter(e.e_perm, ACL_READ, 'r'),
		              right_letter(e.e_perm, ACL_WRITE, 'w'), right_letter(e.e_perm, ACL_EXECUTE, 'x'));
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

static uint16_t parse_rights(const char *text)
{
	uint16_t rights = 0;
	if (strchr(text, 'r'))
		rights |= ACL_READ;
	if (strchr(text, 'w'))
		rights |= ACL_WRITE;
	if (strchr(text, 'x'))
		rights |= ACL_EXECUTE;
	return rights;
}

/* An entry has the form "KIND:NAME:rwx". star and bsdtar append ":NUMBER". */
static bool parse_entry(char *line, acl_name_fn resolve, struct posix_acl_xattr_entry *e)
{
	const char *word = strsep(&line, ":");
	const char *name = strsep(&line, ":");
	const char *rights = strsep(&line, ":");
	const char *number = line ? line : name;
	if (!rights || rights[strspn(rights, "rwx-")])
		return false;

	size_t k = 0;
	while (k < KINDS && strcmp(word, kinds[k].word))
		k++;
	if (k == KINDS)
		return false;

	uint16_t tag = kinds[k].plain_tag;
	uint32_t id = (uint32_t)ACL_UNDEFINED_ID;
	if (*name) {
		tag = kinds[k].named_tag;
		if (!tag)
			return false;
		if (!parse_id(number, &id) && !resolve(tag == ACL_GROUP, name, &id))
			return false;
	}

	e->e_tag = tag;
	e->e_perm = parse_rights(rights);
	e->e_id = id;
	return true;
}

/* The kernel takes the entries only in this order. */
static int by_tag(const void *pa, const void *pb)
{
	const struct posix_acl_xattr_entry *a = pa;
	const struct posix_acl_xattr_entry *b = pb;

	if (a->e_tag != b->e_tag)
		return a->e_tag - b->e_tag;
	if (a->e_id != b->e_id)
		return a->e_id < b->e_id ? -1 : 1;
	return 0;
}

size_t acl_parse(const char *text, acl_name_fn resolve, uint8_t out[ACL_BYTES_MAX])
{
	static struct posix_acl_xattr_entry entries[(ACL_BYTES_MAX - HEAD_SIZE) / ENTRY_SIZE];
	const struct posix_acl_xattr_header head = { POSIX_ACL_XATTR_VERSION };
	size_t n = 0;

	text += strspn(text, ",\n");
	while (*text) {
		char line[300];
		size_t len = strcspn(text, ",\n");
		if (len >= sizeof(line) || n == sizeof(entries) / ENTRY_SIZE)
			return 0;

		snprintf(line, sizeof(line), "%.*s", (int)len, text);
		line[strcspn(line, "\t#")] = 0;
		if (!parse_entry(line, resolve, &entries[n]))
			return 0;
		n++;

		text += len;
		text += strspn(text, ",\n");
	}

	qsort(entries, n, ENTRY_SIZE, by_tag);
	memcpy(out, &head, HEAD_SIZE);
	memcpy(out + HEAD_SIZE, entries, n * ENTRY_SIZE);
	return n ? HEAD_SIZE + n * ENTRY_SIZE : 0;
}
