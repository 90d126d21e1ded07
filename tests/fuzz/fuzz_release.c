/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Requests for releases, one on each line. Each is admitted whole or not at all. */
#include "tests/support/release_world.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	CLEAN_FREE char *text = xstrndup((const char *)data, n);
	CLEAN_BUF struct buf said = { 0 };
	struct world w;
	world_open(&w, 1);
	for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
		json_auto_t *body = NULL;
		if (md_json_parse(line, strlen(line), &body, NULL) || world_release(&w, body, &said) >= 400)
			continue;
		for (int i = 0; i < 4; i++, w.now += 40 * NS_PER_SEC) {
			(void)world_step(&w);
			(void)world_obey(&w);
		}
	}
	world_close(&w);
	return 0;
}
