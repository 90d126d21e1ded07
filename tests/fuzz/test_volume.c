/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_volume.c"
#include "tests/fuzz/replay.h"

int main(void)
{
	return replay_main("tests/fuzz/corpus/volume", 2000, 4);
}
