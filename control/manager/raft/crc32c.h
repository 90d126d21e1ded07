/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: CRC-32C (Castagnoli), as iSCSI and ext4 use it. Pure. crc32c("123456789") is 0xe3069283. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* crc: 0 for the first bytes, then the result of the previous call. */
uint32_t crc32c(uint32_t crc, const void *p, size_t n);
