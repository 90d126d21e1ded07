/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_sealed_file.c"
#include "tests/fuzz/replay.h"

int main(void)
{
	return replay_main("tests/fuzz/corpus/sealed_file", 2000, 3);
}
