/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_port_forward.c"
#include "tests/fuzz/replay.h"

int main(void)
{
	return replay_main("tests/fuzz/corpus/port_forward", 2000, 2);
}
