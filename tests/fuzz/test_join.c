/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_join.c"
#include "tests/fuzz/replay.h"

int main(void)
{
	return replay_main("tests/fuzz/corpus/join", 5000, 4);
}
