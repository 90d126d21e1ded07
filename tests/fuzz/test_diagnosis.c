/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_diagnosis.c"
#include "tests/fuzz/replay.h"

int main(void)
{
	return replay_main("tests/fuzz/corpus/diagnosis", 5000, 4);
}
