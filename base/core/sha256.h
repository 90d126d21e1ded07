/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: SHA-256 of bytes in memory: as an HMAC, and in the form in which images and certificates are named. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define SHA256_BYTES 32
void sha256_hmac(const void *key, size_t key_bytes, const void *p, size_t n, uint8_t out[SHA256_BYTES]);
/* "sha256:<64 hex>" */
void sha256_text(const void *p, size_t n, char out[72]);
