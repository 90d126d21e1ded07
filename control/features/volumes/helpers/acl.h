/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: converts a POSIX ACL between the kernel's extended attribute and the text in tar archives. Pure. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define ACL_BYTES_MAX 65536
#define ACL_TEXT_MAX (3 * ACL_BYTES_MAX)

/* Writes lines like "user:70:rw-", and returns their length. n must not exceed ACL_BYTES_MAX. */
size_t acl_format(const uint8_t *p, size_t n, char out[ACL_TEXT_MAX]);
/* Gives the number of a user or group. Returns false if the name is unknown. */
typedef bool (*acl_name_fn)(bool group, const char *name, uint32_t *id);
/* Returns the size of the attribute, or 0 if the text is malformed or has an unknown name. */
size_t acl_parse(const char *text, acl_name_fn resolve, uint8_t out[ACL_BYTES_MAX]);
