/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/ship/pack.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "base/core/mem.h"
#include "base/core/sha256.h"
#include "base/spec/shipped.h"
#include "base/text/base64.h"
#include "base/text/path.h"
#include "cli/compose/compose.h"
#include "cli/core/api.h"
#include "cli/core/tar.h"

#define PART_MAX (960u << 10) /* a config has less than 1000 KiB */
#define PART_MEAN (512u << 10)
#define DEPTH_MAX 100

struct walk {
	const struct pack_source *from;
	size_t room;
	struct buf tar;
	struct VEC(size_t) cuts; /* where parts end */
	bool has_files, has_folders;
	struct str_list *left_out;
	struct mesh_err *err;
};

void pack_fini(struct pack *p)
{
	json_decref(p->parts);
	json_decref(p->archives);
	strs_clear(&p->left_out);
}

/* ---- the archive; each path begins with a slash, or is "" ---- */

static int too_large(const struct walk *w, const char *path)
{
	return mesh_fail(w->err, MESH_E_INVALID,
	                 "with %.150s%.150s, the mounted files of the stack are larger than %u MiB: copy large files "
	                 "into an image (build), or keep them in a volume",
	                 w->from->path, path, SHIPPED_MAX >> 20);
}

static int unreadable(const struct walk *w, const char *path)
{
	return mesh_fail(w->err, -errno, "%.150s%.150s", w->from->path, path);
}

/* A file's name and size choose whether it begins a part, so a change leaves the other parts as they are. */
static bool begins_part(const char *path, size_t size)
{
	uint8_t hash[SHA256_BYTES];

	sha256_hmac("", 0, path, strlen(path), hash);
	struct rd r = rd_of(hash, sizeof(hash));
	return rd_u32(&r) % PART_MEAN < size;
}

static int put_entry(struct walk *w, const char *path, mode_t mode, const void *p, size_t n)
{
	CLEAN_FREE char *name = xasprintf(SHIPPED_TOP "%s", path);

	if (begins_part(path, n))
		vec_push(&w->cuts, w->tar.len);
	tar_put_entry(&w->tar, name, mode, p, n);
	return w->tar.len + 2 * TAR_BLOCK > w->room ? too_large(w, path) : 0;
}

static int put_file(struct walk *w, int fd, const struct stat *st, const char *path)
{
	if ((size_t)st->st_size > w->room)
		return too_large(w, path);
	CLEAN_FREE char *data = xcalloc((size_t)st->st_size + 1, 1);
	ssize_t n = read(fd, data, (size_t)st->st_size);
	if (n < 0)
		return unreadable(w, path);
	w->has_files |= !path_is_placeholder(path);
	return put_entry(w, path, S_IFREG | (st->st_mode & S_IXUSR ? 0755 : 0644), data, (size_t)n);
}

static int put_opened(struct walk *w, int fd, const char *path, unsigned depth);

static int put_named(struct walk *w, int dir, const char *name, const char *path, unsigned depth)
{
	char link[PATH_MAX];
	ssize_t n = readlinkat(dir, name, link, sizeof(link));

	if (n > 0) {
		w->has_files = true;
		return put_entry(w, path, S_IFLNK | 0777, link, (size_t)n);
	}
	CLEAN_CLOSE int fd = openat(dir, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	if (fd < 0)
		return errno == ENXIO ? 0 : unreadable(w, path); /* ENXIO: a socket */
	return put_opened(w, fd, path, depth);
}

static int by_bytes(const struct dirent **a, const struct dirent **b)
{
	return strcmp((*a)->d_name, (*b)->d_name);
}

static int put_folder(struct walk *w, int fd, const char *path, unsigned depth)
{
	CLEAN_FREE struct dirent **list = NULL;

	if (depth > DEPTH_MAX || strlen(path) > PATH_MAX / 2)
		return mesh_fail(w->err, MESH_E_INVALID, "%.150s%.150s: the folders are nested too deeply",
		                 w->from->path, path);
	w->has_folders |= depth > 0;
	int n = scandirat(fd, ".", &list, NULL, by_bytes);
	int rc = n < 0 ? unreadable(w, path) : put_entry(w, path, S_IFDIR | 0755, NULL, 0);
	for (int i = 0; i < n; i++) {
		CLEAN_FREE struct dirent *e = list[i];
		CLEAN_FREE char *below = xasprintf("%s/%s", path, e->d_name);
		bool skipped = streq(e->d_name, ".") || streq(e->d_name, "..") || streq(e->d_name, ".git");
		if (rc || skipped)
			continue;
		if (!w->from->only || map_has(w->from->only, below))
			rc = put_named(w, fd, e->d_name, below, depth + 1);
		else
			strs_addf(w->left_out, "%s%s", w->from->path, below);
	}
	return rc;
}

static int put_opened(struct walk *w, int fd, const char *path, unsigned depth)
{
	struct stat st;

	if (fstat(fd, &st))
		return unreadable(w, path);
	return S_ISDIR(st.st_mode)   ? put_folder(w, fd, path, depth)
	       : S_ISREG(st.st_mode) ? put_file(w, fd, &st, path)
	                             : 0;
}

/* ---- its parts ---- */

/* The name has at most 64 characters. Its hash depends on the stack, because a long stack's name is cut. */
static void add_part(struct pack *p, const char *stack, const uint8_t *data, size_t n, json_t *names)
{
	uint8_t hash[SHA256_BYTES];
	CLEAN_BUF struct buf name = { 0 };
	CLEAN_FREE char *text = base64_dup(data, n, false);

	sha256_hmac(stack, strlen(stack), data, n, hash);
	buf_printf(&name, "%.33s_files-", stack);
	for (size_t i = 0; i < 12; i++)
		buf_printf(&name, "%02x", hash[i]);
	json_object_set_new(p->parts, buf_str(&name), json_string(text));
	json_array_append_new(names, json_string(buf_str(&name)));
}

static json_t *cut(struct pack *p, struct walk *w)
{
	json_t *names = json_array();
	size_t at = 0;

	buf_put(&w->tar, tar_zeros, sizeof(tar_zeros));
	vec_push(&w->cuts, w->tar.len);
	for (size_t i = 0; i < w->cuts.len; i++)
		for (size_t n; (n = MIN(w->cuts.data[i] - at, (size_t)PART_MAX)); at += n)
			add_part(p, w->from->stack, w->tar.data + at, n, names);
	p->bytes += w->tar.len;
	return names;
}

int pack_add(struct pack *p, const struct pack_source *from, json_t *answer, struct mesh_err *err)
{
	struct walk w = { from, SHIPPED_MAX - p->bytes, .left_out = &p->left_out, .err = err };

	if (!p->parts)
		*p = (struct pack){ json_object(), json_object() };
	int rc = json_object_get(p->archives, from->path) ? 0 : put_opened(&w, from->fd, "", 0);
	if (!rc && w.has_files)
		json_object_set_new_nocheck(p->archives, from->path, cut(p, &w));

	struct stat st;
	if (!fstat(from->fd, &st) && S_ISDIR(st.st_mode))
		jset(answer, "Folder", json_true());
	if (json_object_get(p->archives, from->path))
		json_object_set(answer, "Parts", json_object_get(p->archives, from->path));
	else if (!rc && w.has_folders)
		jset(answer, "Warning",
		     json_sprintf(
			     "%s has only empty folders, so it counts as a folder for data. Its node does not make the "
			     "folders in it: let the task make them",
			     from->path));
	buf_fini(&w.tar);
	vec_fini(&w.cuts);
	return rc;
}

void pack_fill_plan(const struct pack *p, const char *stack, json_t *plan)
{
	EACH(config, jo(plan, "configs")) {
		json_t *data = json_object_get(p->parts, js(config, "name"));
		if (!data)
			continue;
		jset(config, "external", json_false());
		jset(config, "body",
		     json_pack("{s:s,s:{s:s,s:s},s:O}", "Name", js(config, "name"), "Labels", STACK_LABEL, stack,
		               SHIPPED_PART_LABEL, "true", "Data", data));
	}
}
