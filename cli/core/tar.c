/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/tar.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

pid_t tar_start(const char *const *argv, bool in, int *fd, struct mesh_err *err)
{
	int p[2];
	if (pipe2(p, O_CLOEXEC))
		return mesh_fail(err, -errno, "pipe");
	pid_t pid = fork();
	if (!pid) {
		dup2(p[in ? 0 : 1], in ? 0 : 1);
		execvp(argv[0], (char *const *)argv);
		fprintf(stderr, "%s: %s\n", argv[0], strerror(errno));
		_exit(127);
	}
	int saved = errno;
	close(p[in ? 0 : 1]);
	*fd = p[in ? 1 : 0];
	if (pid > 0)
		return pid;
	close(*fd);
	return mesh_fail(err, -saved, "fork");
}

int tar_wait(pid_t pid, struct mesh_err *err)
{
	int status;
	while (waitpid(pid, &status, 0) < 0)
		if (errno != EINTR)
			return mesh_fail(err, -errno, "tar");
	return WIFEXITED(status) && !WEXITSTATUS(status)
	               ? 0
	               : mesh_fail(err, MESH_E_RUNTIME, "tar could not copy all of it");
}
