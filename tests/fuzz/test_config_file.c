/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_config_file.c"
#include "tests/fuzz/replay.h"

int main(void)
{
	return replay_main("tests/fuzz/corpus/config_file", 5000, 4);
}
