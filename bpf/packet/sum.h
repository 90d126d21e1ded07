/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the arithmetic of Internet checksums (RFC 1071). */
#pragma once

#include <linux/types.h>

/*
 * Adds the 16-bit words of a sum below 2^48, with their carries. The factor is (2^64 - 1) / 65535, so the product's
 * highest word is the remainder of a division by 65535. It is 0xffff for a multiple, and 0 only for 0.
 */
static __always_inline __u16 fold16(__u64 sum)
{
	return (__u16)(sum * 0x0001000100010001ULL >> 48);
}

/* What a checksum's sum gains when words that add up to was are replaced; 0: nothing. Both sums are below 2^39. */
static __always_inline __u16 difference(__u64 was, __u64 is)
{
	return (__u16)~fold16((0xffffULL << 24) + was - is);
}
