/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_capture.c"
#include "tests/fuzz/replay.h"

int main(void)
{
	return replay_main("tests/fuzz/corpus/capture", 2000, 2);
}
