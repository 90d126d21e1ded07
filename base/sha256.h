/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: SHA-256 of bytes in memory, in the form in which images and certificates are named. */
#pragma once

#include <stddef.h>

/* "sha256:<64 hex>" */
void sha256_text(const void *p, size_t n, char out[72]);
