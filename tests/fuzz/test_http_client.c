/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_http_client.c"
#include "tests/fuzz/replay.h"

int main(void)
{
	return replay_main("tests/fuzz/corpus/http_client", 2000, 5);
}
