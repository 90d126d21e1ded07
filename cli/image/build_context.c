/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/image/build_context.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>

#include "base/os/fs.h"
#include "base/os/io.h"
#include "base/core/mem.h"
#include "base/text/text.h"
#include "cli/core/program.h"
#include "cli/core/tar.h"
#include "cli/image/ignore.h"

#define OWN_FILE ".dockerfile.mesh" /* name in the archive of a Dockerfile that is not in the context */
#define IGNORE_FILE ".dockerignore"
#define TEXT_MAX_BYTES (1u << 20)

struct packing {
	char *dir, *file;
	struct buf ignored; /* the text of the patterns */
	bool other_ignored; /* it is not that of the directory's .dockerignore */
	struct str_list patterns;
	bool deep;               /* an exception with wildcards for directories has brought back a file */
	struct buf first, names; /* as tar_pack takes them */
};

/* ---- the files of the directory ---- */

static bool is_above(const char *dir, const char *path)
{
	return !strncmp(dir, path, strlen(dir)) && path[strlen(dir)] == '/';
}

/* The daemon needs the Dockerfile in any case, and hides it from COPY if the patterns say so. See also add_patterns. */
static bool wanted(const struct packing *p, const char *name)
{
	if (streq(name, IGNORE_FILE) || (streq(name, OWN_FILE) && streq(p->file, OWN_FILE)))
		return false;
	return streq(name, p->file) || !ignore_matches(&p->patterns, name);
}

/* Does an exception name something below the directory without wildcards for it? */
static bool is_named_below(const struct packing *p, const char *dir)
{
	for (size_t i = 0; i < p->patterns.n; i++)
		if (*p->patterns.v[i] == '!' && is_above(dir, p->patterns.v[i] + 1))
			return true;
	return false;
}

static int walk(struct packing *p, const char *dir, struct mesh_err *err);

static int visit(struct packing *p, const char *name, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", p->dir, name);
	bool take = wanted(p, name);
	size_t before = p->names.len, n = strlen(name) + 1;
	struct stat st;

	if (!take && !is_above(name, p->file) && !ignore_excepts_below(&p->patterns, name))
		return 0;
	/* tar would go on without such a file, and the daemon would build an image that lacks it. */
	if (lstat(path, &st) || ((S_ISREG(st.st_mode) || S_ISDIR(st.st_mode)) && access(path, R_OK)))
		return take ? mesh_fail(err, -errno, "cannot read %.400s; name it in " IGNORE_FILE " to leave it out",
		                        path)
		            : 0;
	if (S_ISSOCK(st.st_mode))
		return 0;
	buf_put(&p->names, name, n);
	int rc = S_ISDIR(st.st_mode) ? walk(p, name, err) : 0;
	if (!take && p->names.len == before + n)
		p->names.len = before;
	else if (!take && !is_above(name, p->file) && !is_named_below(p, name))
		p->deep = true;
	return rc;
}

static int by_name(const struct dirent **a, const struct dirent **b)
{
	return strcmp((*a)->d_name, (*b)->d_name);
}

static int walk(struct packing *p, const char *dir, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", p->dir, dir);
	struct dirent **entries = NULL;
	int n = scandir(path, &entries, NULL, by_name);
	int rc = n < 0 ? mesh_fail(err, -errno, "cannot read %.400s", path) : 0;

	for (int i = 0; i < n; i++) {
		CLEAN_FREE char *name = xasprintf("%s%s%s", dir, *dir ? "/" : "", entries[i]->d_name);
		if (!rc && !streq(entries[i]->d_name, ".") && !streq(entries[i]->d_name, ".."))
			rc = visit(p, name, err);
		free(entries[i]);
	}
	free(entries);
	return rc;
}

/* ---- the Dockerfile and the patterns ---- */

/* "FILE.dockerignore" beside the Dockerfile counts instead of the directory's. file may be NULL. */
static int read_patterns(struct packing *p, const char *file, struct mesh_err *err)
{
	CLEAN_FREE char *own = file ? xasprintf("%s" IGNORE_FILE, file) : NULL;
	CLEAN_FREE char *usual = xasprintf("%s/" IGNORE_FILE, p->dir);

	p->other_ignored = own && access(own, F_OK) == 0;
	const char *path = p->other_ignored ? own : usual;
	int rc = fs_read(path, TEXT_MAX_BYTES, &p->ignored, err);
	if (rc == -ENOENT)
		return 0;
	if (!rc)
		rc = text_plain_bytes(&p->ignored, path, err);
	return rc ? rc : ignore_parse(buf_str(&p->ignored), path, &p->patterns, err);
}

static void hide(struct packing *p, const char *name)
{
	buf_puts(&p->ignored, "\n");
	for (; *name; name++)
		buf_printf(&p->ignored, "%s%c", strchr("*?[\\", *name) ? "\\" : "", *name);
}

/*
 * Adds .dockerignore, which the daemon applies once more. It gets more lines where the daemon would show COPY a file that
 * the directory does not have, or would not look for exceptions in an ignored directory.
 */
static void add_patterns(struct packing *p)
{
	CLEAN_FREE char *usual = xasprintf("%s/" IGNORE_FILE, p->dir);
	bool own_file = streq(p->file, OWN_FILE), exists = access(usual, F_OK) == 0;

	if (!own_file && !p->other_ignored && !p->deep) {
		if (exists)
			buf_put(&p->names, IGNORE_FILE, sizeof(IGNORE_FILE));
		return;
	}
	if (p->deep)
		buf_puts(&p->ignored, "\n!**");
	if (p->other_ignored || !exists || (p->deep && ignore_matches(&p->patterns, IGNORE_FILE)))
		hide(p, IGNORE_FILE);
	if (own_file || (p->deep && ignore_matches(&p->patterns, p->file)))
		hide(p, p->file);
	buf_puts(&p->ignored, "\n");
	tar_put(&p->first, IGNORE_FILE, p->ignored.data, p->ignored.len);
}

static void add_text(struct packing *p, const char *text)
{
	p->file = xstrdup(OWN_FILE);
	tar_put(&p->first, OWN_FILE, text, strlen(text));
}

static int find_file(struct packing *p, const char *file, struct mesh_err *err)
{
	CLEAN_FREE char *real = realpath(file, NULL);
	struct buf text = { 0 };
	struct stat st;

	if (real && is_above(p->dir, real) && stat(real, &st) == 0 && S_ISREG(st.st_mode)) {
		p->file = xstrdup(real + strlen(p->dir) + 1);
		return 0;
	}
	int rc = fs_read(file, TEXT_MAX_BYTES, &text, err);
	if (!rc)
		add_text(p, buf_str(&text));
	buf_fini(&text);
	return rc ? mesh_wrap(err, rc, "no Dockerfile") : 0;
}

/* Starts tar, unless rc is an error, and frees p. */
static int pack(struct build_context *x, struct packing *p, int rc, struct mesh_err *err)
{
	if (!rc && (x->pid = tar_pack(&p->first, p->dir ? p->dir : "/", &p->names, &x->fd, err)) < 0)
		rc = x->pid;
	if (!rc)
		x->file = TAKE(p->file);
	free(p->dir);
	free(p->file);
	buf_fini(&p->ignored);
	strs_clear(&p->patterns);
	buf_fini(&p->first);
	buf_fini(&p->names);
	return rc;
}

int build_context_open(struct build_context *x, const char *dir, const char *file, const char *text,
                       struct mesh_err *err)
{
	struct packing p = { .dir = realpath(dir, NULL) };
	struct stat st;
	int rc = 0;

	if (!p.dir || stat(p.dir, &st))
		rc = mesh_fail(err, -errno, "%.300s", dir);
	else if (!S_ISDIR(st.st_mode))
		rc = mesh_fail(err, MESH_E_INVALID, "%.300s: not a directory", dir);
	else if (text)
		add_text(&p, text);
	else
		rc = find_file(&p, file, err);
	if (!rc)
		rc = read_patterns(&p, text ? NULL : file, err);
	if (!rc)
		rc = walk(&p, "", err);
	if (!rc)
		add_patterns(&p);
	return pack(x, &p, rc, err);
}

/* ---- standard input ---- */

/* Reads until b has at least n bytes, or the input ends. */
static int read_stdin(struct buf *b, size_t n, struct mesh_err *err)
{
	for (ssize_t got = 1; got && b->len < n;) {
		got = read(0, buf_reserve(b, 65536), 65536);
		if (got < 0 && errno != EINTR)
			return mesh_fail(err, -errno, "reading standard input");
		b->len += got > 0 ? (size_t)got : 0;
	}
	return 0;
}

/* The first block of a tar archive has a NUL. The others are the marks of gzip, bzip2, xz and zstd. */
static bool is_archive(struct buf *b)
{
	static const char *const marks[] = { "\x1f\x8b", "BZh",
		                             "\xfd"
		                             "7zXZ",
		                             "\x28\xb5\x2f\xfd" };

	for (size_t i = 0; i < ARRAY_SIZE(marks); i++)
		if (!strncmp(buf_str(b), marks[i], strlen(marks[i])))
			return true;
	return b->len >= TAR_BLOCK && memchr(b->data, 0, TAR_BLOCK);
}

struct stdin_copy {
	struct buf *pending;
	const int *pipe;
};

static int copy_stdin(const void *arg)
{
	const struct stdin_copy *copy = arg;

	close(copy->pipe[0]);
	while (copy->pending->len) {
		if (write_all(copy->pipe[1], copy->pending->data, copy->pending->len))
			return 1;
		buf_clear(copy->pending);
		if (read_stdin(copy->pending, 1, NULL))
			return 1;
	}
	return 0;
}

/* A child writes what has been read, and then the rest. */
static int pass_on(struct build_context *x, struct buf *in, struct mesh_err *err)
{
	int p[2];

	if (pipe2(p, O_CLOEXEC))
		return mesh_fail(err, -errno, "pipe");
	x->pid = program_fork(copy_stdin, &(struct stdin_copy){ in, p });
	int rc = x->pid < 0 ? mesh_fail(err, x->pid, "fork") : 0;
	close(p[1]);
	if (rc)
		close(p[0]);
	x->fd = p[0];
	return rc;
}

int build_context_open_stdin(struct build_context *x, const char *file, struct mesh_err *err)
{
	struct packing p = { 0 };
	struct buf in = { 0 };
	int rc = read_stdin(&in, TAR_BLOCK, err);

	if (!rc && is_archive(&in)) {
		rc = pass_on(x, &in, err);
		x->file = rc ? NULL : xstrdup(file);
		buf_fini(&in);
		return rc;
	}
	if (!rc && *file)
		rc = mesh_fail(err, MESH_E_INVALID,
		               "standard input is no archive, so it is the Dockerfile: leave out --file");
	if (!rc)
		rc = read_stdin(&in, TEXT_MAX_BYTES + 1, err);
	if (!rc && in.len > TEXT_MAX_BYTES)
		rc = mesh_fail(err, MESH_E_INVALID, "standard input is no archive, and too long for a Dockerfile");
	p.file = xstrdup("Dockerfile");
	tar_put(&p.first, p.file, buf_str(&in), in.len);
	buf_fini(&in);
	return pack(x, &p, rc, err);
}

int build_context_close(struct build_context *x, int rc, struct mesh_err *err)
{
	if (rc)
		kill(x->pid, SIGKILL); /* it may wait for input */
	close(x->fd);
	free(x->file);
	int ended = tar_wait(x->pid, rc ? NULL : err);
	return rc ? rc : ended;
}
