/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: whole writes to a descriptor. Blocking. It needs only libc, so that mesh-shim can link it too. */
#pragma once

#include <stddef.h>

#include "base/err.h"

/* Writes all n bytes, also across signals. Returns 0 or -errno; errno is set too. */
int write_all(int fd, const void *p, size_t n) MESH_MUST_CHECK;
