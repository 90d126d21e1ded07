/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Unpacks a tar archive as the contents of a volume. The new directory is the root meanwhile, so no link leads outside. */
#include <fcntl.h>
#include <sys/xattr.h>
#include <tar.h>
#include <unistd.h>

#include "base/os/io.h"
#include "control/features/volumes/helpers/acl.h"
#include "control/features/volumes/helpers/rights.h"
#include "control/features/volumes/helpers/tree.h"
#include "control/features/volumes/helpers/verbs.h"
#include "control/features/volumes/helpers/xattrs.h"
#include "control/helpers/layer/feed.h"
#include "control/helpers/shared/jail.h"
#include "control/helpers/tar/put.h"

#define FOLDERS_MAX 1000

static int top;
static FILE *users, *groups; /* These files of the node resolve names in ACLs. A missing one is NULL. */

/* Opens a copy of the file. Through a descriptor of the file itself, the confined process could change its owner. */
static FILE *open_in_memory(const char *path)
{
	CLEAN_FILE FILE *f = fopen(path, "re");
	if (!f)
		return NULL;

	char *text = NULL;
	size_t cap = 0;
	ssize_t n = getdelim(&text, &cap, '\0', f);
	return n > 0 ? fmemopen(text, (size_t)n, "r") : NULL;
}

static bool resolve(bool group, const char *name, uint32_t *id)
{
	FILE *f = group ? groups : users;
	if (!f)
		return false;

	char line[1024], listed[256];
	rewind(f);
	while (fgets(line, sizeof(line), f))
		if (sscanf(line, "%255[^:]:%*[^:]:%u", listed, id) == 2 && !strcmp(listed, name))
			return true;
	return false;
}

static void set_xattr(const char *path, const char *name, const void *value, size_t n)
{
	if (lsetxattr(path, name, value, n, 0))
		tree_stop(VOLUME_EXIT_FAILED, "%.300s: %.100s: %s", path, name, strerror(errno));
}

/* Without an ACL in the archive, the file loses the one that it has inherited from its directory. */
static void set_acl(const struct tar_entry *e, const char *path, const char *name, const char *text)
{
	static uint8_t value[ACL_BYTES_MAX];
	struct xattr x;
	if (e->type == SYMTYPE || xattr_find(e->xattrs, e->xattrs_len, name, &x))
		return;

	if (!text) {
		(void)lremovexattr(path, name); /* Most files have none. */
		return;
	}

	size_t n = acl_parse(text, resolve, value);
	if (!n)
		tree_stop(VOLUME_EXIT_INVALID,
		          "%.300s: its ACL is malformed, or names a user or group that this node does not have; "
		          "tar --xattrs stores numbers too",
		          path);
	set_xattr(path, name, value, n);
}

/* GNU tar writes "=" as %3D, and "%" as %25. */
static void unescape(const char *from, char to[XATTR_NAME_MAX + 2])
{
	size_t n = 0;
	for (; *from && n <= XATTR_NAME_MAX; n++) {
		if (!strncmp(from, "%3D", 3)) {
			to[n] = '=';
			from += 3;
		} else if (!strncmp(from, "%25", 3)) {
			to[n] = '%';
			from += 3;
		} else {
			to[n] = *from++;
		}
	}
	to[n] = 0;
}

static void set_xattrs(const struct tar_entry *e, const char *path)
{
	char name[XATTR_NAME_MAX + 2];
	struct xattr x;

	set_acl(e, path, XATTR_ACL, e->acl[0]);
	if (e->type == DIRTYPE)
		set_acl(e, path, XATTR_DEFAULT_ACL, e->acl[1]);
	if (e->caps_len)
		set_xattr(path, "security.capability", e->caps, e->caps_len);

	for (size_t at = 0; xattr_next(e->xattrs, e->xattrs_len, &at, &x);) {
		unescape(x.name, name);
		if (xattr_is_portable(name))
			set_xattr(path, name, x.value, x.size);
	}
}

static void check_room(const char *, int64_t, int64_t size)
{
	tree_check_room(top, (uint64_t)size);
}

/* ---- top folders ---- */

static struct {
	char *v[FOLDERS_MAX];
	size_t n;
	bool loose; /* An entry is in none of the folders. */
	char wanted[PATH_MAX];
	bool found;
} folders;

/* Returns the part of path below folder, or NULL if path is elsewhere. */
static const char *path_below(const char *folder, const char *path)
{
	size_t n = strlen(folder);
	if (strncmp(path, folder, n))
		return NULL;

	if (path[n] == '/')
		return path + n + 1;
	return path[n] ? NULL : path + n;
}

/* The archive of /var/lib/data begins with that directory. Some archives have no entries of directories. */
static size_t top_folder_length(const struct tar_entry *e, const char *path)
{
	if (e->type == DIRTYPE)
		return strlen(path);

	const char *slash = strchr(path, '/');
	return slash ? (size_t)(slash - path) : 0;
}

static void note_folder(const struct tar_entry *e, const char *path)
{
	if (folders.loose)
		return;
	for (size_t i = folders.n; i > 0; i--)
		if (path_below(folders.v[i - 1], path))
			return;

	size_t n = top_folder_length(e, path);
	if (!n || folders.n == FOLDERS_MAX) {
		folders.loose = true;
		return;
	}

	char *folder = strndup(path, n);
	if (!folder)
		tree_fail("memory");
	folders.v[folders.n++] = folder;
}

static void print_folders(void)
{
	if (folders.loose)
		return;

	for (size_t i = 0; i < folders.n; i++)
		if (write_all(STDOUT_FILENO, folders.v[i], strlen(folders.v[i]) + 1))
			tree_fail("write");
}

static bool select_none(const struct tar_entry *e, char *path)
{
	note_folder(e, path);
	return false;
}

static bool select_wanted(const struct tar_entry *e, char *path)
{
	if (e)
		note_folder(e, path);

	const char *rest = *folders.wanted ? path_below(folders.wanted, path) : path;
	if (!rest)
		return false;

	if (*rest || (e && e->type == DIRTYPE))
		folders.found = true;
	memmove(path, rest, strlen(rest) + 1);
	return true;
}

/* ---- the archive ---- */

static void open_input(void)
{
	char why[TAR_WHY] = "";
	if (feed_start(STDIN_FILENO, -1, -1, why))
		tree_stop(VOLUME_EXIT_FAILED, "%s", why);
	tar_from(feed_next, NULL);
}

static void read_all(struct put_rules *rules)
{
	char why[TAR_WHY] = "";
	char hash[65];

	int rc = put_archive(rules, why);
	if (rc && rc != EINVAL)
		tree_stop(rc == ENOSPC ? VOLUME_EXIT_FULL : VOLUME_EXIT_FAILED, "%s", why);
	if (rc && !tar_is_cut())
		tree_stop(VOLUME_EXIT_INVALID, "%s", why);

	bool only_padding = tar_drain();
	if (feed_end(hash, why))
		tree_stop(VOLUME_EXIT_INVALID, "the archive cannot be decompressed: %s", why);
	if (rc || !tar_ended())
		tree_stop(VOLUME_EXIT_INVALID, "the archive is cut off, or it is no tar archive");
	if (!only_padding)
		tree_stop(VOLUME_EXIT_INVALID, "the archive is damaged: data follows the zeros that end it");

	/* The backup of an empty volume has the entry ".". */
	if (!rules->entries)
		tree_stop(VOLUME_EXIT_INVALID, "the archive has no entries: check the command that made it");
	print_folders();
}

void archive_list(void)
{
	open_input();
	rights_for_listing();
	read_all(&(struct put_rules){ .select = select_none });
}

static void unpack_to_top(const char *folder)
{
	struct put_rules rules = { .stored = check_room, .xattrs = set_xattrs, .select = select_wanted };
	if (folder && (strlen(folder) >= PATH_MAX || !put_clean(folder, folders.wanted)))
		tree_stop(VOLUME_EXIT_INVALID, "\"%.200s\" cannot be a folder of an archive", folder);

	users = open_in_memory("/etc/passwd");
	groups = open_in_memory("/etc/group");
	open_input();
	rights_for_unpacking(top);

	read_all(&rules);
	if (folder && !folders.found)
		tree_stop(VOLUME_EXIT_INVALID, "the archive has no folder \"%.200s\": tar -tf lists what it has",
		          folder);

	if (syncfs(top))
		tree_fail("write to the disk");
	tree_progress((uint64_t)rules.bytes, 0, 0);
}

void archive_unpack(const char *work, const char *folder)
{
	(void)tree_open_work(work, JAIL_READ_ONLY); /* It stays open to keep the lock. */

	int parent = tree_make_dir(AT_FDCWD, work);
	int plain = tree_make_dir(parent, VOLUME_TREE);
	top = tree_open_jail(plain, ".", 0);
	close(plain);
	close(parent);

	unpack_to_top(folder);
}

/* ---- a directory that cannot be exchanged ---- */

#define FILL_WORK ".mesh-restore"

static void check_empty(int dir, const char *path)
{
	struct tree_names names = tree_list(dir);
	for (size_t i = 0; i < names.n; i++)
		if (strcmp(names.v[i], FILL_WORK) && strcmp(names.v[i], "lost+found"))
			tree_stop(VOLUME_EXIT_FAILED,
			          "%.200s has files, and a directory of the machine is never replaced: empty it, or "
			          "restore under another name",
			          path);
	tree_names_free(&names);
}

static void copy_owner_and_mode(int from, int to)
{
	struct stat st;
	if (fstat(from, &st) || fchown(to, st.st_uid, st.st_gid) || fchmod(to, st.st_mode & 07777))
		tree_fail("set the owner");
}

void archive_fill(const char *path, const char *folder)
{
	int dir = tree_open_jail(AT_FDCWD, path, 0);
	check_empty(dir, path);

	tree_remove(dir, FILL_WORK); /* A failed restore may have left it. */
	int work = tree_lock(tree_make_dir(dir, FILL_WORK));
	top = tree_make_dir(work, VOLUME_TREE);
	copy_owner_and_mode(dir, top);
	unpack_to_top(folder);

	check_empty(dir, path);
	struct tree_names names = tree_list(top);
	for (size_t i = 0; i < names.n; i++)
		if (renameat(top, names.v[i], dir, names.v[i]))
			tree_fail("rename");
	tree_names_free(&names);

	copy_owner_and_mode(top, dir);
	if (unlinkat(work, VOLUME_TREE, AT_REMOVEDIR) || unlinkat(dir, FILL_WORK, AT_REMOVEDIR) || syncfs(dir))
		tree_fail("write to the disk");
}
