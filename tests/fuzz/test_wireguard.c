/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_wireguard.c"
#include "tests/fuzz/replay.h"

int main(void)
{
	return replay_main("tests/fuzz/corpus/wireguard", 5000, 2);
}
