/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_wire.c"
#include "tests/fuzz/replay.h"

int main(void)
{
	return replay_main("tests/fuzz/corpus/wire", 2000, 3);
}
