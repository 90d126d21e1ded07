/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: checks text for valid UTF-8 (RFC 3629). */
#pragma once

#include <stddef.h>

/* Length of the valid sequence at s, of which n bytes may be read; 0 when there is none. */
size_t utf8_len(const void *s, size_t n);
/* How many of the n bytes at s are valid, from the first on? */
size_t utf8_span(const void *s, size_t n);
