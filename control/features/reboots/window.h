/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the times at which the leader reboots machines by itself: "sat,sun 02:00-05:00 Europe/Berlin". Pure. */
#pragma once

#include <stdint.h>

#include "base/core/err.h"

struct reboot_window {
	unsigned days; /* The window opens on these days. Bit 0 is Monday. */
	/* These are minutes after midnight. Unless `to` is larger, the window ends on the next day. */
	unsigned from, to;
	char zone[64];
};

[[nodiscard]] int reboot_window_parse(const char *text, struct reboot_window *out, struct mesh_err *err);
/* Returns whether the window is open at local, which counts seconds since 1970 on a clock of the window's zone. */
bool reboot_window_open(const struct reboot_window *w, int64_t local);
/* Returns for how many seconds an open window has been open. */
int64_t reboot_window_age(const struct reboot_window *w, int64_t local);
