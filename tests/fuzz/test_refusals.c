/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_refusals.c"
#include "tests/fuzz/replay.h"

int main(void)
{
	return replay_main("tests/fuzz/corpus/refusals", 5000, 1);
}
