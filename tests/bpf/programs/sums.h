/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: compares the programs' folding of checksums with the loop of RFC 1071. */
#pragma once

#include "bpf/packet/sum.h"
#include "tests/bpf/programs/node.h"

static uint16_t fold_by_loop(uint64_t sum)
{
	while (sum >> 16)
		sum = (sum & 0xffff) + (sum >> 16);
	return (uint16_t)sum;
}

/* Every remainder, just below each power of two. */
static void sums_fold(void **)
{
	for (int bits = 16; bits <= 48; bits++)
		for (uint64_t sum = (1ULL << bits) - 65536; sum < 1ULL << bits; sum++)
			assert_int_equal(fold16(sum), fold_by_loop(sum));
}

static void sums_differ(void **)
{
	static const uint64_t sums[] = { 0, 1, 0xfffe, 0xffff, 0x10000, 0x0b091fac, 0xffffffff, (1ULL << 39) - 1 };

	for (size_t i = 0; i < ARRAY_SIZE(sums); i++)
		for (size_t k = 0; k < ARRAY_SIZE(sums); k++)
			assert_int_equal(difference(sums[i], sums[k]), (sums[k] + 65535 - sums[i] % 65535) % 65535);
}
