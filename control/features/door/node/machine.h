/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the proxy needs of this machine: its program, its user, a directory, and the ports 80 and 443.
 * Errors: err says what is wrong and what to do; users read it.
 */
#pragma once

#include <sys/types.h>

#include "base/core/err.h"

/* The absolute path of HAProxy. name: a path, or a name to look for in PATH and the sbin directories. Caller frees. */
char *door_program_find(const char *name, struct mesh_err *err);

struct door_user {
	uid_t uid;
	gid_t gid;
};
/* The account of Debian's package, or else an id that no account has. */
struct door_user door_user_find(void);
/* Makes dir. The user may read the files that are made in it with mode 0640. */
int door_dir_make(const char *dir, struct door_user user, struct mesh_err *err) MESH_MUST_CHECK;

#define DOOR_PORT_SOCKETS 4
/*
 * Listens on both ports of all addresses, in the order of enum door_fd. All or none: -EADDRINUSE, and *taken is the port.
 */
int door_ports_open(int fds[DOOR_PORT_SOCKETS], unsigned *taken, struct mesh_err *err) MESH_MUST_CHECK;
void door_ports_close(int fds[DOOR_PORT_SOCKETS]);
