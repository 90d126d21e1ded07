/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The value of swarm update --reboot-window. */
#include <assert.h>

#include "base/core/mem.h"
#include "control/features/reboots/window.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEAN_FREE char *text = xstrndup(size ? (const char *)data : "", size);
	struct reboot_window w;
	bool opens = false;
	if (reboot_window_parse(text, &w, NULL))
		return 0;
	for (int64_t day = 0; day < 7; day++)
		opens |= reboot_window_open(&w, day * 86400 + w.from * 60);
	assert(opens && *w.zone);
	return 0;
}
