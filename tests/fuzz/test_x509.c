/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_x509.c"
#include "tests/fuzz/replay.h"

int main(void)
{
	return replay_main("tests/fuzz/corpus/x509", 5000, 3);
}
