/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_stack_text.c"
#include "tests/fuzz/replay.h"

int main(void)
{
	return replay_main("tests/fuzz/corpus/stack_text", 2000, 1);
}
