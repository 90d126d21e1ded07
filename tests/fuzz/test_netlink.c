/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_netlink.c"
#include "tests/fuzz/replay.h"

int main(void)
{
	return replay_main("tests/fuzz/corpus/netlink", 3000, 5);
}
