/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: system calls that several files make, and that glibc 2.36 does not wrap. Each returns -1 with errno on failure. */
#pragma once

#include <linux/openat2.h>
#include <sys/syscall.h>
#include <unistd.h>

static inline int sys_openat2(int dir, const char *path, const struct open_how *how)
{
	return (int)syscall(SYS_openat2, dir, path, how, sizeof(*how));
}

/* Returns twice, like fork(), but runs no handlers of pthread_atfork(). glibc's clone() needs a function and a stack. */
static inline pid_t sys_clone(unsigned long flags)
{
	return (pid_t)syscall(SYS_clone, flags, 0, 0, 0, 0);
}
