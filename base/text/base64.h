/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: base64 and base64url (RFC 4648), by nettle. Pure. */
#pragma once

#include "base/core/buf.h"
#include "base/core/schema.h"

/* Appends standard base64 with padding. */
void base64_encode(struct buf *out, const void *p, size_t n);
/* Returns the text with padding, in base64url if url is set. The caller frees. */
char *base64_dup(const void *p, size_t n, bool url);
/* Accepts standard base64 with padding. MESH_E_INVALID. */
[[nodiscard]] int base64_decode(const char *text, struct bytes *out);
/* Accepts either alphabet, with or without padding. MESH_E_INVALID. */
[[nodiscard]] int base64url_decode(const char *text, struct bytes *out);
/* Appends what text stands for, in either alphabet. It skips white space and stops at any other invalid character. */
void base64_decode_lenient(const char *text, struct buf *out);
/* The form for URLs, without padding. */
char *base64url_dup(const void *p, size_t n);
