/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: starts threads that handle no signals, so that none of their system calls is interrupted. */
#pragma once

#include <pthread.h>

#include "base/core/err.h"

/* -errno. */
[[nodiscard]] int thread_start(pthread_t *thread, void *(*fn)(void *), void *arg);
