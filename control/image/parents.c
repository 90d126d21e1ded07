/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/image/parents.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "base/os/fs.h"
#include "base/core/map.h"
#include "base/core/mem.h"
#include "control/helpers/layer/layer.h"

#define LIST_MAX (256u << 20)
#define DIRECTORY (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
#define OVERLAY_ATTRIBUTES "trusted.overlay."

/* The path that was last opened in a layer. Paths come sorted, so the next one is usually below it. */
struct cursor {
	char *path; /* NULL: none yet */
	int fd;     /* -1: the layer has no such directory */
	bool hides; /* The layer hides that path in lower ones. */
};

struct stack {
	const struct str_list *layers;
	struct map *implied; /* for each layer, the paths that it has no entry for */
	struct map made;     /* paths in the new layer */
	char *out;
	struct cursor *cursors; /* for each layer, and then for the new one */
};

static int read_implied(const char *layer, struct map *out)
{
	CLEAN_FREE char *path = xasprintf("%s" LAYER_IMPLIED, layer);
	CLEAN_BUF struct buf b = { 0 };
	int rc = fs_read(path, LIST_MAX, &b, NULL);
	const char *all = buf_str(&b);
	for (size_t at = 0; !rc && at < b.len; at += strlen(all + at) + 1)
		(void)map_put(out, all + at, NULL);
	return rc == -ENOENT ? 0 : rc;
}

static bool is_opaque(int dir)
{
	char value = 0;
	return fgetxattr(dir, OVERLAY_ATTRIBUTES "opaque", &value, 1) == 1 && value == 'y';
}

static void cursor_close(struct cursor *c)
{
	if (c->path)
		mesh_clean_close(&c->fd);
	free(TAKE(c->path));
}

/* Opens a directory of a layer, and follows no link. -1: it has none. *hides: the layer hides that path in lower ones. */
static int open_in(const char *layer, struct cursor *c, const char *path, bool *hides)
{
	bool at_root = !c->path || !starts_with(path, c->path) || path[strlen(c->path)] != '/';
	CLEAN_FREE char *copy = xstrdup(at_root ? path : path + strlen(c->path) + 1);
	if (at_root) {
		cursor_close(c);
		*c = (struct cursor){ .fd = open(layer, DIRECTORY) };
	}

	for (char *rest = copy, *name; c->fd >= 0 && (name = strsep(&rest, "/")); at_root = false) {
		c->hides |= !at_root && is_opaque(c->fd); /* overlayfs ignores the mark on a layer's root */
		int below = openat(c->fd, name, DIRECTORY);
		c->hides |= below < 0 && errno != ENOENT;
		close(c->fd);
		c->fd = below;
	}

	str_set(&c->path, path);
	*hides = c->hides;
	return c->fd < 0 ? -1 : fcntl(c->fd, F_DUPFD_CLOEXEC, 0);
}

/* A directory in the layers of an image; -1: none. */
struct found {
	int shown;     /* the one that an overlay shows */
	int described; /* if that one is implied: the highest one below it that has an entry */
};

static struct found find(const struct stack *s, const char *path)
{
	struct found f = { -1, -1 };
	bool ends = false;
	for (size_t i = 0; i < s->layers->n && !ends; i++) {
		CLEAN_CLOSE int fd = open_in(s->layers->v[i], &s->cursors[i], path, &ends);
		bool has_entry = fd >= 0 && !map_has(&s->implied[i], path);
		if (f.shown < 0)
			f.shown = TAKE_FD(fd);
		else if (has_entry)
			f.described = TAKE_FD(fd);
		ends |= has_entry;
	}
	return f;
}

static void found_close(struct found *f)
{
	mesh_clean_close(&f->shown);
	mesh_clean_close(&f->described);
}

/* Copies the extended attributes that a container can see. to -1: only counts them. Returns their number, or -errno. */
static int copy_attributes(int from, int to)
{
	CLEAN_FREE char *names = xrealloc(NULL, XATTR_LIST_MAX), *value = xrealloc(NULL, XATTR_SIZE_MAX);
	ssize_t len = flistxattr(from, names, XATTR_LIST_MAX);
	int count = 0;
	for (const char *name = names; len > 0 && name < names + len; name += strlen(name) + 1) {
		if (starts_with(name, OVERLAY_ATTRIBUTES))
			continue;
		ssize_t n = to < 0 ? 0 : fgetxattr(from, name, value, XATTR_SIZE_MAX);
		if (n < 0 || (to >= 0 && fsetxattr(to, name, value, (size_t)n, 0)))
			return -errno;
		count++;
	}
	return count;
}

static bool shown_wrongly(const struct stack *s, const char *path)
{
	struct found f = find(s, path);
	struct stat is, should;
	bool wrong = f.described >= 0 && !fstat(f.shown, &is) && !fstat(f.described, &should) &&
	             (is.st_mode != should.st_mode || is.st_uid != should.st_uid || is.st_gid != should.st_gid ||
	              copy_attributes(f.described, -1) > copy_attributes(f.shown, -1));
	found_close(&f);
	return wrong;
}

/* Makes path and its parents in the new layer. */
static int make_path(struct stack *s, const char *path)
{
	CLEAN_FREE char *copy = xstrdup(path);
	CLEAN_CLOSE int fd = mkdir(s->out, 0755) && errno != EEXIST ? -1 : open(s->out, DIRECTORY);
	for (char *rest = copy, *name; fd >= 0 && (name = strsep(&rest, "/"));) {
		CLEAN_FREE char *so_far = xstrndup(path, (size_t)(name - copy) + strlen(name));
		CLEAN_CLOSE int parent = TAKE_FD(fd);
		if (mkdirat(parent, name, 0700) && errno != EEXIST)
			return -errno;
		(void)map_put(&s->made, so_far, NULL);
		fd = openat(parent, name, DIRECTORY);
	}
	return fd < 0 ? -errno : 0;
}

/* Gives a directory of the new layer what the image's layers say about it. */
static int dress(const struct stack *s, const char *path)
{
	struct found f = find(s, path);
	struct stat st;
	bool hides;
	int from = f.described >= 0 ? f.described : f.shown;
	CLEAN_CLOSE int to = open_in(s->out, &s->cursors[s->layers->n], path, &hides);
	int rc = fstat(from, &st) || fchown(to, st.st_uid, st.st_gid) || fchmod(to, st.st_mode & 07777) ||
	                         futimens(to, (struct timespec[]){ st.st_mtim, st.st_mtim })
	                 ? -errno
	                 : copy_attributes(from, to);
	found_close(&f);
	return rc < 0 ? rc : 0;
}

int parents_make(const char *image, const struct str_list *layers)
{
	struct stack s = { layers, xcalloc(layers->n, sizeof(*s.implied)), .out = xasprintf("%s/" PARENTS_DIR, image) };
	s.cursors = xcalloc(layers->n + 1, sizeof(*s.cursors));
	int rc = 0;
	for (size_t i = 0; i < layers->n && !rc; i++)
		rc = read_implied(layers->v[i], &s.implied[i]);
	for (size_t i = 0; i + 1 < layers->n; i++)
		MAP_FOREACH(&s.implied[i], e)
			if (!rc && !map_has(&s.made, e->key) && shown_wrongly(&s, e->key))
				rc = make_path(&s, e->key);
	/* This comes last, because new directories change the time of their parent and inherit from it. */
	MAP_FOREACH(&s.made, e)
		if (!rc)
			rc = dress(&s, e->key);
	for (size_t i = 0; i < layers->n; i++)
		map_fini(&s.implied[i]);
	for (size_t i = 0; i <= layers->n; i++)
		cursor_close(&s.cursors[i]);
	free(s.cursors);
	map_fini(&s.made);
	free(s.implied);
	free(s.out);
	return rc;
}
