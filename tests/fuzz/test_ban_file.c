/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_ban_file.c"
#include "tests/fuzz/replay.h"

int main(void)
{
	return replay_main("tests/fuzz/corpus/ban_file", 2000, 3);
}
