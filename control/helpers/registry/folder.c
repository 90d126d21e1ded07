/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/registry/folder.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <sys/file.h>
#include <time.h>

#include "base/core/mem.h"
#include "base/core/sha256.h"
#include "base/os/fs.h"
#include "control/helpers/registry/registry.h"

#define KEEP_S (24 * 3600)
#define FILES_MAX 1100 /* more than the layers and documents of an image */

static const struct folder_config *config;
static int lock; /* open, and locked, until both processes have ended */

int folder_open(const struct folder_config *c, struct mesh_err *err)
{
	config = c;
	if (!c->dir)
		return 0;
	CLEAN_FREE char *blobs = xasprintf("%s/blobs/sha256", c->dir), *documents = xasprintf("%s/manifests", c->dir),
			*path = xasprintf("%s/" REGISTRY_LOCK, c->dir);
	int rc = fs_make_dirs(blobs, 0700, err);
	if (!rc)
		rc = fs_make_dirs(documents, 0700, err);
	lock = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	return !rc && (lock < 0 || flock(lock, LOCK_EX)) ? mesh_fail(err, -errno, "cannot lock '%s'", path) : rc;
}

bool folder_is_wanted(void)
{
	struct stat st;
	return !fstat(lock, &st) && st.st_nlink;
}

static int count_file(struct mesh_err *err)
{
	static unsigned files;
	return config->dir && files++ < FILES_MAX ? 0 : mesh_fail(err, MESH_E_INVALID, "the image has too many parts");
}

/* ---- what the node has ---- */

bool folder_has(const char *hex)
{
	static struct buf have;
	if (!have.len && config->have && fs_read(config->have, 64u << 20, &have, NULL))
		buf_clear(&have);
	return strstr(buf_str(&have), hex);
}

bool folder_read_stored(enum request_kind kind, const char *hex, struct buf *out)
{
	char is[72] = "";
	glob_t found = { 0 };
	CLEAN_BUF struct buf pattern = { 0 };
	if (!config->store)
		return false;
	for (const char *p = config->store; *p; p++)
		buf_printf(&pattern, "%s%c", strchr("*?[\\", *p) ? "\\" : "", *p);
	buf_printf(&pattern, kind == REQUEST_STORED_CONFIG ? "/%s/config.json" : "/*/manifests/%s", hex);
	size_t n = glob(buf_str(&pattern), GLOB_NOSORT, NULL, &found) ? 0 : found.gl_pathc;
	for (size_t i = 0; i < n && !streq(is + 7, hex); i++) {
		buf_clear(out);
		if (!fs_read(found.gl_pathv[i], DOCUMENT_BYTES_MAX, out, NULL))
			sha256_text(out->data, out->len, is);
	}
	globfree(&found);
	return streq(is + 7, hex);
}

/* ---- documents ---- */

static int put(const char *folder, const char *name, const void *p, size_t n, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/%s%s", config->dir, folder, name);
	return fs_write(path, p, n, 0600, FS_CACHED, err);
}

/* The layout's index names only the image found, so that whoever reads it needs not choose again. */
static int write_index(const char *digest, size_t size, struct mesh_err *err)
{
	CLEAN_FREE char *text =
		xasprintf("{\"schemaVersion\":2,\"manifests\":[{\"mediaType\":\"application/vnd.oci.image."
	                  "manifest.v1+json\",\"digest\":\"%s\",\"size\":%zu}]}",
	                  digest, size);
	return put("", "index.json", text, strlen(text), err);
}

int folder_put(enum request_kind kind, const struct buf *document, struct mesh_err *err)
{
	char digest[72];
	sha256_text(document->data, document->len, digest);
	int rc = count_file(err);
	if (!rc)
		rc = put(kind == REQUEST_PUT_DOCUMENT ? "manifests/" : "blobs/sha256/", digest + 7, document->data,
		         document->len, err);
	return !rc && kind == REQUEST_PUT_MANIFEST ? write_index(digest, document->len, err) : rc;
}

/* ---- layers ---- */

static void remove_old(const char *keep)
{
	CLEAN_DIR DIR *d = opendir(keep);
	for (struct dirent *e; d && (e = readdir(d));) {
		struct stat st;
		if (e->d_name[0] != '.' && !fstatat(dirfd(d), e->d_name, &st, 0) && time(NULL) - st.st_mtime > KEEP_S)
			(void)unlinkat(dirfd(d), e->d_name, 0); /* another pull may have removed it */
	}
}

/* The second name of a layer's file; NULL: none. Each registry has its own, so a slow one holds up no other. */
static char *kept_path(const char *hex)
{
	static bool swept;
	if (!config->keep || fs_make_dirs(config->keep, 0700, NULL))
		return NULL;
	if (!swept)
		remove_old(config->keep);
	swept = true;
	return xasprintf("%s/%s@%.*s", config->keep, hex, (int)strcspn(config->ref, "/"), config->ref);
}

static int64_t started_s(void) /* the machine */
{
	struct timespec up;
	clock_gettime(CLOCK_BOOTTIME, &up);
	return time(NULL) - up.tv_sec;
}

/* Opens the file that an earlier pull may have left, or that another one is writing, and links it to path. -1: none. */
static int take_kept(const char *kept, const char *path, int64_t size)
{
	struct stat st, named;
	CLEAN_CLOSE int fd = open(kept, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0 || fstat(fd, &st) || st.st_size > size)
		return -1;
	/* A power cut may have left holes in the file. */
	if (st.st_mtime <= started_s() && (flock(fd, LOCK_EX | LOCK_NB) || fstat(fd, &st) ||
	                                   (st.st_mtime <= started_s() && ftruncate(fd, 0)) || flock(fd, LOCK_UN)))
		return -1;
	if (link(kept, path))
		return -1;
	if (stat(path, &named) || st.st_ino != named.st_ino) {
		(void)unlink(path); /* the caller makes a file of its own there */
		return -1;
	}
	return TAKE_FD(fd);
}

int folder_open_layer(const char *hex, int64_t size, int *fd, struct mesh_err *err)
{
	int rc = count_file(err);
	if (rc)
		return rc;
	CLEAN_FREE char *path = xasprintf("%s/blobs/sha256/%s", config->dir, hex), *kept = kept_path(hex);
	*fd = kept ? take_kept(kept, path, size) : -1;
	if (*fd >= 0)
		return 1;
	*fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600); /* a document may have that name */
	return *fd < 0 ? mesh_fail(err, -errno, "cannot write '%s'", path) : 0;
}

void folder_forget_layer(const char *hex)
{
	CLEAN_FREE char *kept = kept_path(hex);
	if (kept)
		(void)unlink(kept); /* another pull may have removed it */
}
