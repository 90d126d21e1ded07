/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/program.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "base/os/io.h"
#include "base/core/mem.h"

#define OUTPUT_MAX_BYTES (4u << 20)

int program_input(const struct buf *input, struct mesh_err *err)
{
	CLEAN_CLOSE int fd = memfd_create("input", MFD_CLOEXEC);

	if (fd < 0 || write_all(fd, input->data, input->len) || lseek(fd, 0, SEEK_SET))
		return mesh_fail(err, -errno, "a file in memory");
	return TAKE_FD(fd);
}

static int spawn(const char *const *argv, int in, int out, bool quiet, pid_t *pid)
{
	posix_spawn_file_actions_t files;

	posix_spawn_file_actions_init(&files);
	posix_spawn_file_actions_adddup2(&files, in, 0);
	posix_spawn_file_actions_adddup2(&files, out, 1);
	if (quiet)
		posix_spawn_file_actions_addopen(&files, 2, "/dev/null", O_WRONLY, 0);
	int rc = posix_spawnp(pid, argv[0], &files, NULL, (char *const *)argv, environ);
	posix_spawn_file_actions_destroy(&files);
	return -rc;
}

int program_run(const char *const *argv, const struct buf *input, bool quiet, struct buf *out, struct mesh_err *err)
{
	CLEAN_CLOSE int in = program_input(input, err);
	int p[2], status = 0;
	ssize_t n = 1;
	pid_t pid;

	if (in < 0)
		return in;
	if (pipe2(p, O_CLOEXEC))
		return mesh_fail(err, -errno, "pipe");
	int rc = spawn(argv, in, p[1], quiet, &pid);
	close(p[1]);
	while (!rc && out->len <= OUTPUT_MAX_BYTES && (n > 0 || (n < 0 && errno == EINTR)))
		if ((n = read(p[0], buf_reserve(out, 4096), 4096)) > 0)
			out->len += (size_t)n;
	close(p[0]);
	if (rc)
		return mesh_fail(err, rc, "cannot run %s", argv[0]);
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	if (out->len > OUTPUT_MAX_BYTES)
		return mesh_fail(err, MESH_E_PROTOCOL, "the output of %s is too long", argv[0]);
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

char *program_own_dir(void)
{
	char *path = realpath("/proc/self/exe", NULL);

	if (path)
		*strrchr(path, '/') = 0;
	return path;
}
