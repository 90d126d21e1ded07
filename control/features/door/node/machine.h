/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the proxy needs of this machine: its program, its user, a directory, and the ports 80 and 443.
 * Errors: err says what is wrong and what to do; users read it.
 */
#pragma once

#include <sys/types.h>

#include "base/core/err.h"

/*
 * Returns the absolute path of HAProxy, which the caller frees, or NULL.
 * name is a path, or a name to look for in PATH and the sbin directories.
 */
char *door_program_find(const char *name, struct mesh_err *err);

struct door_user {
	uid_t uid;
	gid_t gid;
};
/* Returns the account of Debian's package, or else an id that no account has. */
struct door_user door_user_find(void);
/* Makes dir. The user may read the files that are made in it with mode 0640. */
[[nodiscard]] int door_dir_make(const char *dir, struct door_user user, struct mesh_err *err);

#define DOOR_PORT_SOCKETS 4
/*
 * Listens on both ports of all addresses, in the order of enum door_fd. After an error, such as -EADDRINUSE, no socket
 * is open, and *failed_port says which port it was.
 */
[[nodiscard]] int door_ports_open(int fds[DOOR_PORT_SOCKETS], unsigned *failed_port, struct mesh_err *err);
void door_ports_close(int fds[DOOR_PORT_SOCKETS]);
