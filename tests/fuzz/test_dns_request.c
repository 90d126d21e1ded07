/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_dns_request.c"
#include "tests/fuzz/replay.h"

int main(void)
{
	return replay_main("tests/fuzz/corpus/dns_request", 1000, 4);
}
