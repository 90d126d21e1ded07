/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the Internet checksum (RFC 1071). Sums are in host order. Pure. */
#pragma once

#include <stddef.h>
#include <stdint.h>

static inline uint64_t checksum_add(const void *bytes, size_t n)
{
	const uint8_t *p = bytes;
	uint64_t sum = 0;
	for (size_t i = 0; i < n; i++)
		sum += i & 1 ? p[i] : (uint64_t)p[i] << 8;
	return sum;
}

/* A header has the complement of the result. */
static inline uint16_t checksum_fold(uint64_t sum)
{
	while (sum >> 16)
		sum = (sum & 0xffff) + (sum >> 16);
	return (uint16_t)sum;
}
