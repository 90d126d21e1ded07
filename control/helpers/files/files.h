/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   a container's files, looked at and copied from inside its own view: one process a request, run as
 *         "mesh-files stat|get|put|export PATH WHERE... [OPTION]...". Nothing in the container can lead it out: it has
 *         the container's mount namespace or one of its own, and the container's root.
 * Where:  pid N                     the container runs
 *         dir TASK, lower FILES     it does not: its overlay (overlay.h) is mounted here; bind SOURCE TARGET ro|rw, once a mount
 * Option: read_only 1               of a container that does not run: its root
 *         keep 1                    put: no directory is replaced by a file, nor the other way round
 *         owner UID:GID             put: whose the files become; otherwise as the archive says
 * Says:   first "CODE MODE SIZE MTIME_NS\0NAME\0TEXT\0" on standard output: CODE is 0 or an errno, TEXT then why;
 *         otherwise the end of the symbolic link NAME. get and export go on with the archive, which is cut off (no
 *         closing zeros, exit status 1) when something fails in its middle. put reads the archive from standard input.
 */
#pragma once

#include <sys/stat.h>

#include "control/helpers/tar/tar.h"

#define FILES_BINDS_MAX 256

struct files_request {
	const char *verb, *path;
	int pid;
	const char *dir, *lower;
	const char *workdir; /* of a container that does not run: made if it is missing, as its start would */
	bool read_only, keep, own;
	uint32_t uid, gid;
	struct {
		const char *source, *target;
		bool read_only;
	} bind[FILES_BINDS_MAX];
	int binds;
};

int files_main(int argc, char **argv);

/* ---- root.c ---- */
/* Makes the container's root directory this process's, and confines it there. 0, or an errno with why. */
int files_enter(const struct files_request *r, char why[TAR_WHY]);
