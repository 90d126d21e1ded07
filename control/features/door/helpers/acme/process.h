/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: how mesh-acme fails, and starts and awaits its children. A function that fails ends the process. */
#pragma once

#include <sys/types.h>

#include "base/core/cause.h"

[[noreturn]] __attribute__((format(printf, 1, 2))) void acme_fail(const char *fmt, ...);
/* Fails with "cannot WHAT" and errno, unless done. */
void acme_must(bool done, const char *what);
/* Returns the child's exit status, or 128 plus the signal that has ended it. */
int acme_wait_for(pid_t pid);
/* Makes this process end with its parent. A change of the user cancels that. */
void acme_end_with(pid_t parent);
/* Gives up all privileges, and all variables but PATH and those of proxies. It also calls acme_end_with(). */
void acme_become(uid_t user, pid_t parent);
/* Names the cause of the failure that follows. */
void acme_blame(enum cause cause);
