/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/registry/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "base/core/mem.h"
#include "base/os/spawn.h"

static struct {
	char *const *args;
	size_t layers;
	pid_t pid; /* 0: none runs */
	int errout;
} tar;

size_t archive_init(char *const *args)
{
	size_t n = 0;
	while (args[ARG_LAYERS + n])
		n++;
	tar.args = args;
	return tar.layers = n / LAYER_ARGS;
}

int archive_start(size_t layer, int *fd, struct mesh_err *err)
{
	int out[2], errout[2];
	if (layer >= tar.layers || tar.pid)
		return mesh_fail(err, MESH_E_INVALID, "the image has no such layer");
	char *const *args = tar.args + ARG_LAYERS + layer * LAYER_ARGS;
	pid_t pid = pipe2(out, O_CLOEXEC) || pipe2(errout, O_CLOEXEC) ? -1 : fork();
	if (pid < 0)
		return mesh_fail(err, -errno, "cannot start mesh-layer");
	if (pid == 0) {
		if (dup2(out[1], 1) >= 0 && dup2(errout[1], 2) >= 0)
			execl(tar.args[ARG_SHIM], "mesh-layer", "tar", args[LAYER_DIR], args[LAYER_RECIPE],
			      args[LAYER_HASH], NULL);
		perror(tar.args[ARG_SHIM]);
		_exit(127);
	}
	close(out[1]);
	close(errout[1]);
	tar.pid = pid;
	tar.errout = errout[0];
	*fd = out[0];
	return 0;
}

int archive_wait(struct mesh_err *err)
{
	char why[300] = "";
	if (!tar.pid)
		return 0;
	(void)!read(tar.errout, why, sizeof(why) - 1); /* the status tells a failure, too */
	close(tar.errout);
	int status = spawn_reap(tar.pid);
	tar.pid = 0;
	why[strcspn(why, "\n")] = '\0';
	return status ? mesh_fail(err, MESH_E_NOT_FOUND, "%s", *why ? why : "mesh-layer failed") : 0;
}
