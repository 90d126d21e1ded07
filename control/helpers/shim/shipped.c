/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Unpacks the files that a release ships, in a child that has their folder as its root and no capabilities.
 * A second child writes them into a folder for data.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "base/os/io.h"
#include "base/spec/shipped.h"
#include "control/helpers/shared/jail.h"
#include "control/helpers/shim/merge.h"
#include "control/helpers/shim/shim.h"
#include "control/helpers/tar/put.h"

#define WHY_FD 3

/* ---- in the child ---- */

static struct {
	const char *p;
	size_t len;
	bool strange; /* it has an entry that git cannot have */
} archive;

static ssize_t whole_archive(const char **piece)
{
	size_t n = archive.len;
	*piece = archive.p;
	archive.len = 0;
	return (ssize_t)n;
}

static bool is_plain(const struct tar_entry *e, char *)
{
	bool plain = e && strchr("025", e->type) && !e->sparse && !(e->mode & ~0777u) && !e->caps_len && !e->xattrs_len;
	archive.strange |= !plain;
	return plain;
}

static int unpack(const char *folder, int64_t mtime, char why[TAR_WHY])
{
	struct put_rules rules = { .own = true, .mtime = mtime, .select = is_plain };
	int root = jail_open(AT_FDCWD, folder, 0);
	if (root < 0 || !jail_enter(root))
		return snprintf(why, TAR_WHY, "%s: %s", folder, strerror(errno));
	jail_forget_environment();
	confine(&(struct confine){ .name = "mesh-files", .has_root = true, .calls = JAIL_WRITE_CALLS });
	tar_from(whole_archive, NULL);
	int rc = put_archive(&rules, why);
	if (!rc && archive.strange)
		return snprintf(why, TAR_WHY, "the archive has more than plain files, folders and symbolic links");
	return !rc && !tar_ended() ? snprintf(why, TAR_WHY, "the archive is cut off") : rc;
}

/* The work of a child gets the name of the task's folder with the archive's files, and the bytes of a struct shim_file. */
typedef int (*work_fn)(const char *folder, const uint8_t *p, size_t n, char why[TAR_WHY]);

static int unpack_archive(const char *folder, const uint8_t *p, size_t n, char why[TAR_WHY])
{
	int64_t mtime;
	if (n < sizeof(mtime))
		return 1;

	memcpy(&mtime, p, sizeof(mtime));
	archive.p = (const char *)p + sizeof(mtime);
	archive.len = n - sizeof(mtime);
	return unpack(folder, mtime, why);
}

/* The folder's files may belong to any user. The lock lets the tasks that share the folder take turns. */
static int merge_into_folder(const char *folder, const uint8_t *p, size_t n, char why[TAR_WHY])
{
	CLEAN_FREE char *path = xstrndup((const char *)p, n);
	CLEAN_FREE char *files = xasprintf("%s/" SHIPPED_TOP, folder);
	CLEAN_FREE char *parent = xstrndup(path, (size_t)(basename(path) - path));
	struct stat st;
	bool is_single = !lstat(files, &st) && S_ISREG(st.st_mode);

	int from = jail_open(AT_FDCWD, is_single ? folder : files, JAIL_READ_ONLY);
	const char *target = is_single ? parent : path;
	int to = from < 0 ? -1 : jail_open(AT_FDCWD, target, 0);
	if (to < 0 || !merge_lock(to) || !jail_enter(to))
		return snprintf(why, TAR_WHY, "%.150s: %s", path, strerror(errno));

	jail_forget_environment();
	confine(&(struct confine){ .name = "mesh-folder",
	                           .caps = JAIL_READ_CAPS | CONFINE_CAP(CAP_FOWNER),
	                           .has_root = true,
	                           .calls = JAIL_WRITE_CALLS "rename renameat renameat2 syncfs" });
	if (is_single)
		return merge_single(from, SHIPPED_TOP, to, basename(path), why, TAR_WHY);
	return merge_files(from, to, why, TAR_WHY);
}

[[noreturn]] static void child(work_fn work, const char *folder, const uint8_t *p, size_t n, int out)
{
	char why[TAR_WHY] = "";
	if (dup2(out, WHY_FD) < 0)
		_exit(1);
	closefrom(WHY_FD + 1);
	int rc = work(folder, p, n, why);
	_exit(write_all(WHY_FD, why, strlen(why)) || rc);
}

/* ---- in the shim ---- */

static int refuse(char *why, const char *text)
{
	snprintf(why, SHIM_LINE_MAX, "cannot unpack the files of the release: %s", text);
	for (char *c = why; *c; c++) /* a name may have a line end, which would end the shim's message */
		*c = *c == '\n' ? ' ' : *c;
	return -1;
}

static int run_child(work_fn work, const char *folder, const uint8_t *p, size_t n, char why[SHIM_LINE_MAX])
{
	char said[TAR_WHY] = "";
	int ends[2], status;
	if (pipe2(ends, O_CLOEXEC))
		return refuse(why, strerror(errno));
	pid_t pid = fork();
	if (!pid)
		child(work, folder, p, n, ends[1]);
	close(ends[1]);
	bool ended = pid > 0 && TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) == pid;
	bool spoke = ended && read(ends[0], said, sizeof(said) - 1) > 0;
	close(ends[0]);
	if (!ended || status)
		return refuse(why, spoke ? said : "mesh-files has failed");
	return 0;
}

int shipped_merge(const char *name, const uint8_t *p, size_t n, char why[SHIM_LINE_MAX])
{
	char folder[64];
	snprintf(folder, sizeof(folder), SHIM_ARCHIVE "%s", name + strlen(SHIM_FOLDER));
	return run_child(merge_into_folder, folder, p, n, why);
}

int shipped_unpack(const char *folder, const uint8_t *p, size_t n, char why[SHIM_LINE_MAX])
{
	char top[64];
	struct stat st;
	if (mkdir(folder, 0700))
		return refuse(why, strerror(errno));
	if (run_child(unpack_archive, folder, p, n, why))
		return -1;

	/* The runtime would follow a link here, on the machine. */
	snprintf(top, sizeof(top), "%s/" SHIPPED_TOP, folder);
	return lstat(top, &st) || !(S_ISREG(st.st_mode) || S_ISDIR(st.st_mode))
	               ? refuse(why, "the archive has no file or folder \"" SHIPPED_TOP "\"")
	               : 0;
}
