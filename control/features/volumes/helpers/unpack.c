/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Unpacks a tar archive as the contents of a volume. The new directory is the root meanwhile, so no link leads outside. */
#include <sys/xattr.h>
#include <unistd.h>

#include "control/features/volumes/helpers/acl.h"
#include "control/features/volumes/helpers/tree.h"
#include "control/features/volumes/helpers/verbs.h"
#include "control/features/volumes/helpers/xattrs.h"
#include "control/helpers/layer/feed.h"
#include "control/helpers/tar/put.h"

static int top;
static FILE *users, *groups; /* of this node, for names in ACLs; NULL: it has no such file */

static bool resolve(bool group, const char *name, uint32_t *id)
{
	char line[1024], own[256];
	FILE *f = group ? groups : users;
	if (f)
		rewind(f);
	while (f && fgets(line, sizeof(line), f))
		if (sscanf(line, "%255[^:]:%*[^:]:%u", own, id) == 2 && !strcmp(own, name))
			return true;
	return false;
}

static void set(const char *path, const char *name, const void *value, size_t n)
{
	if (lsetxattr(path, name, value, n, 0))
		tree_stop(VOLUME_EXIT_FAILED, "%.300s: %.100s: %s", path, name, strerror(errno));
}

/* Without an ACL in the archive, the file loses the one that it has inherited from its directory. */
static void set_acl(const struct tar_entry *e, const char *path, const char *name, const char *text)
{
	static uint8_t value[ACL_BYTES_MAX];
	struct xattr x;
	if (e->type == '2' || xattr_find(e->xattrs, e->xattrs_len, name, &x))
		return;
	size_t n = text ? acl_parse(text, resolve, value) : 0;
	if (text && !n)
		tree_stop(VOLUME_EXIT_INVALID,
		          "%.300s: its ACL is malformed, or names a user or group that this node does not have; "
		          "tar --xattrs stores numbers too",
		          path);
	if (n)
		set(path, name, value, n);
	else
		(void)lremovexattr(path, name); /* most files have none */
}

/* GNU tar writes "=" as %3D, and "%" as %25. */
static void unescape(const char *from, char to[XATTR_NAME_MAX + 2])
{
	size_t n = 0;
	for (; *from && n <= XATTR_NAME_MAX; n++) {
		bool equals = !strncmp(from, "%3D", 3);
		to[n] = equals ? '=' : *from;
		from += equals || !strncmp(from, "%25", 3) ? 3 : 1;
	}
	to[n] = 0;
}

static void set_xattrs(const struct tar_entry *e, const char *path)
{
	char name[XATTR_NAME_MAX + 2];
	struct xattr x;
	set_acl(e, path, XATTR_ACL, e->acl[0]);
	if (e->type == '5')
		set_acl(e, path, XATTR_DEFAULT_ACL, e->acl[1]);
	if (e->caps_len)
		set(path, "security.capability", e->caps, e->caps_len);
	for (size_t at = 0; xattr_next(e->xattrs, e->xattrs_len, &at, &x);) {
		unescape(x.name, name);
		if (xattr_travels(name))
			set(path, name, x.value, x.size);
	}
}

static void check_room(const char *path, int64_t offset, int64_t size)
{
	(void)path, (void)offset;
	tree_check_room(top, (uint64_t)size);
}

void archive_unpack(const char *work)
{
	char why[TAR_WHY] = "", hash[65];
	struct put_rules rules = { .stored = check_room, .xattrs = set_xattrs };
	top = tree_make_dir(tree_open_work(work), VOLUME_TREE);
	users = fopen("/etc/passwd", "re");
	groups = fopen("/etc/group", "re");
	if (feed_start(0, -1, -1, why))
		tree_stop(VOLUME_EXIT_FAILED, "%s", why);
	if (fchdir(top) || chroot("."))
		tree_fail("chroot");
	tar_from(feed_next, NULL);
	int rc = put_archive(&rules, why);
	if (rc && rc != EINVAL)
		tree_stop(rc == ENOSPC ? VOLUME_EXIT_FULL : VOLUME_EXIT_FAILED, "%s", why);
	if (rc && !strstr(why, "unexpected EOF"))
		tree_stop(VOLUME_EXIT_INVALID, "%s", why);
	bool only_padding = tar_drain();
	if (feed_end(hash, why))
		tree_stop(VOLUME_EXIT_INVALID, "the archive cannot be decompressed: %s", why);
	if (rc || !tar_ended())
		tree_stop(VOLUME_EXIT_INVALID, "the archive is cut off, or it is no tar archive");
	if (!only_padding)
		tree_stop(VOLUME_EXIT_INVALID, "the archive is damaged: data follows the zeros that end it");
	/* The backup of an empty volume has the entry ".". */
	if (!rules.entries)
		tree_stop(VOLUME_EXIT_INVALID, "the archive has no entries: check the command that made it");
	if (syncfs(top))
		tree_fail("write to the disk");
	tree_progress((uint64_t)rules.bytes, 0, 0);
}
