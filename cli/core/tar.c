/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/tar.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/io.h"
#include "base/core/mem.h"
#include "cli/core/program.h"

struct tar_child {
	const struct program *program;
	const struct buf *first;
	int parent_end, child_end;
};

/* The child writes the first bytes, because they may not fit into the pipe before the parent reads. */
static int run_tar(const void *arg)
{
	const struct tar_child *child = arg;
	struct mesh_err err = { 0 };

	close(child->parent_end);
	if (child->first && write_all(child->child_end, child->first->data, child->first->len))
		return 1;

	int rc = program_exec(child->program, &err);
	fprintf(stderr, "%s\n", mesh_err_text(&err, rc));
	return 127;
}

/* A tar that writes has input as its standard input. first, if not NULL, is written before the program's output. */
static pid_t start(const char *const *argv, bool in, int input, const struct buf *first, int *fd, struct mesh_err *err)
{
	int p[2];

	if (pipe2(p, O_CLOEXEC))
		return mesh_fail(err, -errno, "pipe");
	int ours = in ? p[1] : p[0];
	CLEAN_CLOSE int theirs = in ? p[0] : p[1];

	const struct program reader = { .argv = argv, PROGRAM_FDS(theirs) };
	const struct program writer = { .argv = argv, PROGRAM_FDS(input, theirs) };
	const struct tar_child child = { in ? &reader : &writer, first, ours, theirs };
	pid_t pid = program_fork(run_tar, &child);
	if (pid < 0) {
		close(ours);
		return mesh_fail(err, pid, "fork");
	}
	*fd = ours;
	return pid;
}

pid_t tar_start(const char *const *argv, bool in, int *fd, struct mesh_err *err)
{
	return start(argv, in, PROGRAM_INHERIT, NULL, fd, err);
}

pid_t tar_pack(const struct buf *first, const char *dir, const struct buf *names, int *fd, struct mesh_err *err)
{
	const char *argv[] = { "tar",
		               "-c",
		               "-f",
		               "-",
		               "--owner=0",
		               "--group=0",
		               "--numeric-owner",
		               "--no-unquote",
		               "-C",
		               dir,
		               "--no-recursion",
		               "--null",
		               "-T",
		               "-",
		               NULL };
	CLEAN_CLOSE int list = program_input(names, err);

	return list < 0 ? list : start(argv, false, list, first, fd, err);
}

/* link: of a symbolic link, else "". */
static void put_member(struct buf *archive, char type, const char *name, const char *link, mode_t mode, const void *p,
                       size_t n)
{
	struct tar_header h = tar_header_of(type, mode & 0777, n);

	snprintf(h.name, sizeof(h.name), "%s", name);
	snprintf(h.link, sizeof(h.link), "%s", link);
	tar_header_finish(&h);
	buf_put(archive, &h, sizeof(h));
	buf_put(archive, p, n);
	buf_put(archive, tar_zeros, tar_padding(n));
}

/*
 * GNU tar puts a text that does not fit into a member of its own, before the entry. PAX records would do as well, but
 * the hash of these bytes names a release's mounted files, so other bytes would restart their services.
 */
static void put_long(struct buf *archive, char type, const char *text)
{
	if (strlen(text) >= sizeof((struct tar_header){ 0 }.name))
		put_member(archive, type, "././@LongLink", "", 0, text, strlen(text) + 1);
}

void tar_put_entry(struct buf *archive, const char *name, mode_t mode, const void *p, size_t n)
{
	CLEAN_FREE char *link = S_ISLNK(mode) ? xstrndup(p, n) : xstrdup("");

	put_long(archive, 'K', link);
	put_long(archive, 'L', name);
	put_member(archive,
	           S_ISLNK(mode)   ? '2'
	           : S_ISDIR(mode) ? '5'
	                           : '0',
	           name, link, mode, p, S_ISREG(mode) ? n : 0);
}

void tar_put(struct buf *archive, const char *name, const void *p, size_t n)
{
	tar_put_entry(archive, name, S_IFREG | 0600, p, n);
}

int tar_wait(pid_t pid, struct mesh_err *err)
{
	int status = program_wait(pid);

	if (status < 0)
		return mesh_fail(err, status, "tar");
	return status ? mesh_fail(err, MESH_E_RUNTIME, "tar could not copy all of it") : 0;
}
