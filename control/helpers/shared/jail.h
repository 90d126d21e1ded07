/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   limits which files a confined process (confine.h) can reach. A process that has to stay root for the sake of
 *         a folder's files gets only descriptors from jail_open, and one of them as its root.
 * Thread: the process has only one.
 */
#pragma once

#include <linux/capability.h>

#include "base/os/confine.h"

/* None of these calls mounts, opens a file by its handle, changes the root, or reaches another process. */
#define JAIL_READ_CALLS                                                                                                \
	"open openat lseek pread64 getdents64 readlink readlinkat fcntl dup getcwd chdir fchdir "                      \
	"stat lstat fstat newfstatat statx statfs fstatfs access faccessat faccessat2 "                                \
	"getxattr lgetxattr fgetxattr listxattr sysinfo "
#define JAIL_WRITE_CALLS                                                                                               \
	JAIL_READ_CALLS "pwrite64 ftruncate mkdir mkdirat mknod mknodat link linkat symlink symlinkat "                \
			"unlink unlinkat rmdir lchown fchownat chmod fchmodat utimensat "                              \
			"setxattr lsetxattr removexattr lremovexattr "

#define JAIL_READ_CAPS CONFINE_CAP(CAP_DAC_OVERRIDE)
#define JAIL_WRITE_CAPS                                                                                                \
	(JAIL_READ_CAPS | CONFINE_CAP(CAP_CHOWN) | CONFINE_CAP(CAP_FOWNER) | CONFINE_CAP(CAP_FSETID) |                 \
	 CONFINE_CAP(CAP_MKNOD) | CONFINE_CAP(CAP_SETFCAP))
/* The attributes "trusted.*" need it. The calls above leave it no other use. */
#define JAIL_TRUSTED_CAP CONFINE_CAP(CAP_SYS_ADMIN)

enum jail_flag {
	JAIL_READ_ONLY = 1,
	JAIL_MOUNTS = 2, /* with the mounts below it. Before Linux 5.12 those keep their devices, and stay writable */
};
/*
 * Opens a directory as a mount of its own, from which ".." does not lead out and in which no device can be opened. Where
 * the kernel offers no such mount, it opens the directory itself. Returns the descriptor, or -1 with errno.
 */
int jail_open(int dir, const char *path, unsigned flags);
/* Makes the directory the root and the working directory. False: errno says why not. */
bool jail_enter(int dir);

/* Read-only roots with the machine's libraries, for enter_root of struct confine. The first also has its programs. */
bool jail_enter_programs(void);
/* This one has what name lookups need, and the certificates that the machine trusts. */
bool jail_enter_network(void);
/*
 * This one has what add_files puts into the working directory. It is for a process that runs for long: its namespace keeps
 * none of the machine's other mounts busy.
 */
bool jail_enter_lasting(bool (*add_files)(void));

/* Tries the first two and the mount of jail_open, in child processes. False: one of them does not work on this machine. */
bool jail_probe(void);

/* Wipes the variables that the process has from the daemon. */
void jail_forget_environment(void);
