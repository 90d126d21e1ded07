/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads lists of extended attributes (tree.h), which may come from another node. Pure. */
#pragma once

#include <stdint.h>
#include <string.h>

#define XATTR_ACL "system.posix_acl_access"
#define XATTR_DEFAULT_ACL "system.posix_acl_default"

struct xattr {
	const char *name;
	const uint8_t *value;
	uint32_t size;
};

/* Reads the attribute at *at, and moves *at behind it. Returns false at the end; the list is broken if *at is not n then. */
static inline bool xattr_next(const uint8_t *list, size_t n, size_t *at, struct xattr *x)
{
	if (*at >= n)
		return false;
	const uint8_t *nul = memchr(list + *at, 0, n - *at);
	if (!nul)
		return false;

	size_t value = (size_t)(nul - list) + 1 + sizeof(x->size);
	if (value > n)
		return false;
	memcpy(&x->size, nul + 1, sizeof(x->size));
	if (x->size > n - value)
		return false;

	x->name = (const char *)list + *at;
	x->value = list + value;
	*at = value + x->size;
	return true;
}

/* Appends x to a list of *n bytes. Returns false if the list would exceed max bytes. */
static inline bool xattr_add(uint8_t *list, size_t *n, size_t max, const struct xattr *x)
{
	size_t name = strlen(x->name) + 1;
	if (name + sizeof(x->size) + x->size > max - *n)
		return false;

	memcpy(list + *n, x->name, name);
	memcpy(list + *n + name, &x->size, sizeof(x->size));
	memcpy(list + *n + name + sizeof(x->size), x->value, x->size);
	*n += name + sizeof(x->size) + x->size;
	return true;
}

static inline bool xattr_find(const uint8_t *list, size_t n, const char *name, struct xattr *x)
{
	for (size_t at = 0; xattr_next(list, n, &at, x);)
		if (!strcmp(x->name, name))
			return true;
	return false;
}

/* A portable attribute belongs to the data. SELinux's labels belong to a machine, and others to a kind of file system. */
static inline bool xattr_is_portable(const char *name)
{
	if (!strcmp(name, "security.selinux") || !strncmp(name, "trusted.SGI_", 12))
		return false;
	if (!strcmp(name, XATTR_ACL) || !strcmp(name, XATTR_DEFAULT_ACL))
		return true;
	return !strncmp(name, "user.", 5) || !strncmp(name, "trusted.", 8) || !strncmp(name, "security.", 9);
}
